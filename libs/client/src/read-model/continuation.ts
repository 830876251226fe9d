/**
 * Finds the position at which the live tables of a `history` model can continue in the present logs.
 *
 * The position passes through each restore in turn, and then past the horizons. Wherever that skips
 * entries, or a restore has lost an entry that the tables have received, there is a gap. A model
 * continues by itself only without a gap. In either case, it never receives an entry twice.
 *
 * Each partition continues at the model's position, or at the end of the backup if that is earlier, with
 * two exceptions. It continues after the restore's own entries if the restore has lost received events,
 * has abandoned the model's incarnation, or has ended a layout that the model had not read in full. It
 * continues at the end of the log if the cluster knows nothing of the model's cluster.
 */
import {
  formatMultiPartitionPosition,
  parseLogPosition,
  type ErasedNamespace,
  type LineageReply,
  type ReadModelGap,
  type RestoreDescription,
  type SkippedEntries,
} from '@metad/contract';
import type { FeedRow, Received } from './model-state.js';
import { receivedBy } from './received.js';

export interface Continuation {
  readonly position: string;
  readonly received: Received;
  readonly gap: ReadModelGap | null;
  /** True if the whole namespace was erased within the gap. */
  readonly isErasedInGap: boolean;
  /** The entries of the present logs that lie within the gap. */
  readonly skipped: readonly SkippedEntries[];
  /** True if the logs of a former layout have an erasure, of any target, within the gap. */
  readonly skipsFormerErasure: boolean;
  /** For a model with `over`, the namespaces that were erased within the gap. Only `resume` asks for them. */
  readonly missedErasures?: readonly string[];
  /** True if a change of the layout has omitted erased events that the tables may reflect. */
  readonly hasOmittedEvents: boolean;
}

/** The place of the tables in one partition's log. */
interface Cursor {
  /** The tables continue after this index. */
  readonly next: number;
  /** The entries after this index, up to `next`, are skipped. */
  readonly followed: number;
  /** The last entry that the tables contain. */
  readonly received: number;
  /** A time up to which the tables are known to have followed the log. */
  readonly time: string | null;
}

/** The result of the restores so far. */
interface Translation extends Pick<
  Continuation,
  'gap' | 'isErasedInGap' | 'skipsFormerErasure' | 'hasOmittedEvents'
> {
  readonly cursors: ReadonlyMap<number, Cursor>;
}

/** Stands for a partition of which the tables know nothing. */
const UNKNOWN: Cursor = { next: 0, followed: 0, received: 0, time: null };

/** `lineage` must begin at the incarnation of `position`, which is that of `live`. */
export function planContinuation(
  live: FeedRow,
  position: string,
  lineage: LineageReply,
): Continuation {
  const { indexes, times, hasErasures } = receivedBy(live);
  const restores = lineage.restores ?? [unrelatedRestoreOf(lineage)];
  // Nobody knows where an abandoned log has left the restored one. Its indexes and times therefore do not
  // show which of the restored events and erasures the tables contain.
  const isAbandoned = restores[0]?.lastIndexes === null;
  const cursors = new Map<number, Cursor>();
  for (const [partition, next] of parseLogPosition(position).indexes) {
    const time = times[partition] ?? live.horizon;
    const cursor = { next, followed: next, received: indexes[partition] ?? next, time };
    cursors.set(partition, isAbandoned ? UNKNOWN : cursor);
  }
  let result: Translation = {
    cursors,
    gap: null,
    isErasedInGap: false,
    skipsFormerErasure: false,
    hasOmittedEvents: false,
  };
  for (const restore of restores) {
    result =
      restore.layoutChange === undefined
        ? passRestore(result, restore)
        : passLayoutChange(result, restore, restore.layoutChange, hasErasures);
  }
  return conclude(result, lineage, hasErasures);
}

