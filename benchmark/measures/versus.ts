import { libraryPeers } from '../peers/clients.js';
import { startMetad, type MetadOptions } from '../peers/metad/servers.js';
import { assertInstalled, deployedNode } from '../peers/packages.js';
import type { ClientKind, PeerName, PeerServers } from '../peers/peer.js';
import { startPeer } from '../peers/servers.js';
import type { Report, ReportRow } from '../report/report.js';
import { describeMachine } from '../report/machine.js';
import { measureAlternating } from '../load/rounds.js';
import type { Load, RoundOptions } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';

const valueBytes = 256;
const outstandings = [1, 256, 1_000];
/**
 * The stores that `versus all` compares. Quick mode omits JetStream, whose guarantees are weaker.
 */
const ALL: readonly PeerName[] = ['etcd', 'zookeeper', 'jetstream'];
const ALL_QUICK: readonly PeerName[] = ['etcd', 'zookeeper'];

/**
 * Label of the extra cluster that runs on this process's Node version when the others use a newer
 * one.
 */
const onOwnNode = `metad on Node ${process.versions.node.split('.')[0]}`;
/** Label of the cluster that, like the other stores, publishes events only to watchers. */
const withoutFeed = 'metad, feed off';
/** Label of the cluster whose kind has `history: false` and whose client asks for brief replies. */
const minimal = 'metad with tables, minimal';
/** Label of the cluster whose namespace is spread over the partitions. */
const spread = 'metad with tables, spread';

interface RunSettings {
  readonly records: number;
  /**
   * Number of warm-up commands per system. JIT-compiled programs are slow at first, and a control
   * plane runs long enough that only its steady state matters.
   */
  readonly settleCommands: number;
  /** Number of warm-up commands for a system that is compiled ahead of time. */
  readonly settleCompiled: number;
  /** Deadline for the warm-up, on the `performance.now()` clock. */
  readonly settledAt: number;
  readonly rounds: RoundOptions;
}

const FULL: RunSettings = {
  records: 10_000,
  settleCommands: 100_000,
  settleCompiled: 100_000,
  settledAt: Infinity,
  rounds: { rounds: 5, seconds: 3, warmupSeconds: 0.5, repeatsMax: 0 },
};
/** Settings for `--quick`: as many rounds as fit into 100 s, including startup and shutdown. */
export const QUICK: RunSettings = {
  records: 2_000,
  settleCommands: 100_000,
  settleCompiled: 10_000,
  settledAt: 50_000,
  rounds: { rounds: 20, seconds: 3, warmupSeconds: 0.5, repeatsMax: 0, endsAt: 92_000 },
};

export interface VersusOptions {
  readonly quick: boolean;
  readonly projections: boolean;
  readonly partitions: number;
  readonly directory: string;
  /** Number of rounds or kills. Each benchmark has its own default. */
  readonly rounds?: number | undefined;
  readonly binary?: string | undefined;
  /** The loads of `baseline`, separated by commas. */
  readonly load?: string | undefined;
}

/**
 * Runs the same workload on metad without tables, metad with tables, and one or all of the other
 * stores. The systems alternate: while one is measured, the others are paused.
 */
export async function versus(options: VersusOptions, what: string): Promise<Report> {
  const form = options.quick ? QUICK : FULL;
  const all = options.quick ? ALL_QUICK : ALL;
  const peers = what === 'all' ? all : [what as PeerName];
  await assertInstalled(['metad', ...peers]);
  const sides = await startSides(peers, options);
  const since = (): string => `after ${Math.round(performance.now() / 1_000)} s`;
  console.log(`  all systems are running ${since()}`);
  try {
    await Promise.all(sides.map((side) => warmUpSystem(side, form)));
    console.log(`  all systems have warmed up ${since()}`);
    const rounds = { ...form.rounds, rounds: options.rounds ?? form.rounds.rounds };
    const rows: ReportRow[] = [];
    for (const load of options.quick ? [commandLoad(form, 256)] : loadsOf(form)) {
      const measured = await measureAlternating(sides.filter(canRun(load)), load, {
        ...rounds,
        ready: (side) => resumeExclusively(side, sides),
      });
      rows.push({ load: load.name, sides: Object.fromEntries(measured) });
    }
    return {
      what: `versus-${what}`,
      machine: describeMachine(),
      rows,
      sides: sides.map(({ label, servers: { name, version, guarantees } }) => ({
        label,
        peer: name,
        version,
        guarantees,
      })),
    };
  } finally {
    await Promise.all(sides.map((side) => side.kill()));
  }
}

