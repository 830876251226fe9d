/**
 * Computes a partition's state at a log index from a snapshot and the entries that follow it.
 * Startup, retention, event replay, backups and the log tools all use this function. They differ
 * only in where the entries come from, and in what they do between entries.
 */
import { asLogIndex, invariant, type LogIndex } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../core/index.js';
import { ArchiveGap } from '../storage/archive-port.js';
import type { StateMachine } from './state-machine-port.js';

type Sequence<T> = Iterable<T> | AsyncIterable<T>;
type ReplayTarget = Pick<StateMachine, 'apply' | 'appliedIndex' | 'restore'>;

interface ReplayOptions {
  /** The snapshot to restore first. Without one, the replay continues from the current state. */
  readonly snapshot?: { readonly meta: SnapshotMeta; readonly chunks: Sequence<Uint8Array> } | null;
  /**
   * Returns batches of entries in index order, starting at or before index `from`. The function is
   * not called if the state is already at `through`.
   */
  readonly read: (from: LogIndex) => Sequence<readonly Entry[]>;
  /** The index of the last entry to apply. By default, the replay ends where the entries end. */
  readonly through?: LogIndex;
  /** If true, the entries may end before `through`. */
  readonly mayEndEarly?: boolean;
  /** Called after each applied entry. The replay waits only if a promise is returned. */
  readonly afterEntry?: (entry: Entry) => Promise<void> | undefined;
  /** Like `afterEntry`, but called after each batch with the number of entries applied from it. */
  readonly afterBatch?: (applied: number) => Promise<void> | void;
  /** Returns the error to throw in place of the one that the state machine threw for an entry. */
  readonly wrapApplyError?: (cause: unknown, entry: Entry) => Error;
}

/** Thrown when a replay lacks an entry. The state machine has applied all earlier entries. */
export class ReplayGap extends Error {
  override readonly name = 'ReplayGap';

  constructor(
    readonly missing: LogIndex,
    options?: ErrorOptions,
  ) {
    super(`the log cannot be replayed, because entry ${missing} is missing`, options);
  }
}

/**
 * Restores the snapshot, if there is one, and applies the following entries. Entries that the state
 * already includes are skipped. Returns the last entry that was applied, or null if there was none.
 *
 * Throws `ReplayGap` if the entries skip an index, if they end before `through`, or if the archive
 * reports a gap. Any other error is passed on unchanged.
 */
export async function replayLog(
  machine: ReplayTarget,
  options: ReplayOptions,
): Promise<Entry | null> {
  const { snapshot, read, through = Infinity, afterEntry, afterBatch } = options;
  if (snapshot) await machine.restore(snapshot.meta, toAsync(snapshot.chunks));
  const start = machine.appliedIndex();
  invariant(start <= through, `a replay through index ${through} must not start at index ${start}`);
  if (start === through) return null;

  let next = start + 1;
  let last: Entry | null = null;
  const source = read(asLogIndex(next));
  const batches =
    Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  try {
    while (next <= through) {
      // `for await` would also wait for a synchronous source, whose batches can be single entries.
      const result = batches.next();
      const batch = 'then' in result ? await result : result;
      if (batch.done === true) break;
      const first = next;
      for (const entry of batch.value) {
        if (entry.index <= start) continue;
        if (entry.index > next) throw new ReplayGap(asLogIndex(next));
        applyEntry(machine, entry, options);
        last = entry;
        next += 1;
        const pause = afterEntry?.(entry);
        if (pause !== undefined) await pause;
        if (next > through) break;
      }
      const pause = afterBatch?.(next - first);
      if (pause !== undefined) await pause;
    }
  } catch (cause) {
    throw cause instanceof ArchiveGap ? new ReplayGap(asLogIndex(next), { cause }) : cause;
  } finally {
    await batches.return?.();
  }
  const mayEndEarly = through === Infinity || options.mayEndEarly === true;
  if (next <= through && !mayEndEarly) throw new ReplayGap(asLogIndex(next));
  return last;
}

function applyEntry(machine: ReplayTarget, entry: Entry, options: ReplayOptions): void {
  try {
    machine.apply(entry, undefined);
  } catch (cause) {
    if (options.wrapApplyError) throw options.wrapApplyError(cause, entry);
    throw cause;
  }
}

async function* toAsync(chunks: Sequence<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
