import type { LogIndex } from '@metad/foundation';
import type { RetentionPolicy, RevisedRetentionPolicy } from './retention-policy.js';

/*
 * The rules that move a partition's horizon. A `retain` entry notes its own index together with the
 * partition's age, as a mark. A later `retain` entry moves the horizon to the newest mark that is
 * old enough. The age comes from the leaders' monotonic clocks, so a wrong wall clock cannot make
 * a mark look old. The age does not advance while the partition has no leader.
 */

/** The point in a partition's log up to which history is removed. It never moves backward. */
export interface Horizon {
  /** The index of the last removed entry, or 0 if all history is kept. */
  readonly index: LogIndex;
  /** No entry up to `index` has a later timestamp than this, in milliseconds since the epoch. */
  readonly at: number;
}

/** A future horizon, with the age that the partition had at that index. */
export interface RetentionMark extends Horizon {
  readonly age: number;
}

/** The latest erasure of one scope, which outlives its log entry. See `hashErasureScope`. */
export interface RememberedErasure {
  readonly hash: string;
  readonly index: LogIndex;
}

export interface RememberedErasures {
  /** The latest erasures, oldest first. */
  readonly items: readonly RememberedErasure[];
  /** The index of the newest erasure that no longer fits into `items`, or 0 if all fit. */
  readonly forgottenThrough: number;
}

/** The replicated retention state of a user partition. */
export interface PartitionRetention {
  readonly horizon: Horizon;
  /** The future horizons, oldest first. */
  readonly marks: readonly RetentionMark[];
  /** The highest revision of the policy that a `retain` entry has carried. */
  readonly revision: number;
  /** The index of the last entry that is worth removing: any but a no-op, `digest` or `retain`. */
  lastWrite: number;
  /** Absent until the first erasure at feature level 4. */
  readonly erasures?: RememberedErasures;
}

/** Payload of a `retain` entry, which applies the policy or moves the horizon once. */
export type RetainEntryPayload =
  | { readonly policy: RevisedRetentionPolicy }
  /** The value `now` stands for the `retain` entry itself. */
  | { readonly through: Horizon | 'now' };

export const NO_HORIZON: Horizon = { index: 0 as LogIndex, at: 0 };

/** Number of marks per retention period, and per `maxEntries` entries. */
const MARKS_PER_PERIOD = 8;
/** Maximum number of marks. Only repeated changes of the policy can reach this number. */
const MARKS_MAX = 32;
/**
 * Maximum time between two entries of a partition that waits for a mark to become old enough. A
 * leader change loses the age since the last entry, which delays the horizon by at most this time.
 */
const AGE_CHECKPOINT_MS_MAX = 3_600_000;

/** Returns the retention state of a partition whose entries up to `index` are all kept. */
export const initialRetention = (index: number): PartitionRetention => ({
  horizon: NO_HORIZON,
  marks: [],
  revision: 0,
  lastWrite: index,
});

/** Returns the retention state after a `retain` entry. `now` describes that entry. */
export function applyRetain(
  retention: PartitionRetention,
  payload: RetainEntryPayload,
  now: RetentionMark,
): PartitionRetention {
  if ('through' in payload) {
    const { through } = payload;
    if (through === 'now') return moveHorizon(retention, now);
    return through.index <= now.index ? moveHorizon(retention, through) : retention;
  }
  const { policy } = payload;
  // A leader that has not yet learned of a longer policy must not trim by the shorter one.
  if (policy.revision < retention.revision) return retention;
  const moved = moveHorizon(retention, horizonByPolicy(retention, policy, now));
  return { ...moved, revision: policy.revision, marks: marksAfter(moved, policy, now) };
}

/**
 * Returns true if the leader should propose a `retain` entry with the policy. `next` describes that
 * entry, and `idleMs` is the time since the partition's last timestamped entry.
 */
export function isRetainDue(
  retention: PartitionRetention,
  policy: RevisedRetentionPolicy,
  next: RetentionMark,
  idleMs: number,
): boolean {
  if (policy.revision !== retention.revision) return policy.revision > retention.revision;
  if (retention.lastWrite <= retention.horizon.index) return false;
  // Entries are counted up to the last write. Otherwise each `retain` entry would exceed `maxEntries`
  // and make another one due, until those entries had displaced an idle partition's history.
  const atLastWrite = { ...next, index: retention.lastWrite as LogIndex };
  if (horizonByPolicy(retention, policy, atLastWrite).index > retention.horizon.index) return true;
  if (isMarkDue(retention, policy, next)) return true;
  const { keepMs } = policy;
  return keepMs !== null && idleMs >= Math.min(keepMs / MARKS_PER_PERIOD, AGE_CHECKPOINT_MS_MAX);
}

function moveHorizon(retention: PartitionRetention, { index, at }: Horizon): PartitionRetention {
  if (index <= retention.horizon.index) return retention;
  return {
    ...retention,
    horizon: { index, at: Math.max(at, retention.horizon.at) },
    marks: retention.marks.filter((mark) => mark.index > index),
  };
}

function horizonByPolicy(
  { horizon, marks }: PartitionRetention,
  { keepMs, maxEntries }: RetentionPolicy,
  now: RetentionMark,
): Horizon {
  const byAge = marks.findLast(({ age }) => keepMs !== null && now.age - age >= keepMs) ?? horizon;
  if (maxEntries === null || now.index - byAge.index <= maxEntries) return byAge;
  // Replicas prepare snapshots at marks, so a mark is the cheaper horizon. After a burst of entries,
  // the next mark may be so recent that it would remove much more than the policy asks for.
  const index = (now.index - maxEntries) as LogIndex;
  const mark = marks.find((candidate) => candidate.index >= index) ?? now;
  const isNear = mark.index - index <= (2 * maxEntries) / MARKS_PER_PERIOD;
  return isNear ? mark : { index, at: mark.at };
}

function marksAfter(
  retention: PartitionRetention,
  policy: RetentionPolicy,
  now: RetentionMark,
): readonly RetentionMark[] {
  if (policy.keepMs === null && policy.maxEntries === null) return [];
  if (!isMarkDue(retention, policy, now)) return retention.marks;
  return [...retention.marks.slice(0, MARKS_MAX - 1), now];
}

function isMarkDue(
  { horizon, marks, lastWrite }: PartitionRetention,
  { keepMs, maxEntries }: RetentionPolicy,
  now: RetentionMark,
): boolean {
  const last = marks.at(-1);
  const lastIndex = (last ?? horizon).index;
  if (lastWrite <= lastIndex) return false;
  if (maxEntries !== null && now.index - lastIndex >= maxEntries / MARKS_PER_PERIOD) return true;
  return keepMs !== null && (last === undefined || now.age - last.age >= keepMs / MARKS_PER_PERIOD);
}