/** Returns those of `erased` whose erasure lies within the gap of a model with `over`. */
export function findMissedErasures(
  live: FeedRow,
  position: string,
  lineage: LineageReply,
  erased: readonly ErasedNamespace[],
): string[] {
  const restores = lineage.restores ?? [unrelatedRestoreOf(lineage)];
  const lineageOf = ({ indexes, formerIndexes }: ErasedNamespace): LineageReply => ({
    ...lineage,
    restores: restores.map(({ layoutChange, ...restore }, at) => ({
      ...restore,
      ...(layoutChange && {
        layoutChange: { ...layoutChange, namespaceErasureIndexes: formerIndexes[at] ?? [] },
      }),
    })),
    partitions: lineage.partitions.map((extent) => ({
      ...extent,
      namespaceErasureIndex: indexes[extent.partition] ?? 0,
    })),
  });
  return erased
    .filter((one) => planContinuation(live, position, lineageOf(one)).isErasedInGap)
    .map(({ namespace }) => namespace);
}

/**
 * Returns true if the gap has an erasure that `resume` cannot deliver. A partition remembers only a hash of
 * each target, so that erasure may also concern a namespace or a kind that the model does not read.
 */
export function hasUndeliverableErasure(
  { skipped, skipsFormerErasure }: Continuation,
  skippedErasures: number,
  erased: readonly ErasedNamespace[],
): boolean {
  const ofKnownNamespaces = erased.flatMap(({ indexes }) =>
    skipped.filter(({ partition, after, through }) => {
      const index = indexes[partition] ?? 0;
      return after < index && index <= through;
    }),
  );
  return skipsFormerErasure || skippedErasures > ofKnownNamespaces.length;
}

/** The tables may contain any entry of a cluster that does not descend from theirs, so they continue at its end. */
function unrelatedRestoreOf({ partitions, time }: LineageReply): RestoreDescription {
  const startIndexes: number[] = [];
  for (const { partition, endIndex } of partitions) startIndexes[partition] = endIndex;
  return { time, lastIndexes: null, startIndexes };
}

function passRestore(before: Translation, restore: RestoreDescription): Translation {
  const { time, lastIndexes, startIndexes } = restore;
  const cursors = new Map<number, Cursor>();
  let { gap } = before;
  if (lastIndexes === null) {
    // The abandoned incarnation may have had another layout.
    for (const [partition, next = 0] of [...startIndexes.entries()].slice(1))
      cursors.set(partition, { next, followed: 0, received: next, time });
    return { ...before, cursors, gap: widenGap(gap, null, time, true) };
  }
  for (const [partition, cursor] of before.cursors) {
    const [last = 0, start = 0] = [lastIndexes[partition], startIndexes[partition]];
    const followed = Math.min(cursor.followed, last);
    if (cursor.received <= last) {
      cursors.set(partition, { ...cursor, next: Math.min(cursor.next, last), followed });
    } else {
      // The restore's own entries can commit a transaction whose events the tables already contain.
      gap = widenGap(gap, cursor.time, time, true);
      cursors.set(partition, { next: start, followed, received: start, time });
    }
  }
  return { ...before, cursors, gap };
}

function passLayoutChange(
  before: Translation,
  { time, lastIndexes, startIndexes }: RestoreDescription,
  layout: NonNullable<RestoreDescription['layoutChange']>,
  hasErasures: boolean,
): Translation {
  const { transcript } = layout;
  let { gap, isErasedInGap, skipsFormerErasure, hasOmittedEvents } = before;
  let isComplete = true;
  for (const [partition, cursor] of before.cursors) {
    const isLost = cursor.received > (lastIndexes?.[partition] ?? -1);
    if (isLost || cursor.next < (transcript?.changeIndexes[partition] ?? Infinity)) {
      gap = widenGap(gap, cursor.time, time, isLost);
      isComplete = false;
    }
  }
  // An abandoned incarnation may have had other partitions than the layout that has ended.
  const partitions = lastIndexes === null ? layout.erasureIndexes.keys() : before.cursors.keys();
  for (const partition of partitions) {
    const { followed } = before.cursors.get(partition) ?? UNKNOWN;
    hasOmittedEvents ||= (layout.erasureIndexes[partition] ?? 0) > (hasErasures ? 0 : followed);
    skipsFormerErasure ||= (layout.erasureIndexes[partition] ?? 0) > followed;
    isErasedInGap ||= (layout.namespaceErasureIndexes[partition] ?? 0) > followed;
  }
  const starts = isComplete && transcript ? transcript.historyIndexes : startIndexes;
  const cursors = new Map<number, Cursor>();
  for (const [partition, next] of [...starts.entries()].slice(1))
    cursors.set(partition, { next, followed: next, received: next, time });
  return { cursors, gap, isErasedInGap, skipsFormerErasure, hasOmittedEvents };
}

