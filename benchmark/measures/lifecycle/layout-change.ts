import { join } from 'node:path';
import { fillItems } from '../../control-plane/filled-kinds.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { namespace } from '../../peers/metad/records.js';
import { startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import { createBackup, restoreAndStart } from './backup.js';

/** The number of records is the same for every length of the history. */
const records = 10_000;

interface Case {
  readonly name: string;
  readonly flag: string;
  readonly fill: (system: SystemUnderTest<MetadServers>) => Promise<void>;
}

const keeping = (changes: number): Case => ({
  name: `${changes} changes`,
  flag: '--keep-history',
  fill: async (system) => {
    for (let written = 0; written < changes; written += records) await system.fill(records);
  },
});

const dropping = (count: number): Case => ({
  name: `${count} records`,
  flag: '--drop-history',
  fill: ({ servers }) => fillItems(servers, count),
});

/** Measures how long the writes are paused while a restore gathers a namespace. */
export async function layoutChange(options: VersusOptions): Promise<FigureReport> {
  const cases = options.quick
    ? [keeping(100_000)]
    : [keeping(100_000), keeping(1_000_000), dropping(100_000)];
  const rows: Figure[] = [];
  for (const one of cases) rows.push(...(await measure(options, one)));
  const note = 'one node, values of 256 bytes, without tables';
  return { what: 'layout-change', machine: describeMachine(), note, rows };
}

async function measure(options: VersusOptions, { name, flag, fill }: Case): Promise<Figure[]> {
  const system = await SystemUnderTest.start(name, options.directory, (directory) =>
    startMetad({ ...options, members: 1, projections: false, directory }),
  );
  try {
    const { servers } = system;
    const place = join(options.directory, name, 'backup');
    console.log(`${name}: writing`);
    await fill(system);
    await createBackup(servers, place);
    console.log(`${name}: pausing`);
    const pausedAt = performance.now();
    await servers.admin('_any', 'cluster', 'pause-writes');
    await createBackup(servers, place);
    const { restoreMs, peakBytes } = await restoreAndStart(
      servers,
      place,
      '--gather',
      namespace,
      flag,
    );
    const figure = (what: string, unit: string, value: number): Figure => ({
      name: `${name}: ${what}`,
      unit,
      value: Math.round(value),
    });
    return [
      figure('pause', 's', (performance.now() - pausedAt) / 1_000),
      figure('restore', 's', restoreMs / 1_000),
      figure('peak memory', 'MB', peakBytes / 1e6),
    ];
  } finally {
    await system.stop();
  }
}
