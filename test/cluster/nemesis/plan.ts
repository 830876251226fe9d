import type { Random } from '@metad/foundation';
import { LINK_FAULT_MODES } from './fault.js';
import type { Fault, FaultKind, PlannedFault } from './fault.js';

export interface PlanOptions {
  readonly nodes: number;
  readonly durationMs: number;
  /** The kinds of fault to choose from, excluding those that the machine does not support. */
  readonly kinds: readonly FaultKind[];
  /** Maximum duration of a pause. Other faults last at most a third as long. */
  readonly faultMsMax: number;
}

const faultMsMin = 500;
const quietMsMin = 1_500;
const quietMsMax = 5_000;
const clockStepMsMax = 120_000;
/** Recovery time after a power loss, so that a quorum can serve requests before the next fault. */
const startMsMax = 10_000;
/**
 * Maximum time from the first restart after a power loss to the last. The gaps can exceed the startup
 * time, so a quorum may serve without the last node.
 */
const restartsMsMax = 16_000;

/**
 * Generates random faults for the duration of a run. Kinds are drawn from a shuffled deck, so a
 * long enough run includes every kind. The cluster gets a few seconds to recover between faults,
 * except that 25% of faults start while the previous one is still active.
 */
export function planFaults(random: Random, options: PlanOptions): PlannedFault[] {
  if (options.kinds.length === 0) return [];
  const planned: PlannedFault[] = [];
  let deck: FaultKind[] = [];
  let at = quietMsMin;
  for (;;) {
    if (deck.length === 0) deck = shuffled(random, options.kinds);
    const kind = deck.pop() as FaultKind;
    const lasts = lastsOf(random, kind, options.faultMsMax);
    if (at + lasts > options.durationMs) return planned;
    const fault = draw(random, kind, options.nodes);
    planned.push({ at, lasts, fault });
    const overlaps = random.below(4) === 0;
    at += overlaps ? Math.floor(lasts / 2) : lasts + between(random, quietMsMin, quietMsMax);
    if (fault.kind === 'power-loss') at += fault.apartMs * (options.nodes - 2) + startMsMax;
  }
}

function lastsOf(random: Random, kind: FaultKind, longest: number): number {
  if (kind === 'pause') return between(random, faultMsMin, longest);
  return between(random, faultMsMin, Math.max(faultMsMin, Math.floor(longest / 3)));
}

function draw(random: Random, kind: FaultKind, nodes: number): Fault {
  switch (kind) {
    case 'kill':
    case 'pause':
      return { kind, nodes: someOf(random, nodes, 1 + random.below(nodes)) };
    case 'restart-broker':
      return { kind, broker: random.below(nodes) };
    case 'split': {
      const manner = LINK_FAULT_MODES[random.below(LINK_FAULT_MODES.length)] ?? 'stall';
      return { kind, manner, side: someOf(random, nodes, 1 + random.below(nodes - 1)) };
    }
    case 'step-clock': {
      const offsetMs = between(random, -clockStepMsMax, clockStepMsMax);
      return { kind, node: random.below(nodes), offsetMs };
    }
    case 'power-loss': {
      const all = Array.from({ length: nodes }, (_, at) => at);
      return {
        kind,
        back: shuffled(random, all),
        apartMs: random.below(Math.floor(restartsMsMax / (nodes - 1))),
      };
    }
    case 'move-votes': {
      // Choose an odd number of voters, and never all nodes.
      const chosen = someOf(random, nodes, nodes > 3 && random.below(2) > 0 ? 3 : 1);
      return { kind, voters: chosen.length === 2 ? chosen.slice(1) : chosen };
    }
    case 'older-database':
    case 'reject-rows':
      return { kind, node: random.below(nodes) };
    case 'restart-database':
    case 'read-only-database':
    case 'fill-disk':
      return { kind };
  }
}

/** Returns up to `count` distinct numbers below `bound`, sorted. Usually limited to a minority. */
function someOf(random: Random, bound: number, count: number): number[] {
  const few = random.below(3) > 0 ? Math.min(count, Math.floor((bound - 1) / 2)) : count;
  const all = Array.from({ length: bound }, (_, at) => at);
  return shuffled(random, all)
    .slice(0, Math.max(1, few))
    .sort((a, b) => a - b);
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const deck = [...items];
  for (let at = deck.length - 1; at > 0; at -= 1) {
    const other = random.below(at + 1);
    [deck[at], deck[other]] = [deck[other] as T, deck[at] as T];
  }
  return deck;
}

function between(random: Random, low: number, high: number): number {
  return low + random.below(Math.max(1, high - low + 1));
}
