import { partitionKeyOf, queryNames, type KindDeclaration } from '@metad/kinds';
import { getPrefixPartitionKey, type HashPoint } from '@metad/contract';

type Fields = Readonly<Record<string, unknown>>;
type Kinds = ReadonlyMap<string, KindDeclaration>;

/**
 * Computes the hash point in the partition map that a request addresses, from the declaration of
 * its kind. A request with an unknown name or a missing key field has no point. It is sent to any
 * node, which validates and forwards it.
 */
export class HashPointResolver {
  private readonly byCommand: Kinds;
  /** The kind of each lookup by key. Only these queries can be answered by a single partition. */
  private readonly byQuery: Kinds;

  constructor(kinds: readonly KindDeclaration[]) {
    const byName = (names: (kind: KindDeclaration) => readonly string[]): Kinds =>
      new Map(kinds.flatMap((kind) => names(kind).map((name) => [name, kind] as const)));
    this.byCommand = byName(({ commands }) => Object.keys(commands));
    this.byQuery = byName((kind) => [queryNames(kind).get, ...(kind.lookUps ?? [])]);
  }

  /**
   * Returns the hash point of a command. A batch is routed by its first command; the leader rejects
   * the batch if the others belong to another partition.
   */
  ofCommand(namespace: string, command: string, data: Fields): HashPoint | null {
    if (command !== 'Batch') return pointOf(this.byCommand, command, namespace, data);
    const commands: unknown = data['commands'];
    const first: unknown = Array.isArray(commands) ? commands[0] : null;
    if (typeof first !== 'object' || first === null) return null;
    const { command: name, data: inner } = first as { command?: unknown; data?: unknown };
    if (typeof name !== 'string' || typeof inner !== 'object') return null;
    return pointOf(this.byCommand, name, namespace, (inner ?? {}) as Fields);
  }

  ofQuery(namespace: string, query: string, params: Fields): HashPoint | null {
    return pointOf(this.byQuery, query, namespace, params);
  }
}

function pointOf(kinds: Kinds, name: string, namespace: string, fields: Fields): HashPoint | null {
  const kind = kinds.get(name);
  const key = kind === undefined ? null : partitionKeyOf(kind, namespace, fields);
  return key === null ? null : getPrefixPartitionKey(key);
}
