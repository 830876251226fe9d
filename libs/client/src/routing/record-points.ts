import { partitionKeyOf, queryNames, type KindDeclaration } from '@metad/kinds';
import { getPrefixPartitionKey, type Point } from '@metad/contract';

type Fields = Readonly<Record<string, unknown>>;
type Kinds = ReadonlyMap<string, KindDeclaration>;

/**
 * Which point of the partition map a request is about, by the declaration of its kind. A name that
 * is not declared here, or a field that is missing, has no point: any node takes the request, and
 * says what is wrong with it or where it belongs.
 */
export class RecordPoints {
  private readonly byCommand: Kinds;
  /** Look-ups by key: what a single partition can answer from its state. */
  private readonly byQuery: Kinds;

  constructor(kinds: readonly KindDeclaration[]) {
    const byName = (names: (kind: KindDeclaration) => readonly string[]): Kinds =>
      new Map(kinds.flatMap((kind) => names(kind).map((name) => [name, kind] as const)));
    this.byCommand = byName(({ commands }) => Object.keys(commands));
    this.byQuery = byName((kind) => [queryNames(kind).get, ...(kind.lookUps ?? [])]);
  }

  /** A batch goes where its first command belongs; the leader refuses it if the others do not. */
  ofCommand(namespace: string, command: string, data: Fields): Point | null {
    if (command !== 'Batch') return pointOf(this.byCommand, command, namespace, data);
    const commands: unknown = data['commands'];
    const first: unknown = Array.isArray(commands) ? commands[0] : null;
    if (typeof first !== 'object' || first === null) return null;
    const { command: name, data: inner } = first as { command?: unknown; data?: unknown };
    if (typeof name !== 'string' || typeof inner !== 'object') return null;
    return pointOf(this.byCommand, name, namespace, (inner ?? {}) as Fields);
  }

  ofQuery(namespace: string, query: string, params: Fields): Point | null {
    return pointOf(this.byQuery, query, namespace, params);
  }
}

function pointOf(kinds: Kinds, name: string, namespace: string, fields: Fields): Point | null {
  const kind = kinds.get(name);
  const key = kind === undefined ? null : partitionKeyOf(kind, namespace, fields);
  return key === null ? null : getPrefixPartitionKey(key);
}
