// Gives each line of an import its paths in the `StreamOrder`.
import { findDeclaredCommand, type KindDeclaration } from '@metad/kinds';
import type { ImportCommand, ImportRecord } from '../import/import-line.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { valueDemands } from './demands.js';

export type LineContent = ImportCommand | ImportRecord;
export type Paths = readonly [record: readonly string[], ...values: (readonly string[])[]];

/** Describes the paths of a kind's records. The path of a child begins with that of its parent. */
interface PathLayout {
  readonly kind: KindDeclaration;
  /** The name of the highest ancestor kind. */
  readonly root: string;
  /** The key fields, beginning with those that identify the highest ancestor. */
  readonly fields: readonly string[];
}

/** Caches the layouts, so that most lines get their paths without an `await`. */
export class PathLayouts {
  private readonly byCommand = new Map<string, PathLayout>();
  private readonly byKind = new Map<string, PathLayout>();

  constructor(private readonly kinds: KindDeclarationResolver) {}

  cached(content: LineContent): PathLayout | undefined {
    return 'command' in content
      ? this.byCommand.get(content.command)
      : this.byKind.get(content.kind);
  }

  /** Returns null if the kind of the line is unknown. */
  async load(content: LineContent): Promise<PathLayout | null> {
    const isCommand = 'command' in content;
    const kind = await (isCommand
      ? this.kinds.ofCommand(content.command)
      : this.kinds.find(content.kind));
    if (kind === null) return null;
    const layout = await this.layoutOf(kind);
    if (isCommand) this.byCommand.set(content.command, layout);
    else this.byKind.set(content.kind, layout);
    return layout;
  }

  private async layoutOf(kind: KindDeclaration): Promise<PathLayout> {
    const parent = kind.parent && (await this.kinds.find(kind.parent.kind));
    if (!parent) return { kind, root: kind.kind, fields: kind.key };
    const by: readonly string[] = kind.parent?.by ?? [];
    const { root, fields } = await this.layoutOf(parent);
    const inherited = fields.map((name) => by[parent.key.indexOf(name)] ?? '');
    return { kind, root, fields: [...inherited, ...kind.key.filter((name) => !by.includes(name))] };
  }
}

/** Returns the path of a line's record, followed by a path for each unique value that it gives. */
export function pathsOf(content: LineContent, layout: PathLayout | null): Paths {
  const { namespace, data } = content;
  if (layout === null) return [[namespace]];
  const { kind, root, fields } = layout;
  const path = [namespace, root];
  for (const name of fields) {
    const part = data[name];
    if (typeof part !== 'string') break;
    path.push(part);
  }
  if ((kind.unique ?? kind.uniqueWhere ?? kind.uniqueInNamespace) === undefined) return [path];
  // The line of a declared command does not show which unique values it takes, so it runs alone.
  if ('command' in content && findDeclaredCommand(kind, content.command)) return [[namespace]];
  const values = valueDemands({ kind, namespace, before: null, after: data });
  return [path, ...values.map(({ resource }) => [namespace, resource])];
}
