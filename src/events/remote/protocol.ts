/**
 * The protocol with which a node reads the entries and records of a partition from another node.
 *
 * `entries.open` carries a request. The answer is a sequence of JSON values, one per line, which is
 * cut into pages that fit the broker's `max_payload`. A value may span several pages. If the first
 * page is not the last, it names a stream, and the caller fetches the other pages with
 * `entries.next` or gives up with `entries.close`. A page is sent after `pageWaitMs` at the latest,
 * even if it is empty, so that the caller can tell a long replay from a failed node.
 */
import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import { watchedKindsMax } from '@metad/kinds/queries';
import { z } from 'zod';
import { PARTITIONS_MAX } from '@metad/settings/configuration.js';
import { selectorsMax, LOG_READER_TYPES, type RetentionHorizon } from '@metad/reads';
import type { Freshness } from '../replica-ports.js';

/** How long a replica keeps a poll open while no selected change is applied. */
export const pollWaitMs = 2_000;
export const pageWaitMs = pollWaitMs + 500;
/** How long a node waits for a page before it tries another replica. */
export const pageTimeoutMs = 2 * pageWaitMs;
/** A followed partition is stale once no replica has reported on it for this long. */
export const reportSilenceMsMax = 2 * pollWaitMs;
/** A replica frees a stream, and the position and replay of a reader, after this long unused. */
export const idleMsMax = 60_000;

const partition = z.int().min(1).max(PARTITIONS_MAX).transform(asPartitionId);
const index = z.int().min(0).transform(asLogIndex);
const name = z.string().max(256);
const selector = z.strictObject({ namespace: name.nullable(), kind: name.nullable() });
const selection = z.array(selector).max(selectorsMax).readonly().nullable();
const scope = selector.extend({
  kind: z.union([name, z.array(name).max(watchedKindsMax).readonly()]).nullable(),
});

const readerSchema = z.strictObject({
  /** Identifies the reader among those of the calling node. */
  id: name,
  readerType: z.enum(LOG_READER_TYPES),
  mayReadBeforeHorizon: z.boolean(),
});

const requestSchema = z.discriminatedUnion('type', [
  // The answer has one `EntryBatch` without entries for each partition that the node serves.
  z.strictObject({
    type: z.literal('heads'),
    partitions: z.array(partition).max(PARTITIONS_MAX),
  }),
  // The answer has one `EntryBatch` for each partition that the node serves.
  z.strictObject({
    type: z.literal('poll'),
    groups: z
      .array(
        z.strictObject({
          selection,
          positions: z.array(z.tuple([partition, index.nullable()])).max(PARTITIONS_MAX),
        }),
      )
      .max(PARTITIONS_MAX),
  }),
  // The answer is one `EntryBatch`.
  z.strictObject({
    type: z.literal('read'),
    partition,
    after: index,
    entriesMax: z.int().min(1),
    selection,
    reader: readerSchema.nullable(),
  }),
  // The answer is a log index.
  z.strictObject({ type: z.literal('lowestCursor'), partition }),
  // The answer to each request below is an `ImageHeader` followed by the records, or null.
  z.strictObject({ type: z.literal('recordsAt'), partition, index }),
  z.strictObject({ type: z.literal('atSnapshot'), partition }),
  z.strictObject({ type: z.literal('atOldestSnapshot'), partition, scope: scope.optional() }),
  z.strictObject({ type: z.literal('currentRecords'), partition, ...scope.shape }),
]);

export const openStreamSchema = z.strictObject({ caller: name, request: requestSchema });
export const nextPageSchema = z.strictObject({ stream: name, page: z.int().min(1) });
export const closeStreamSchema = z.strictObject({ stream: name });

export type EntryRequest = z.infer<typeof requestSchema>;
export type RequestOf<Type extends EntryRequest['type']> = Extract<EntryRequest, { type: Type }>;
export type ImageRequest = RequestOf<
  'recordsAt' | 'atSnapshot' | 'atOldestSnapshot' | 'currentRecords'
>;

export interface StreamPage {
  readonly text: string;
  /** The stream from which the next page is fetched. The last page has none. */
  readonly stream?: string;
}

export interface FirstStreamPage extends StreamPage {
  /** The number of further pages that the caller may request at once. */
  readonly pagesInFlightMax: number;
}

/** The state of a replica, with the entries that a read or a poll has found. */
export interface EntryBatch {
  readonly partition: PartitionId;
  readonly head: LogIndex;
  readonly horizon: RetentionHorizon;
  /** The lowest position that the replica can serve without a replay. */
  readonly buffered: LogIndex;
  /** The generation of the kind declarations that the replica's node knows. */
  readonly kinds: number;
  /** False if the replica knows no leader, in which case another replica may be further ahead. */
  readonly hasLeader: boolean;
  readonly freshness: Freshness;
  /** The log index that precedes the first of the `entries`. */
  readonly after: LogIndex;
  readonly entries: readonly AppliedEntry[];
}

export interface ImageHeader {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: LogTime;
  readonly horizon: RetentionHorizon;
  /** The generation of the kind declarations that the replica's node knows. */
  readonly kinds: number;
}

/** The reply of a replica that no longer has the requested log entries. */
export interface CompactedAnswer {
  readonly compacted: {
    readonly partition: PartitionId;
    readonly after: LogIndex;
    readonly horizon?: RetentionHorizon | undefined;
  };
}
