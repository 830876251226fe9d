import { setTimeout as after } from 'node:timers/promises';
import { MetadError, parseLogPosition, type ClusterLogPosition } from '@metad/contract';
import { rejectOnAbort } from '../call/abort.js';
import { positionOf, type FeedRow, type ModelState } from './model-state.js';
import { isParked } from './parking/parked-namespaces.js';

export interface PositionWaitDependencies {
  readonly title: string;
  readState(): Promise<ModelState>;
  readLogEnd(): Promise<string>;
  /** Makes the live feed pass the entries that the model ignores, on whichever instance. */
  forceProgress(): void;
}

interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** The namespace whose parked events the wait includes. By default, it includes those of all. */
  readonly namespace?: string | undefined;
  /** Returns the error that ends the wait early in this state, or null. */
  readonly findError?: ((state: ModelState) => Error | null) | undefined;
}

interface Wait extends Pick<WaitOptions, 'namespace' | 'findError'> {
  readonly target: ClusterLogPosition;
  readonly startedAt: number;
  /** The number of entries that the tables lacked at the last look. */
  missing: number;
  /** The time at which `missing` last changed, or the feed was last urged. */
  changedAt: number;
  resolve(): void;
  reject(error: Error): void;
}

const pollMsMin = 4;
const pollMsMax = 250;
/** If the tables have come no nearer to a write for this long, the write may have had no event. */
const stillMs = 50;

/**
 * Counts the entries up to `target` that the tables lack. A partition that their position does not
 * name holds no record of the namespace.
 */
function countMissing(reached: ClusterLogPosition | null, target: ClusterLogPosition): number {
  if (reached?.incarnation !== target.incarnation) return Infinity;
  let count = 0;
  for (const [partition, index] of target.indexes) {
    count += Math.max(0, index - (reached.indexes.get(partition) ?? index));
  }
  return count;
}

/** Lets calls wait until the live tables contain a write. All waits share one poll of the checkpoint. */
export class PositionWaits {
  private readonly waits = new Set<Wait>();
  /** Ends the pause between two polls. Null while there is no polling. */
  private pause: AbortController | null = null;

  constructor(private readonly dependencies: PositionWaitDependencies) {}

  async wait(
    position: string,
    { timeoutMs, signal, namespace, findError }: WaitOptions,
  ): Promise<void> {
    const target = parseLogPosition(position);
    const now = performance.now();
    let settle!: Pick<Wait, 'resolve' | 'reject'>;
    const reached = new Promise<void>((resolve, reject) => (settle = { resolve, reject }));
    const wait = {
      ...settle,
      namespace,
      findError,
      target,
      startedAt: now,
      missing: Infinity,
      changedAt: now,
    };
    const timer = setTimeout(() => {
      const parked = namespace === undefined ? 'a namespace' : `the namespace ${namespace}`;
      const cause = wait.missing === 0 ? `, because ${parked} is parked` : '';
      const message = `${this.dependencies.title} has not reached ${position} within ${timeoutMs} ms${cause}`;
      wait.reject(new MetadError('DEADLINE_EXCEEDED', message));
    }, timeoutMs);
    this.waits.add(wait);
    if (this.pause === null) void this.poll();
    else this.pause.abort();
    await rejectOnAbort(reached, signal).finally(() => {
      clearTimeout(timer);
      this.waits.delete(wait);
    });
  }

  /** Ends those of `waits` that a row of the live feed satisfies. The row must not be older than they are. */
  observe(live: FeedRow, waits: Iterable<Wait> = this.waits): void {
    if (this.waits.size === 0) return;
    const position = positionOf(live);
    const reached = position === null ? null : parseLogPosition(position);
    for (const wait of waits) {
      const missing = countMissing(reached, wait.target);
      if (missing === 0 && !isParked(live, wait.namespace)) {
        this.waits.delete(wait);
        wait.resolve();
      } else if (missing !== wait.missing) {
        Object.assign(wait, { missing, changedAt: performance.now() });
      }
    }
  }

  private async poll(): Promise<void> {
    do {
      const pause = (this.pause = new AbortController());
      // A failure is repeated with the next poll, until the wait's own time has run out.
      await this.check([...this.waits]).catch(() => undefined);
      if (this.waits.size === 0) break;
      const ageMs = performance.now() - ([...this.waits].at(-1)?.startedAt ?? 0);
      const pauseMs = Math.min(Math.max(ageMs / 8, pollMsMin), pollMsMax);
      await after(pauseMs, undefined, { signal: pause.signal }).catch(() => undefined);
    } while (this.waits.size > 0);
    this.pause = null;
  }

  private async check(waits: readonly Wait[]): Promise<void> {
    const state = await this.dependencies.readState();
    const { live } = state;
    this.observe(live, waits);
    for (const wait of waits) {
      const error = this.waits.has(wait) && wait.findError?.(state);
      if (error) wait.reject(error);
    }
    const now = performance.now();
    // The feed cannot help a wait that lacks only parked events.
    const still = waits.filter(
      (wait) => this.waits.has(wait) && wait.missing > 0 && now - wait.changedAt >= stillMs,
    );
    if (still.length === 0) return;
    for (const wait of still) wait.changedAt = now;
    if (live.lost === null && still.every(({ missing }) => missing < Infinity))
      return this.dependencies.forceProgress();
    await this.rejectOtherIncarnations(still);
  }

  /** A position of the cluster's present incarnation goes on waiting, because a job may yet reach it. */
  private async rejectOtherIncarnations(waits: readonly Wait[]): Promise<void> {
    const { incarnation } = parseLogPosition(await this.dependencies.readLogEnd());
    const message =
      'the position is from another incarnation of the cluster, so a restore may have lost its write';
    for (const wait of waits) {
      if (wait.target.incarnation !== incarnation)
        wait.reject(new MetadError('INCARNATION_CHANGED', message, { incarnation }));
    }
  }
}
