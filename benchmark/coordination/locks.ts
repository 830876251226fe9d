import { median } from '../load/rounds.js';
import type { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { connectLocks, connectPeer } from '../peers/clients.js';
import type { ClientKind, LockClient } from '../peers/peer.js';
import type { Figure } from '../report/report.js';
import { contend, sampleHandovers, sequentialWriteRate, uncontendedRate } from './lock-load.js';
import type { Contention, HandoverSamples } from './lock-load.js';

const uncontendedLoops = 64;
const fewContenders = 8;
const manyContenders = 64;

/** A store, and the client implementation that sends the plain writes for comparison. */
export interface LockSide {
  readonly system: SystemUnderTest;
  readonly client: ClientKind;
}

export interface LockSettings {
  readonly rounds: number;
  /** Duration of each throughput measurement in a round. */
  readonly seconds: number;
  /** Number of timed handovers in a round. */
  readonly handovers: number;
}

interface Round extends HandoverSamples {
  readonly uncontendedPerSecond: number;
  readonly few: Contention;
  readonly many: Contention;
  readonly sequentialWritesPerSecond: number;
}

/**
 * Measures lock throughput and handover on each side. The sides take turns, in an order that is
 * reversed in each round, while the servers of the other store are suspended.
 */
export async function measureLocks(
  sides: readonly LockSide[],
  settings: LockSettings,
): Promise<Figure[]> {
  const systems = sides.map(({ system }) => system);
  const results = new Map(sides.map((side): [LockSide, Round[]] => [side, []]));
  for (let round = 0; round < settings.rounds; round += 1) {
    for (const side of round % 2 === 0 ? sides : [...sides].reverse()) {
      await resumeExclusively(side.system, systems);
      const result = await measureRound(side, settings);
      results.get(side)?.push(result);
      console.log(`  locks, ${side.system.label}, round ${round + 1}: ${formatRound(result)}`);
    }
  }
  return [...results].flatMap(([{ system }, rounds]) => figuresOf(system.label, rounds));
}

/** Runs the uncontended load for `seconds`, and then one short round, and discards the results. */
export async function warmUpLocks(side: LockSide, seconds: number): Promise<void> {
  const client = await connectLocks(side.system.servers.address);
  await uncontendedRate(client, uncontendedLoops, seconds).finally(() => client.close());
  await measureRound(side, { seconds: 0.5, handovers: 5 });
}

async function measureRound(
  { system, client }: LockSide,
  { seconds, handovers }: Omit<LockSettings, 'rounds'>,
): Promise<Round> {
  const address = { ...system.servers.address, client };
  const writer = await connectPeer(address);
  const clients = await Promise.all(
    Array.from({ length: manyContenders }, () => connectLocks(address)),
  );
  const [holder, waiter] = clients as [LockClient, LockClient];
  try {
    return {
      uncontendedPerSecond: await uncontendedRate(holder, uncontendedLoops, seconds),
      few: await contend(clients.slice(0, fewContenders), seconds),
      many: await contend(clients, seconds),
      sequentialWritesPerSecond: await sequentialWriteRate(writer, seconds),
      ...(await sampleHandovers({ holder, waiter, writer }, handovers)),
    };
  } finally {
    await Promise.allSettled([writer, ...clients].map((one) => one.close()));
  }
}

const formatRound = (round: Round): string =>
  `${round.uncontendedPerSecond.toFixed(0)}/s uncontended, ` +
  `${round.few.handoversPerSecond.toFixed(0)}/s among ${fewContenders}, ` +
  `${round.many.handoversPerSecond.toFixed(0)}/s among ${manyContenders}, ` +
  `${round.sequentialWritesPerSecond.toFixed(0)} sequential writes/s, ` +
  `handover ${median(round.handoverMs).toFixed(2)} ms, write ${median(round.commandMs).toFixed(2)} ms`;

function figuresOf(label: string, rounds: readonly Round[]): Figure[] {
  const figure = (name: string, unit: string, values: readonly number[]): Figure => ({
    name: `${label}: ${name}`,
    unit,
    value: median(values),
  });
  const contended = (clients: number, results: readonly Contention[]): Figure[] => [
    figure(
      `${clients} contenders, acquisitions`,
      'per second',
      results.map((one) => one.acquisitionsPerSecond),
    ),
    figure(
      `${clients} contenders, changes of holder`,
      'per second',
      results.map((one) => one.handoversPerSecond),
    ),
    figure(
      `${clients} contenders, the least successful`,
      'of an equal share',
      results.map((one) => one.leastShare),
    ),
  ];
  const command = figure(
    'command latency',
    'ms',
    rounds.flatMap((round) => round.commandMs),
  );
  const handover = figure(
    'lock handover',
    'ms',
    rounds.flatMap((round) => round.handoverMs),
  );
  return [
    figure(
      'uncontended locks',
      'per second',
      rounds.map((round) => round.uncontendedPerSecond),
    ),
    ...contended(
      fewContenders,
      rounds.map((round) => round.few),
    ),
    ...contended(
      manyContenders,
      rounds.map((round) => round.many),
    ),
    figure(`${manyContenders} contenders, turns of the least successful`, 'in the worst round', [
      Math.min(...rounds.map((round) => round.many.leastTurns)),
    ]),
    figure(
      'sequential writes',
      'per second',
      rounds.map((round) => round.sequentialWritesPerSecond),
    ),
    figure(
      `${manyContenders} contenders, relative to sequential writes`,
      'locks per write',
      rounds.map((round) => round.many.handoversPerSecond / round.sequentialWritesPerSecond),
    ),
    command,
    handover,
    figure('lock handover in commands', 'command latencies', [handover.value / command.value]),
  ];
}
