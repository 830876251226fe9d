import { measureLocks, warmUpLocks, type LockSide } from '../coordination/locks.js';
import { measureShards } from '../coordination/shards.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const FULL = { rounds: 3, seconds: 1.5, handovers: 20, warmUpSeconds: 10 };
const QUICK = { rounds: 1, seconds: 1, handovers: 20, warmUpSeconds: 2 };
/** Warm-up time for etcd, which is compiled ahead of time. */
const etcdWarmUpSeconds = 1;

/** Measures locks on metad and on etcd, and then the handover of shards between metad's workers. */
export async function coordination(options: VersusOptions): Promise<FigureReport> {
  await assertInstalled(['metad', 'etcd']);
  const defaults = options.quick ? QUICK : FULL;
  const settings = { ...defaults, rounds: options.rounds ?? defaults.rounds };
  const systems: SystemUnderTest[] = [];
  try {
    const metad = await SystemUnderTest.start('metad', options.directory, (directory) =>
      startMetad({ ...options, projections: false, directory }),
    );
    systems.push(metad);
    const etcd = await SystemUnderTest.start('etcd', options.directory, (directory) =>
      startEtcd({ directory }),
    );
    systems.push(etcd);
    const ours: LockSide = { system: metad, client: 'library' };
    const theirs: LockSide = { system: etcd, client: 'lean' };
    await warmUpLocks(theirs, etcdWarmUpSeconds);
    await warmUpLocks(ours, settings.warmUpSeconds);
    const locks = await measureLocks([ours, theirs], settings);

    await resumeExclusively(metad, systems);
    const [natsUrl = ''] = metad.servers.address.endpoints;
    const shards = await measureShards(natsUrl, settings.rounds);
    const rows = [...locks, ...shards].map((row) => ({
      ...row,
      value: Number(row.value.toFixed(2)),
    }));
    const note = `${settings.rounds} rounds; ${metad.servers.version}; ${etcd.servers.version}`;
    return { what: 'coordination', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all(systems.map((system) => system.kill()));
  }
}