/** Moves the cursors of the namespace's partitions past the horizons. */
function conclude(
  { cursors, ...result }: Translation,
  { incarnation, partitions }: LineageReply,
  hasErasures: boolean,
): Continuation {
  let { gap, isErasedInGap } = result;
  const skipped: SkippedEntries[] = [];
  const nextIndexes = new Map<number, number>();
  const indexes: Record<string, number> = {};
  const times: Record<string, string> = {};
  for (const { partition, horizonIndex, horizonTime, namespaceErasureIndex } of partitions) {
    const cursor = cursors.get(partition) ?? UNKNOWN;
    const isTrimmed = cursor.next < horizonIndex;
    if (isTrimmed) gap = widenGap(gap, cursor.time, horizonTime, false);
    const next = Math.max(cursor.next, horizonIndex);
    isErasedInGap ||= cursor.followed < namespaceErasureIndex && namespaceErasureIndex <= next;
    if (cursor.followed < next) skipped.push({ partition, after: cursor.followed, through: next });
    nextIndexes.set(partition, next);
    indexes[partition] = cursor.received;
    if (cursor.time !== null) times[partition] = cursor.time;
  }
  const position = formatMultiPartitionPosition(incarnation, nextIndexes);
  const received = { checkpoint: position, indexes, times, hasErasures };
  return { ...result, position, received, gap, isErasedInGap, skipped };
}

/** Returns a gap that covers `gap` and a further period. A null `from` is unknown. */
function widenGap(
  gap: ReadModelGap | null,
  from: string | null,
  to: string,
  isLost: boolean,
): ReadModelGap {
  const starts = [from, gap === null ? from : gap.since];
  const since = starts.includes(null) ? null : (starts.sort()[0] ?? null);
  // The clocks of two leaders, or of a leader and the restore, may disagree.
  const until = [to, gap?.until ?? to, from ?? to].sort().at(-1) ?? to;
  const hasLostEvents = isLost || gap?.hasLostEvents === true;
  const message = [
    `The tables may lack the events ${since === null ? 'up' : `from ${since}`} to ${until}.`,
    ...(hasLostEvents
      ? ['Commands that the restore has lost stay counted, and count twice if they run again.']
      : []),
    'Repeat the erasures of that period with metactl erase, because they cannot be delivered.',
  ].join(' ');
  return { since, until, hasLostEvents, message };
}

/** Returns the row of live tables that continue as planned. Their feeds notice the new generation. */
export function continueRow(live: FeedRow, plan: Continuation, generation: string): FeedRow {
  const { position: checkpoint, received, gap } = plan;
  const missedErasures = [
    ...new Set([...(live.missedErasures ?? []), ...(plan.missedErasures ?? [])]),
  ];
  return {
    ...live,
    generation,
    checkpoint,
    received,
    limit: null,
    failure: null,
    lost: null,
    ...(gap && { gap: widenGap(live.gap ?? null, gap.since, gap.until, gap.hasLostEvents) }),
    ...(missedErasures.length > 0 && { missedErasures }),
    ...(plan.hasOmittedEvents && { hasOmittedEvents: true }),
  };
}
