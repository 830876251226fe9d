import { median } from '../load/rounds.js';
import type { SystemUnderTest } from '../load/side.js';
import { resumeExclusively } from '../load/wake.js';
import { connectLocks, connectPeer } from '../peers/clients.js';
import type { ClientKind, LockClient } from '../peers/peer.js';
import type { Figure } from '../report/report.js';
import { contend, sampleHandovers, uncontendedRate } from './lock-load.js';
import type { Contention, HandoverSamples } from './lock-load.js';

const uncontendedLoops = 64;
const contenders = 8;

/** A store and the client implementation that drives it. */
export interface LockSide {
  readonly label: string;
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

interface Round extends Contention, HandoverSamples {
  readonly uncontendedPerSecond: number;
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
      console.log(`  locks, ${side.label}, round ${round + 1}: ${formatRound(result)}`);
    }
  }
  return [...results].flatMap(([{ label }, rounds]) => figuresOf(label, rounds));
}

/** Runs both throughput loads and discards the result, so that the JIT compiler sees their code. */
export async function warmUpLocks(side: LockSide, seconds: number): Promise<void> {
  await measureRound(side, { seconds, handovers: 0 });
}

async function measureRound(
  { system, client }: LockSide,
  { seconds, handovers }: Omit<LockSettings, 'rounds'>,
): Promise<Round> {
  const address = { ...system.servers.address, client };
  const writer = await connectPeer(address);
  const clients = await Promise.all(Array.from({ length: contenders }, () => connectLocks(address)));
  const [holder, waiter] = clients as [LockClient, LockClient];
  try {
    return {
      uncontendedPerSecond: await uncontendedRate(holder, uncontendedLoops, seconds),
      ...(await contend(clients, seconds)),
      ...(await sampleHandovers({ holder, waiter, writer }, handovers)),
    };
  } finally {
    await Promise.allSettled([writer, ...clients].map((one) => one.close()));
  }
}

const formatRound = (round: Round): string =>
  `${round.uncontendedPerSecond.toFixed(0)}/s uncontended, ` +
  `${round.acquisitionsPerSecond.toFixed(0)}/s contended, ` +
  `handover ${median(round.handoverMs).toFixed(2)} ms, write ${median(round.commandMs).toFixed(2)} ms`;

function figuresOf(label: string, rounds: readonly Round[]): Figure[] {
  const handoverMs = median(rounds.flatMap((round) => round.handoverMs));
  const commandMs = median(rounds.flatMap((round) => round.commandMs));
  const rate = (pick: (round: Round) => number): number => Math.round(median(rounds.map(pick)));
  const rows: readonly (readonly [name: string, unit: string, value: number])[] = [
    ['uncontended locks', 'per second', rate((round) => round.uncontendedPerSecond)],
    ['contended locks', 'per second', rate((round) => round.acquisitionsPerSecond)],
    ['contended locks that changed holder', 'per second', rate((round) => round.handoversPerSecond)],
    ['least successful contender', 'of an equal share', median(rounds.map((round) => round.leastShare))],
    ['command latency', 'ms', commandMs],
    ['lock handover', 'ms', handoverMs],
    ['lock handover in commands', 'command latencies', handoverMs / commandMs],
  ];
  return rows.map(([name, unit, value]) => ({ name: `${label}: ${name}`, unit, value }));
}