async function startSides(
  peers: readonly PeerName[],
  options: VersusOptions,
): Promise<SystemUnderTest[]> {
  const { directory: root, quick, binary = await deployedNode() } = options;
  const start = (label: string, servers: (directory: string) => Promise<PeerServers>) =>
    SystemUnderTest.start(label, root, servers);
  const metad = (label: string, place: number, given: Partial<MetadOptions>) =>
    start(label, (directory) => startMetad({ ...options, ...given, place, directory }));
  const starting = [
    metad('metad', 0, { projections: false }),
    metad('tables', 1, { projections: true }),
    ...peers.map((peer) => start(peer, (directory) => startPeer(peer, { directory }))),
  ];
  if (binary !== process.execPath && !quick) {
    starting.push(metad(onOwnNode, 2, { projections: false, binary: process.execPath }));
  }
  if (!quick) {
    const environment = { METAD_EVENT_FEED: 'off' };
    starting.push(metad(withoutFeed, 3, { projections: false, environment }));
    starting.push(metad(minimal, 4, { projections: true, isMinimal: true }));
    starting.push(metad(spread, 5, { projections: true, isSpread: true }));
  }
  const started = await Promise.allSettled(starting);
  const sides = started.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  const failed = started.find((one) => one.status === 'rejected');
  if (!failed) return sides;
  await Promise.all(sides.map((side) => side.kill()));
  throw failed.reason;
}

export async function warmUpSystem(side: SystemUnderTest, form: RunSettings): Promise<void> {
  const { records, settledAt } = form;
  const wanted = side.servers.isCompiled === true ? form.settleCompiled : form.settleCommands;
  const arrival = { kind: 'closed', outstanding: 256 } as const;
  const plan = { arrival, records, valueBytes, warmupSeconds: 0 };
  // Insert the records first, because some stores cannot create a record on update.
  const { failed, firstError } = await side.run({ ...plan, operation: 'insert', seconds: 0 });
  if (failed > 0) console.log(`  ${side.label}: repeated ${failed} inserts: ${firstError}`);
  let completed = records;
  while (completed < wanted && performance.now() < settledAt) {
    completed += (await side.run({ ...plan, operation: 'put', seconds: 2 })).completed;
  }
  await side.servers.settled?.();
}

export function closedLoopPlan(
  { records }: RunSettings,
  operation: 'put' | 'get',
  outstanding: number,
): Load['plan'] {
  return { operation, arrival: { kind: 'closed', outstanding }, records, valueBytes };
}

export const commandLoad = (form: RunSettings, outstanding: number): Load => ({
  name: `commands@${outstanding}`,
  plan: closedLoopPlan(form, 'put', outstanding),
});

function loadsOf(form: RunSettings): Load[] {
  const commands = outstandings.map((outstanding) => commandLoad(form, outstanding));
  const reads: Load = { name: 'reads@256', plan: closedLoopPlan(form, 'get', 256) };
  const client: ClientKind = 'library';
  const byLibrary = [commandLoad(form, 256), reads].map(({ name, plan }) => ({
    name: `${name}, the package's client`,
    plan,
    client,
  }));
  return [...commands, reads, ...byLibrary];
}

const canRun =
  ({ name: load, client }: Load) =>
  ({ label, servers: { name } }: SystemUnderTest): boolean =>
    (![onOwnNode, withoutFeed, minimal, spread].includes(label) || load === 'commands@256') &&
    (client !== 'library' || libraryPeers.includes(name));
