import type { KindDeclaration } from '@metad/kinds';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import type { ImportCommand, ImportRecord } from './import-line.js';

type Data = ImportCommand['data'];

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
export class LineOrder {
  /**
   * For each record path (namespace, kind and key), the number of commands in flight that target
   * exactly that record.
   */
  private readonly exactly = new Map<string, number>();
  /**
   * For each record path (namespace, kind and key) or prefix of one, the number of commands in
   * flight that target that path or one of its descendants.
   */
  private readonly below = new Map<string, number>();

  admits(path: readonly string[]): boolean {
    if (this.below.has(keyOf(path, path.length))) return false;
    for (let depth = 1; depth < path.length; depth += 1) {
      if (this.exactly.has(keyOf(path, depth))) return false;
    }
    return true;
  }

  begin(path: readonly string[]): void {
    this.add(path, 1);
  }

  end(path: readonly string[]): void {
    this.add(path, -1);
  }

  private add(path: readonly string[], by: 1 | -1): void {
    bump(this.exactly, keyOf(path, path.length), by);
    for (let depth = 1; depth <= path.length; depth += 1) bump(this.below, keyOf(path, depth), by);
  }
}

/**
 * Returns the path of a command's record: its namespace, kind and key. The path of a child record
 * begins with that of its parent.
 */
export async function resolveCommandRecordPath(
  content: ImportCommand | ImportRecord,
  kinds: KindDeclarationResolver,
): Promise<readonly string[]> {
  const { namespace, data } = content;
  const kind = await ('command' in content
    ? kinds.ofCommand(content.command)
    : kinds.find(content.kind));
  const place = kind === null ? [] : await placeOf(kind, data, kinds);
  const end = place.findIndex((value) => typeof value !== 'string');
  return [namespace, ...((end < 0 ? place : place.slice(0, end)) as readonly string[])];
}

async function placeOf(
  { kind, key, parent }: KindDeclaration,
  data: Data,
  kinds: KindDeclarationResolver,
): Promise<readonly unknown[]> {
  const of = parent === undefined ? null : await kinds.find(parent.kind);
  if (parent === undefined || of === null) return [kind, ...key.map((name) => data[name])];
  const above = of.key.map((name, at) => [name, data[parent.by[at] ?? '']] as const);
  const own = key.filter((name) => !parent.by.includes(name)).map((name) => data[name]);
  return [...(await placeOf(of, Object.fromEntries(above), kinds)), ...own];
}

function keyOf(path: readonly string[], depth: number): string {
  return path.slice(0, depth).join('\0');
}

function bump(counts: Map<string, number>, key: string, by: 1 | -1): void {
  const now = (counts.get(key) ?? 0) + by;
  if (now === 0) counts.delete(key);
  else counts.set(key, now);
}
