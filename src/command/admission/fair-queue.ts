import { Inject, Injectable } from '@nestjs/common';
import { DEFAULT_API_LIMITS } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { CLOCK, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { requireLocalMachine } from '../../consensus/replicas/local-machine.js';
import { NodeLoad } from '../../limits/node-load.js';
import type { ResourceLoad } from '../../limits/resource-load.js';
import { WaitingRequests } from '../../limits/waiting-requests.js';
import type { RoutedCommand } from '../command-router.js';
import { ProgressLimit, type Period } from './progress-limit.js';

/** Each namespace may have this many times as many commands in Raft as the least busy one has. */
const demandRatio = 2;
/** How long a namespace counts as active after its last command has ended. */
const activeMs = 1_000;
/** Interval at which the limits are recomputed. */
const reviewMs = 100;
/**
 * How long a command waits under overload. It then takes about a second to finish, and both times together
 * must stay well below the 2.5 seconds after which Node clients repeat a command.
 */
const standingWaitMs = 500;
/** Each recomputation multiplies a namespace's peak load by this, so that old bursts fade. */
const peakDecay = 0.9;
/** The log entries of a transaction over two partitions. One over more partitions counts the same. */
const entriesPerTransaction = 4;
/** A long batch counts as one command for each this many steps, because it delays the others as much. */
const stepsPerCommand = DEFAULT_API_LIMITS.shortBatchCommandsMax;

interface NamespaceCommands {
  /** The number of commands in the namespace's window. */
  running: number;
  /** The number of its commands that count towards the `ProgressLimit`. */
  inProgress: number;
  readonly waiting: WaitingRequests;
  /** The ids of the commands that had to wait and are now in progress. */
  readonly begunIds: Set<string>;
  /** The namespace's peak load: its highest recent number of running and waiting commands. */
  peak: number;
  /** How long the namespace has had no command, in units of `reviewMs`. */
  idleReviews: number;
}

/** What a command holds in the queue. */
export interface FairQueuePlace {
  /** Null if the command may be proposed at once. It can reject with a retryable error. */
  turn: Promise<void> | null;
  readonly commands: NamespaceCommands;
  /** The number of commands as which this one counts in its namespace's window. */
  readonly weight: number;
  readonly entries: number;
  isInWindow: boolean;
  /** Set while the command counts towards the `ProgressLimit`. */
  period: Period | null;
  /** True from the command's turn until it leaves. */
  hasStarted: boolean;
  /** The command's id, if it is in `begunIds`. */
  begunId: string | null;
}

/**
 * Decides when a leader proposes a command. A command waits here for two reasons:
 *
 * - Raft processes commands in order, so a command waits for all that were proposed before it. While
 *   several namespaces are active, each therefore has a window: a limit on its commands in Raft, which
 *   follows the least busy namespace. A namespace that is alone has none, because larger batches give
 *   more throughput.
 * - The node has as many commands in progress as it can finish in time; see `ProgressLimit`. A namespace
 *   may always have one, so that it does not depend on the progress of the others.
 *
 * Each namespace has its own queue, and the queues are served in turn. A queue takes a burst up to the
 * quota `commands`. Under overload, it refuses at once what would wait too long; see
 * `WaitingRequests`. A refused command has cost neither a log entry nor a lock.
 */
@Injectable()
export class FairQueue {
  private readonly active = new Map<string, NamespaceCommands>();
  /** The namespaces that have waiting commands and room in their windows, in the order of their turns. */
  private readonly startable = new Set<NamespaceCommands>();
  /** The number of commands that a namespace may always have in Raft (`METAD_FAIR_WINDOW`). */
  private readonly windowMin: number;
  /** The number of commands that each namespace may currently have in Raft on this node. */
  private window = Infinity;
  private readonly progressLimit = new ProgressLimit();
  private readonly load: ResourceLoad;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) configuration: Pick<Configuration, 'fairWindow'>,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'after' | 'monotonic'>,
    private readonly machines: PartitionStateMachines,
    nodeLoad: NodeLoad,
  ) {
    this.windowMin = configuration.fairWindow === 0 ? Infinity : configuration.fairWindow;
    this.load = nodeLoad.on('commands');
  }

  /**
   * The caller must await the place's `turn`, and call `leave` when the command has ended. A command
   * with `mayPass` counts like any other, but does not wait; the caller must limit their number. If the
   * command must wait and `isUrgent` returns true, it goes before the other waiting commands.
   */
  enter(routed: RoutedCommand, mayPass = false, isUrgent = (): boolean => false): FairQueuePlace {
    const commands = this.active.get(routed.namespace) ?? this.activate(routed.namespace);
    const { running, waiting } = commands;
    const { steps, parts } = routed.checked;
    const weight = Math.max(1, Math.ceil(steps.length / stepsPerCommand));
    commands.peak = Math.max(commands.peak, running + waiting.size + weight);
    commands.idleReviews = 0;
    const place: FairQueuePlace = {
      turn: null,
      commands,
      weight,
      entries: parts === undefined ? weight : entriesPerTransaction,
      isInWindow: false,
      period: null,
      hasStarted: false,
      begunId: null,
    };
    const hasRoom = waiting.size === 0 && running < this.window && this.progressLimit.hasRoom;
    if (hasRoom || mayPass || commands.inProgress === 0) this.start(place);
    else place.turn = this.wait(place, routed, isUrgent());
    return place;
  }

  /**
   * Lets other commands start while this one waits. A command that waits for its other parts still
   * takes the cluster's time. One that waits for a key or a leader does not.
   */
  standAside(place: FairQueuePlace, awaited?: 'parts'): void {
    const { commands, entries, period } = place;
    if (place.isInWindow) commands.running -= place.weight;
    place.isInWindow = false;
    if (period !== null && awaited !== 'parts') {
      this.progressLimit.remove(entries, period);
      place.period = null;
      commands.inProgress -= 1;
      if (commands.inProgress === 0) commands.waiting.startNext();
    }
    if (commands.waiting.size > 0) this.startable.add(commands);
    if (this.startable.size > 0) this.startWaiting();
  }

  /** Can be called repeatedly. */
  leave(place: FairQueuePlace): void {
    if (!place.hasStarted) return;
    place.hasStarted = false;
    if (place.begunId !== null) place.commands.begunIds.delete(place.begunId);
    this.progressLimit.countCompletion(place.entries);
    this.standAside(place);
  }

  private start(place: FairQueuePlace): void {
    place.commands.running += place.weight;
    place.commands.inProgress += 1;
    place.isInWindow = true;
    place.hasStarted = true;
    place.period = this.progressLimit.add(place.entries);
  }

  private wait(
    place: FairQueuePlace,
    { namespace, partition, request }: RoutedCommand,
    isUrgent: boolean,
  ): Promise<void> {
    const { commands } = place;
    const { waiting, begunIds } = commands;
    const commandId = request.dryRun === true ? null : request.commandId;
    return new Promise((resolve, reject) => {
      const fail = (error = waiting.load.refuseBacklog(namespace)): void => reject(error);
      const start = (): void => {
        this.start(place);
        place.begunId = commandId;
        if (commandId !== null) begunIds.add(commandId);
        resolve();
      };
      const waiter = { commandId, since: this.clock.monotonic(), start, fail };
      waiting.removeAbandoned(waiter);
      // The retry of a command that has begun goes first, because most of its work is done.
      const hasBegun =
        commandId !== null &&
        (begunIds.has(commandId) ||
          requireLocalMachine(this.machines, partition).outcomeOf(namespace, commandId) !== null);
      if (!hasBegun && waiting.isFull(waiter.since)) return fail();
      waiting.add(waiter, hasBegun || isUrgent);
      this.startable.add(commands);
    });
  }

  /** Starts one command of each namespace in turn, while the node has room. */
  private startWaiting(): void {
    for (const commands of this.startable) {
      if (!this.progressLimit.hasRoom) return;
      this.startable.delete(commands);
      if (commands.running >= this.window) continue;
      commands.waiting.startNext();
      if (commands.waiting.size > 0) this.startable.add(commands);
    }
  }

  private activate(namespace: string): NamespaceCommands {
    if (this.active.size === 0) {
      this.progressLimit.advance(this.clock.monotonic());
      this.clock.after(reviewMs, this.review);
    } else {
      this.window = this.windowMin;
    }
    const commands = {
      running: 0,
      inProgress: 0,
      waiting: new WaitingRequests(this.load, namespace, standingWaitMs),
      begunIds: new Set<string>(),
      peak: 0,
      idleReviews: 0,
    };
    this.active.set(namespace, commands);
    return commands;
  }

  private readonly review = (): void => {
    const { active, windowMin, progressLimit } = this;
    const now = this.clock.monotonic();
    progressLimit.advance(now);
    let lowestPeak = Infinity;
    for (const [namespace, commands] of active) {
      commands.waiting.review(now);
      const demand = commands.running + commands.waiting.size;
      commands.peak = Math.max(demand, commands.peak * peakDecay);
      if (demand === 0) commands.idleReviews += 1;
      if (commands.idleReviews * reviewMs >= activeMs) active.delete(namespace);
      else lowestPeak = Math.min(lowestPeak, commands.peak);
      if (commands.waiting.size > 0) this.startable.add(commands);
    }
    this.window = active.size > 1 ? Math.max(windowMin, lowestPeak * demandRatio) : Infinity;
    this.startWaiting();
    // Commands that are stuck in one partition must not block their namespace in all others, so each
    // review lets some commands start beyond the window.
    for (const { waiting } of active.values()) {
      for (
        let left = Math.min(windowMin, waiting.size);
        left > 0 && progressLimit.hasRoom;
        left -= 1
      )
        waiting.startNext();
    }
    if (active.size > 0) this.clock.after(reviewMs, this.review);
  };
}
