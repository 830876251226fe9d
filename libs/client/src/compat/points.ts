import type { RoutingKeyHash } from '@metad/contract';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import { PartitionKeyHashResolver } from '../routing/partition-key-hash-resolver.js';

type Fields = Readonly<Record<string, unknown>>;

const builtInKinds = new PartitionKeyHashResolver(BUILT_IN_DECLARATIONS);

/**
 * Returns the hash that selects the partition for a command of a built-in kind, or null if the
 * command names no record. A client must have been created first, which loads the hash function.
 *
 * @deprecated `MetadClient` routes commands itself.
 */
export const commandPoint = (
  namespace: string,
  command: string,
  data: Fields,
): RoutingKeyHash | null => builtInKinds.ofCommand(namespace, command, data);

/**
 * Returns the hash that selects the partition for a lookup of a built-in kind, or null for any other
 * query. A client must have been created first, which loads the hash function.
 *
 * @deprecated `MetadClient` routes queries itself.
 */
export const queryPoint = (
  namespace: string,
  query: string,
  params: Fields,
): RoutingKeyHash | null => builtInKinds.ofQuery(namespace, query, params);
