import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { declarations } from '../peers/metad/records.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { measureAlternating, medianThroughputRatio } from '../load/rounds.js';
import { ensureFolder, SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from './versus.js';

const shape = { records: 50_000, valueBytes: 256 };
const arrival = { kind: 'closed', outstanding: 256 } as const;
const rounds = { rounds: 5, seconds: 5, warmupSeconds: 1, repeatsMax: 2 };
const quickRounds = { rounds: 2, seconds: 4, warmupSeconds: 1, repeatsMax: 0 };

/** Compares command throughput on a dynamic kind and on a built-in kind with the same fields. */
export async function ownKind(options: VersusOptions): Promise<FigureReport> {
  let servers: MetadServers | null = null;
  const builtIn = await SystemUnderTest.start('resource', options.directory, async (directory) => {
    ensureFolder(options, 'resource');
    return (servers = await startMetad({ ...options, kind: 'resource', directory }));
  });
  try {
    const running = servers as unknown as MetadServers;
    await running.admin('n1', 'kind', 'apply', { written: declarations.rental });
    const settings = { ...running.address.settings, kind: 'rental' };
    const applied = await SystemUnderTest.start('rental', options.directory, async () => ({
      ...running,
      address: { ...running.address, settings },
      stop: async () => undefined,
    }));
    for (const side of [builtIn, applied]) {
      const fill = { operation: 'insert', arrival, ...shape } as const;
      await side.run({ ...fill, warmupSeconds: 0, seconds: 0 });
    }
    const load = { name: 'commands@256', plan: { operation: 'put', arrival, ...shape } as const };
    const taken = options.quick ? quickRounds : rounds;
    const measured = await measureAlternating([builtIn, applied], load, taken);
    await applied.stop();
    const rateOf = ({ label }: SystemUnderTest): number => measured.get(label)?.perSecond ?? 0;
    const [before, after] = [rateOf(builtIn), rateOf(applied)];
    const note = `256 outstanding, ${shape.records} records of each kind; medians of turns`;
    return {
      what: 'own-kind',
      machine: describeMachine(),
      note,
      rows: [
        { name: 'a built-in kind', unit: 'commands/s', value: Math.round(before) },
        { name: 'an applied kind', unit: 'commands/s', value: Math.round(after) },
        {
          name: 'applied, of built-in',
          unit: 'ratio',
          value: medianThroughputRatio(measured.get(applied.label), measured.get(builtIn.label)),
        },
      ],
    };
  } finally {
    await builtIn.stop();
  }
}
