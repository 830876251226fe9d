import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { namespace } from '../../peers/metad/records.js';
import { raiseQuota, startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';

const recordsWanted = 1_000_000;
const recordsWantedQuick = 100_000;
const arrival = { kind: 'closed', outstanding: 256 } as const;
const turnSeconds = 5;
/**
 * Maximum number of load rounds during the backup. The backup then finishes without load, because
 * under load it might never finish.
 */
const turnsDuring = 12;
const startMsMax = 600_000;
const run = promisify(execFile);
const programOf = (name: string): string =>
  fileURLToPath(new URL(`../../../${name}`, import.meta.url));

/**
 * Measures command throughput during a backup of a million records, and the time to restore that
 * backup to a ready node.
 */
export async function backup(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? recordsWantedQuick : recordsWanted;
  const side = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, projections: false, directory }),
  );
  const { servers } = side;
  const plan = { arrival, records, valueBytes: 256, warmupSeconds: 0 } as const;
  const rate = async (): Promise<number> =>
    (await side.run({ ...plan, operation: 'put', seconds: turnSeconds })).perSecond;
  try {
    await raiseQuota(servers, namespace, records);
    await side.run({ ...plan, operation: 'insert', seconds: 0 });
    const place = join(options.directory, 'backup');
    const without = [await rate(), await rate()];
    const startedAt = performance.now();
    let isMade = false;
    const making = createBackup(servers, place).finally(() => (isMade = true));
    const during: number[] = [];
    while (!isMade && during.length < turnsDuring) during.push(await rate());
    await making;
    const madeMs = performance.now() - startedAt;
    without.push(await rate(), await rate());
    const readyMs = await restoreAndStart(servers, place);
    const row = (name: string, unit: string, value: number) => ({ name, unit, value });
    const rows = [
      row('commands without a backup', 'commands/s', Math.round(mean(without))),
      row('commands while it is made', 'commands/s', Math.round(mean(during))),
      row('the second in the first', 'ratio', round(mean(during) / mean(without))),
      row('backup made', 's', round(madeMs / 1_000)),
      row('restored to ready', 's', round(readyMs / 1_000)),
    ];
    const note = `${records} records of 256 bytes, 256 outstanding commands, without tables`;
    return { what: 'backup', machine: describeMachine(), note, rows };
  } finally {
    await side.stop();
  }
}

function createBackup({ natsUrl }: MetadServers, place: string): Promise<unknown> {
  const args = [programOf('libs/metactl/src/main.js'), 'backup', 'create', place];
  return run(process.execPath, args, { env: { ...process.env, NATS_URL: natsUrl } });
}

/** Stops all nodes, and restores one. Returns the time from the start of `metad restore` until the node is ready. */
async function restoreAndStart(servers: MetadServers, place: string): Promise<number> {
  await Promise.all(servers.nodes.map((node) => node.stop()));
  const node = servers.another('r1');
  const startedAt = performance.now();
  const to = ['--data-dir', node.dataDirectory, '--node', node.name, '--members', node.name];
  const restoring = run(process.execPath, [programOf('src/main.js'), 'restore', place, ...to]);
  restoring.child.stderr?.pipe(process.stderr);
  await restoring;
  await node.start(startMsMax);
  return performance.now() - startedAt;
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);

const round = (value: number): number => Math.round(value * 100) / 100;
