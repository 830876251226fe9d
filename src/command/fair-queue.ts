import { Inject, Injectable } from '@nestjs/common';
import type { Clock } from '@metad/foundation';
import { CLOCK, NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '../config/configuration.js';

/** Each namespace may have this many times as many commands in Raft as the least busy one has. */
const demandRatio = 2;
/** How long a namespace counts as active after its last command has ended. */
const activeMs = 1_000;
/** Interval at which the limit on each namespace's commands in Raft is recomputed. */
const reviewMs = 100;
/** Each recomputation multiplies a namespace's peak load by this, so that old bursts fade. */
const peakDecay = 0.9;

interface NamespaceCommands {
  running: number;
  /** The functions that start the waiting commands, in order of arrival. */
  readonly waiting: Set<() => void>;
  /** The namespace's peak load: its highest recent number of running and waiting commands. */
  peak: number;
  /** How long the namespace has had no command, in units of `reviewMs`. */
  idleReviews: number;
}

/**
 * Keeps a namespace with many outstanding commands from delaying those of other namespaces.
 *
 * Raft processes commands in order, so a command waits for all that were proposed before it. While
 * several namespaces are active, each may therefore have only a limited number of commands in Raft,
 * which follows the least busy namespace. Further commands wait here, in order. A namespace that is
 * alone never waits, because larger batches give more throughput. The quota `commands` limits the
 * length of a namespace's queue.
 */
@Injectable()
export class FairQueue {
  private readonly active = new Map<string, NamespaceCommands>();
  /** The number of commands that a namespace may always have in Raft (`METAD_FAIR_WINDOW`). */
  private readonly window: number;
  /** The number of commands that each namespace may currently have in Raft on this node. */
  private limit = Infinity;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) configuration: Pick<Configuration, 'fairWindow'>,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'after'>,
  ) {
    this.window = configuration.fairWindow === 0 ? Infinity : configuration.fairWindow;
  }

  /**
   * Returns null if a command may be proposed now, or else a promise that resolves when it may. In
   * both cases the caller must call `leave` when the command has ended.
   */
  enter(namespace: string): Promise<void> | null {
    const commands = this.active.get(namespace) ?? this.activate(namespace);
    const { running, waiting } = commands;
    commands.peak = Math.max(commands.peak, running + waiting.size + 1);
    commands.idleReviews = 0;
    if (waiting.size > 0 || running >= this.limit) {
      return new Promise((resolve) => waiting.add(resolve));
    }
    commands.running += 1;
    return null;
  }

  leave(namespace: string): void {
    const commands = this.active.get(namespace) as NamespaceCommands;
    commands.running -= 1;
    if (commands.waiting.size > 0) startWaiting(commands, this.limit - commands.running);
  }

  private activate(namespace: string): NamespaceCommands {
    if (this.active.size === 0) this.clock.after(reviewMs, this.review);
    else this.limit = this.window;
    const commands = { running: 0, waiting: new Set<() => void>(), peak: 0, idleReviews: 0 };
    this.active.set(namespace, commands);
    return commands;
  }

  private readonly review = (): void => {
    const { active, window } = this;
    let lowestPeak = Infinity;
    for (const [namespace, commands] of active) {
      const demand = commands.running + commands.waiting.size;
      commands.peak = Math.max(demand, commands.peak * peakDecay);
      if (demand === 0) commands.idleReviews += 1;
      if (commands.idleReviews * reviewMs >= activeMs) active.delete(namespace);
      else lowestPeak = Math.min(lowestPeak, commands.peak);
    }
    this.limit = active.size > 1 ? Math.max(window, lowestPeak * demandRatio) : Infinity;
    // Start at least a window of commands, so that commands that are stuck in one partition cannot
    // block their namespace in all others.
    for (const commands of active.values()) {
      startWaiting(commands, Math.max(window, this.limit - commands.running));
    }
    if (active.size > 0) this.clock.after(reviewMs, this.review);
  };
}

function startWaiting(commands: NamespaceCommands, count: number): void {
  let started = 0;
  for (const start of commands.waiting) {
    if (started >= count) break;
    commands.waiting.delete(start);
    started += 1;
    start();
  }
  commands.running += started;
}
