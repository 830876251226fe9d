import { asLogIndex, asPartitionId, type LogIndex, type PartitionId } from '@metad/foundation';
import { MetadError } from './errors.js';
import { invalidFieldError } from './field-errors.js';

/**
 * A point in the cluster's logs: one log index for each of several partitions. The indexes are
 * valid only for the given incarnation, an id that changes when the cluster is restored from a
 * backup. Clients treat the string form of a position as opaque.
 */
export interface ClusterLogPosition {
  readonly incarnation: string;
  readonly indexes: ReadonlyMap<PartitionId, LogIndex>;
}

const form = 'm1.<incarnation>.<partition>.<index>,<partition>.<index>,…';
const WHOLE = /^m1\.([A-Za-z0-9]{1,32})\.(.*)$/s;
const PART = /^(0|[1-9]\d{0,9})\.(0|[1-9]\d{0,15})$/;
const partitionsMax = 16_384;

/**
 * The largest partition number accepted in a log position. Larger numbers would not fit in a
 * PostgreSQL `integer` column.
 */
const partitionMax = 2 ** 31 - 1;

/** Formats the log position of a single write. */
export function formatLogPosition(incarnation: string, partition: number, index: number): string {
  return `m1.${incarnation}.${partition}.${index}`;
}

/** Formats a position that spans several partitions. Returns an empty string if there are none. */
export function formatMultiPartitionPosition(
  incarnation: string,
  indexes: Iterable<readonly [partition: number, index: number]>,
): string {
  const parts = Array.from(indexes, ([partition, index]) => `${partition}.${index}`);
  return parts.length === 0 ? '' : `m1.${incarnation}.${parts.join(',')}`;
}

/**
 * Parses a position, which must name at least one partition. Throws INVALID_ARGUMENT for `field` if
 * the position is malformed.
 *
 * A part may repeat the prefix `m1.<incarnation>.`, as in the positions that programs have stored
 * from a cluster in the flat form. Such a part may also repeat a partition, and the higher index then counts.
 */
export function parseLogPosition(text: string, field = 'position'): ClusterLogPosition {
  const [, incarnation = '', list = ''] = WHOLE.exec(text) ?? [];
  const parts = list.split(',', partitionsMax + 1);
  if (parts.length > partitionsMax) {
    throw invalidFieldError(field, `names more than ${partitionsMax} partitions`);
  }
  const indexes = new Map<PartitionId, LogIndex>();
  const prefix = `m1.${incarnation}.`;
  for (const part of parts) {
    const isComplete = indexes.size > 0 && part.startsWith(prefix);
    const match = PART.exec(isComplete ? part.slice(prefix.length) : part);
    if (!match) throw invalidFieldError(field, `is not of the form ${form}`);
    const [partition, index] = [Number(match[1]), Number(match[2])];
    if (partition > partitionMax)
      throw invalidFieldError(field, `contains partition number ${partition}, which is too large`);
    if (!Number.isSafeInteger(index))
      throw invalidFieldError(field, `contains log index ${match[2] ?? ''}, which is too large`);
    const earlier = indexes.get(asPartitionId(partition));
    if (earlier !== undefined && !isComplete) {
      throw invalidFieldError(field, `names partition ${partition} twice`);
    }
    indexes.set(asPartitionId(partition), asLogIndex(Math.max(index, earlier ?? 0)));
  }
  return { incarnation, indexes };
}

/**
 * The data needed to validate a client's log position: the cluster's partitions and its incarnation
 * id, which changes when the cluster is restored.
 */
export interface ClusterIncarnation {
  readonly incarnation: string;
  readonly partitions: readonly PartitionId[];
}

/**
 * Validates a client's log position and returns its index for each partition. Throws
 * INCARNATION_CHANGED if the position has another incarnation id than the cluster, for example
 * after a restore. Throws INVALID_ARGUMENT if the position names an unknown partition.
 */
export function validateLogPosition(
  { incarnation, partitions }: ClusterIncarnation,
  position: ClusterLogPosition,
  field: string,
): ClusterLogPosition['indexes'] {
  const { indexes } = position;
  if (position.incarnation !== incarnation) {
    const message =
      'the position is from another incarnation of the cluster, for example from before a restore; retry without it';
    const [partition = 0] = indexes.keys();
    throw incarnationChangedError(message, incarnation, partition);
  }
  for (const partition of indexes.keys()) {
    if (partitions.includes(partition)) continue;
    throw invalidFieldError(field, `refers to partition ${partition}, which does not exist`);
  }
  return indexes;
}

/**
 * Throws INVALID_ARGUMENT unless a reader of `partitions` can start from a position. The position of a
 * single write names one partition, and the others then start at their ends. A position of several may be
 * that of a transaction or of an earlier reader, so no start is right for a partition that it omits.
 */
export function validateStartPosition(
  { indexes }: { readonly indexes: ReadonlyMap<PartitionId, number> },
  partitions: readonly PartitionId[],
  field: string,
): void {
  const omitted = partitions.find((partition) => !indexes.has(partition));
  if (indexes.size === 1 || omitted === undefined) return;
  throw invalidFieldError(
    field,
    `names several partitions, but does not say where to start in partition ${omitted}, as the position of a transaction may not; use a position that a watch or Catchup has reported, or start from now or a snapshot`,
  );
}

/** Builds the error that names the current incarnation, and its start in one partition. */
export function incarnationChangedError(
  message: string,
  incarnation: string,
  partition: number,
): MetadError {
  const available = formatLogPosition(incarnation, partition, 0);
  return new MetadError('INCARNATION_CHANGED', message, { incarnation, available });
}
