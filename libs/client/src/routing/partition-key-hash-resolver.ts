import { isObject } from '@metad/foundation';
import { partitionKeyOf, queryNames, type KindDeclaration } from '@metad/kinds';
import { getPrefixPartitionKey, type RoutingKeyHash } from '@metad/contract';

type Fields = Readonly<Record<string, unknown>>;
type Kinds = ReadonlyMap<string, KindDeclaration>;

/**
 * Computes the hash of a request's partition key, so that the client can send the request directly
 * to the partition leader. The record kind's declaration says which fields form the key. No hash
 * can be computed if the request name is unknown or a key field is missing. The client sends such a
 * request to an arbitrary node, which validates and forwards it.
 */
export class PartitionKeyHashResolver {
  private readonly byCommand = new Map<string, KindDeclaration>();
  /**
   * Maps the name of each single-record query to its record kind. Only these queries can be routed
   * to one partition.
   */
  private readonly byQuery = new Map<string, KindDeclaration>();

  constructor(kinds: readonly KindDeclaration[]) {
    for (const kind of kinds) this.add(kind);
  }

  add(kind: KindDeclaration): void {
    for (const name of Object.keys(kind.commands)) this.byCommand.set(name, kind);
    for (const name of [queryNames(kind).get, ...(kind.lookUps ?? [])])
      this.byQuery.set(name, kind);
  }

  /**
   * Returns the hash of a command's partition key, or null if it cannot be computed. A batch uses
   * the key of its first command that is not a check step. The leader rejects the batch if any
   * other command belongs to a different partition.
   */
  ofCommand(namespace: string, command: string, data: Fields): RoutingKeyHash | null {
    if (command !== 'Batch') return pointOf(this.byCommand, command, namespace, data);
    const commands: unknown = data['commands'];
    const first: unknown = Array.isArray(commands)
      ? commands.find((step) => !isObject(step) || step['command'] !== 'check')
      : null;
    if (!isObject(first)) return null;
    const { command: name, data: inner } = first;
    if (typeof name !== 'string' || typeof inner !== 'object') return null;
    return pointOf(this.byCommand, name, namespace, (inner ?? {}) as Fields);
  }

  ofQuery(namespace: string, query: string, params: Fields): RoutingKeyHash | null {
    return pointOf(this.byQuery, query, namespace, params);
  }
}

function pointOf(
  kinds: Kinds,
  name: string,
  namespace: string,
  fields: Fields,
): RoutingKeyHash | null {
  const kind = kinds.get(name);
  const key = kind === undefined ? null : partitionKeyOf(kind, namespace, fields);
  return key === null ? null : getPrefixPartitionKey(key);
}
