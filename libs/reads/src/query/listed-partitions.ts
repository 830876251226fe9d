import { ALL_NAMESPACES, type PartitionMap } from '@metad/contract';
import type { ValidatedQueryRequest } from '@metad/contract/requests';
import type { PartitionId } from '@metad/foundation';
import type { ListQuery, SingleRowSqlQuery } from '@metad/kinds/queries';

/** The partitions that can hold the records of a list, and the partition keys that select them. */
export interface ListedPartitions {
  readonly partitions: readonly PartitionId[];
  readonly partitionKeys: readonly string[] | null;
}

export function partitionsOfList(
  query: ListQuery | SingleRowSqlQuery,
  { namespace, params }: ValidatedQueryRequest,
  map: Pick<PartitionMap, 'partitionsOf'>,
  all: readonly PartitionId[],
): ListedPartitions {
  const spanned = namespace === ALL_NAMESPACES ? null : namespace;
  const key = query.partitionKey?.(spanned, params as never) ?? null;
  const partitionKeys = key === null ? null : [key];
  return { partitions: map.partitionsOf(partitionKeys, spanned) ?? all, partitionKeys };
}
