import { isObject } from '@metad/foundation';
import { keyFieldsOf, partitionKeyOf, queryNames, type KindDeclaration } from '@metad/kinds';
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
  private readonly byName = new Map<string, KindDeclaration>();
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
    this.byName.set(kind.kind, kind);
    for (const name of Object.keys(kind.commands)) this.byCommand.set(name, kind);
    for (const name of [queryNames(kind).get, ...(kind.lookUps ?? [])])
      this.byQuery.set(name, kind);
  }

  kindNamed(name: string): KindDeclaration | undefined {
    return this.byName.get(name);
  }

  kindOfCommand(command: string): KindDeclaration | undefined {
    return this.byCommand.get(command);
  }

  /**
   * Returns the hash of a command's partition key, or null if it cannot be computed. A batch uses
   * the key of its first command that is not a check step. The leader rejects the batch if any
   * other command belongs to a different partition.
   */
  ofCommand(namespace: string, command: string, data: Fields): RoutingKeyHash | null {
    if (command === 'Transaction' && !this.byCommand.has(command)) {
      return this.ofTransaction(namespace, data['commands']);
    }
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

  /** Returns the lowest hash among the steps, whose partition coordinates the transaction. */
  private ofTransaction(namespace: string, steps: unknown): RoutingKeyHash | null {
    let lowest: RoutingKeyHash | null = null;
    for (const step of Array.isArray(steps) ? steps : []) {
      const point = isObject(step) ? this.ofStep(namespace, step) : null;
      if (point === null) return null;
      if (lowest === null || point < lowest) lowest = point;
    }
    return lowest;
  }

  private ofStep(namespace: string, { command, data }: Fields): RoutingKeyHash | null {
    if (typeof command !== 'string' || !isObject(data)) return null;
    if (command !== 'check' && command !== 'get')
      return pointOf(this.byCommand, command, namespace, data);
    const kind = this.byName.get(data['kind'] as string);
    if (kind === undefined || typeof data['id'] !== 'string') return null;
    return pointOf(this.byName, kind.kind, namespace, keyFieldsOf(kind, data['id']) ?? {});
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
