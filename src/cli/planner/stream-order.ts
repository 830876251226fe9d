// Orders the writes of an import, which reads no stored record and holds only the lines in flight.
// It therefore knows the values that a line takes, but not what the line releases.
import type { KindDeclaration } from '@metad/kinds';
import type { KindDeclarationResolver } from '../metactl/session/kind-declaration-resolver.js';
import type { ImportCommand, ImportRecord } from '../metactl/import/import-line.js';
import { valueDemands } from './demands.js';

type Data = ImportCommand['data'];

export type Paths = readonly [record: readonly string[], ...values: (readonly string[])[]];

interface PathNode {
  /** The number of commands in flight on this path and its descendants. */
  commands: number;
  /** The descendants, by the next part of their path. Null if a command has exactly this path. */
  children: Map<string, PathNode> | null;
}

const emptyNode = (): PathNode => ({ commands: 0, children: null });

/**
 * Tracks the commands that an import has in flight, so that commands on related records run in file
 * order.
 *
 * Each record has a path made of its namespace, kind and key. A child record's path extends its
 * parent's path. A command must wait while a command on the same path, an ancestor or a descendant
 * is in flight. For example, `EvictTenant acme` waits for earlier commands on the resources of
 * tenant acme. A command whose target record cannot be determined waits for all commands in its
 * namespace.
 */
export class StreamOrder {
  /** The tree of the paths that have commands in flight. */
  private readonly root = emptyNode();

  admits(path: readonly string[]): boolean {
    let node: PathNode | undefined = this.root;
    for (const part of path) {
      node = node.children?.get(part);
      if (node === undefined) return true;
      if (node.children === null) return false;
    }
    return false;
  }

  /** Adds a command whose path `admits` has just accepted. */
  begin(path: readonly string[]): void {
    let node = this.root;
    for (const part of path) {
      const children = (node.children ??= new Map<string, PathNode>());
      node = children.get(part) ?? emptyNode();
      if (node.commands === 0) children.set(part, node);
      node.commands += 1;
    }
  }

  end(path: readonly string[]): void {
    let node = this.root;
    for (const part of path) {
      const child = node.children?.get(part);
      if (child === undefined || child.commands === 1) {
        node.children?.delete(part);
        return;
      }
      child.commands -= 1;
      node = child;
    }
  }
}

/**
 * Returns the path of a command's record: its namespace, kind and key. The path of a child record
 * begins with that of its parent. A path for each unique value that the command gives follows.
 */
export async function resolvePaths(
  content: ImportCommand | ImportRecord,
  kinds: KindDeclarationResolver,
): Promise<Paths> {
  const { namespace, data } = content;
  const kind = await ('command' in content
    ? kinds.ofCommand(content.command)
    : kinds.find(content.kind));
  if (kind === null) return [[namespace]];
  const place =
    kind.parent === undefined ? rootPlaceOf(kind, data) : await placeOf(kind, data, kinds);
  const path = [namespace];
  for (const part of place) {
    if (typeof part !== 'string') break;
    path.push(part);
  }
  const values = valueDemands({ kind, namespace, before: null, after: data });
  return [path, ...values.map(({ resource }) => [namespace, resource])];
}

function rootPlaceOf({ kind, key }: KindDeclaration, data: Data): readonly unknown[] {
  const place: unknown[] = [kind];
  for (const name of key) place.push(data[name]);
  return place;
}

async function placeOf(
  kind: KindDeclaration,
  data: Data,
  kinds: KindDeclarationResolver,
): Promise<readonly unknown[]> {
  const { key, parent } = kind;
  const of = parent === undefined ? null : await kinds.find(parent.kind);
  if (parent === undefined || of === null) return rootPlaceOf(kind, data);
  const above = of.key.map((name, at) => [name, data[parent.by[at] ?? '']] as const);
  const own = key.filter((name) => !parent.by.includes(name)).map((name) => data[name]);
  return [...(await placeOf(of, Object.fromEntries(above), kinds)), ...own];
}
