import type { LogIndex } from '@metad/foundation';
import type { RetentionPolicy, RevisedRetentionPolicy } from './retention-policy.js';

/*
 * The rules that move a partition's horizon. A `retain` entry notes its own index together with the
 * partition's age, as a mark. A later `retain` entry moves the horizon to the newest mark that is
 * old enough. The age comes from the leaders' monotonic clocks, so a wrong wall clock cannot make
 * a mark look old. The age does not advance while the partition has no leader.
 *
 * Even an idle partition gets housekeeping entries: no-ops, `digest`, `retain` and `readers` entries, and
 * checkpoints of its leases. A retention period limits their number, so under a policy that has one,
 * they do not count toward `maxEntries`. They would otherwise displace the history.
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
  /** The value of `WriteCounts.now` at `index`. Absent below feature level 8. */
  readonly writes?: number;
}

/** Counts the entries other than housekeeping. Every entry from before the count began is included. */
interface WriteCounts {
  readonly now: number;
  /** The count at the horizon, or a lower limit of it if the horizon was not at a mark. */
  readonly atHorizon: number;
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
  /** Absent until the first `retain` entry at feature level 8. */
  writes?: WriteCounts;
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

/** Returns a retention state that counts the writes after the entry `index`, if it does not yet. */
export const withWriteCounts = (retention: PartitionRetention, index: number): PartitionRetention =>
  retention.writes === undefined
    ? { ...retention, writes: { now: index, atHorizon: retention.horizon.index } }
    : retention;

/** Counts an entry that is not housekeeping. */
export function countWrite(retention: PartitionRetention | null): void {
  if (retention?.writes === undefined) return;
  const { now, atHorizon } = retention.writes;
  retention.writes = { now: now + 1, atHorizon };
}

/** Returns the retention state after a `retain` entry, which `entry` describes. */
export function applyRetain(
  retention: PartitionRetention,
  payload: RetainEntryPayload,
  entry: RetentionMark,
): PartitionRetention {
  const now = withWrites(retention, entry);
  if ('through' in payload) {
    const { through } = payload;
    if (through === 'now') return moveHorizon(retention, now, now);
    return through.index <= now.index ? moveHorizon(retention, through, now) : retention;
  }
  const { policy } = payload;
  // A leader that has not yet learned of a longer policy must not trim by the shorter one.
  if (policy.revision < retention.revision) return retention;
  const moved = moveHorizon(retention, horizonByPolicy(retention, policy, now), now);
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
  const atLastWrite = withWrites(retention, { ...next, index: retention.lastWrite as LogIndex });
  if (horizonByPolicy(retention, policy, atLastWrite).index > retention.horizon.index) return true;
  if (isMarkDue(retention, policy, withWrites(retention, next))) return true;
  const { keepMs } = policy;
  return keepMs !== null && idleMs >= Math.min(keepMs / MARKS_PER_PERIOD, AGE_CHECKPOINT_MS_MAX);
}

type CountedHorizon = Omit<RetentionMark, 'age'>;

const withWrites = ({ writes }: PartitionRetention, now: RetentionMark): RetentionMark =>
  writes === undefined ? now : { ...now, writes: writes.now };

const countedHorizon = ({ horizon, writes }: PartitionRetention): CountedHorizon =>
  writes === undefined ? horizon : { ...horizon, writes: writes.atHorizon };

const writesAt = ({ index, writes }: CountedHorizon): number => writes ?? index;

/** Returns the function that gives the number of entries up to a point that count toward `maxEntries`. */
const counterOf = ({ keepMs }: RetentionPolicy): ((point: CountedHorizon) => number) =>
  keepMs === null ? ({ index }) => index : writesAt;

function moveHorizon(
  retention: PartitionRetention,
  { index, at }: Horizon,
  now: RetentionMark,
): PartitionRetention {
  const { horizon, writes } = retention;
  if (index <= horizon.index) return retention;
  const marks = retention.marks.filter((mark) => mark.index > index);
  const moved = { ...retention, horizon: { index, at: Math.max(at, horizon.at) }, marks };
  if (writes === undefined) return moved;
  const before = retention.marks.at(-marks.length - 1) ?? countedHorizon(retention);
  const next = marks[0] ?? now;
  const atHorizon = Math.max(writesAt(before), writesAt(next) - (next.index - index));
  return { ...moved, writes: { now: writes.now, atHorizon } };
}

function horizonByPolicy(
  retention: PartitionRetention,
  policy: RetentionPolicy,
  now: RetentionMark,
): Horizon {
  const { marks } = retention;
  const { keepMs, maxEntries } = policy;
  const count = counterOf(policy);
  const byAge =
    marks.findLast(({ age }) => keepMs !== null && now.age - age >= keepMs) ??
    countedHorizon(retention);
  if (maxEntries === null || count(now) - count(byAge) <= maxEntries) return byAge;
  // Replicas prepare snapshots at marks, so a mark is the cheaper horizon. After a burst of entries,
  // the next mark may be so recent that it would remove much more than the policy asks for.
  const removed = count(now) - maxEntries;
  const next = marks.find((mark) => count(mark) >= removed) ?? now;
  const excess = count(next) - removed;
  const isNear = excess <= (2 * maxEntries) / MARKS_PER_PERIOD;
  return isNear ? next : { index: (next.index - excess) as LogIndex, at: next.at };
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
  retention: PartitionRetention,
  policy: RetentionPolicy,
  now: RetentionMark,
): boolean {
  const { keepMs, maxEntries } = policy;
  const count = counterOf(policy);
  const last = retention.marks.at(-1);
  const since = last ?? countedHorizon(retention);
  if (retention.lastWrite <= since.index) return false;
  if (maxEntries !== null && count(now) - count(since) >= maxEntries / MARKS_PER_PERIOD)
    return true;
  return keepMs !== null && (last === undefined || now.age - last.age >= keepMs / MARKS_PER_PERIOD);
}
