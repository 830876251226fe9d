import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { currentBuild, type Build } from '../../test/cluster/process/release-builds.js';
import { cpuByComponent } from '../load/cpu-breakdown.js';
import { median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { nodeNameOfRecord, tenantOf } from '../peers/metad/client.js';
import { benchRecords } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertInstalled, deployedNode } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const valueBytes = 256;
const fullForm = { records: 100_000, rounds: 3 };
const quickForm = { records: 30_000, rounds: 1 };

/** Compares the rate of `metactl import`, with SQL tables, to that of 256 concurrent etcd puts. */
export async function importRecords(options: VersusOptions): Promise<FigureReport> {
  await assertInstalled(['metad', 'etcd']);
  const { records, rounds } = options.quick ? quickForm : fullForm;
  const root = options.directory;
  const runImport = await prepareImport(options, records);
  const metad = await SystemUnderTest.start('metad', root, (directory) =>
    startMetad({ ...options, projections: true, directory }),
  );
  const etcd = await SystemUnderTest.start('etcd', root, (directory) => startEtcd({ directory }));
  try {
    await runImport(metad.servers);
    const [imported, put]: [number[], number[]] = [[], []];
    let cpu: Figure[] = [];
    for (let round = 0; round < (options.rounds ?? rounds); round += 1) {
      const startedAt = performance.now();
      const used = await cpuByComponent(metad.servers, () => runImport(metad.servers));
      imported.push(Math.round((records * 1_000) / (performance.now() - startedAt)));
      cpu = used.figures('import', records);
      const arrival = { kind: 'closed', outstanding: 256 } as const;
      const plan = { arrival, records, valueBytes, seconds: 0, warmupSeconds: 0 };
      put.push((await etcd.run({ ...plan, operation: 'insert' })).perSecond);
    }
    const ratio = median(imported.map((rate, round) => rate / (put[round] ?? 0)));
    const rows = [
      { name: 'metactl import', unit: 'records/s', value: median(imported) },
      { name: 'puts to etcd', unit: 'records/s', value: median(put) },
      { name: 'import, of etcd', unit: 'ratio', value: Math.round(ratio * 100) / 100 },
      ...cpu,
    ];
    const note = `${records} records, from the start of metactl until the tables hold them; medians`;
    return { what: 'import', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all([metad.kill(), etcd.kill()]);
  }
}

/** Writes a file of records. Returns a function that imports them into a new namespace. */
export async function prepareImport(
  options: VersusOptions,
  records: number,
): Promise<(servers: MetadServers, build?: Build, flags?: readonly string[]) => Promise<void>> {
  const { directory, binary = await deployedNode() } = options;
  const file = join(directory, 'items.ndjson');
  writeFileSync(file, Array.from({ length: records }, (_, record) => lineOf(record)).join('\n'));
  let imports = 0;
  return async (servers, { metactl } = currentBuild, flags = []) => {
    const namespace = `import-${(imports += 1)}`;
    const args = [metactl, 'import', file, '-n', namespace, '--label', namespace, '--restart'];
    await promisify(execFile)(binary, [...args, ...flags], {
      env: { ...process.env, NATS_URL: servers.natsUrl },
    });
    await servers.settled?.();
  };
}

function lineOf(record: number): string {
  const { put, data } = benchRecords.item;
  const value = String(record).padEnd(valueBytes, 'v');
  const item = data(tenantOf(record), `r${record}`, nodeNameOfRecord(record), value);
  return JSON.stringify({ command: put, data: item });
}
