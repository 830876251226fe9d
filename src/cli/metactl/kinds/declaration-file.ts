import { isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import type { Document, Node, Pair } from 'yaml';

/** A kind declaration parsed from a file, with the source locations of its fields. */
export interface KindDeclarationWithLocations {
  readonly written: unknown;
  /**
   * Returns the line and column, such as `7:13`, of the field at a path such as `fields.size.min`.
   */
  placeOf(path: string): string;
}

/** A YAML syntax error and its location. */
interface YamlSyntaxError {
  readonly place: string;
  readonly reason: string;
}

/**
 * Parses kind declarations from YAML or JSON text. Multiple declarations are separated by `---`.
 */
export function parseKindDeclarations(text: string): {
  readonly found: readonly KindDeclarationWithLocations[];
  readonly faults: readonly YamlSyntaxError[];
} {
  const lines = new LineCounter();
  const place = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${line}:${col}`;
  };
  const parsed = parseAllDocuments(text, { lineCounter: lines, prettyErrors: false });
  const documents = (Array.isArray(parsed) ? parsed : []).filter(
    ({ contents, errors }) => errors.length > 0 || !isEmpty(contents),
  );
  const faults = documents.flatMap(({ errors }) =>
    errors.map(({ message, pos }) => ({ place: place(pos[0]), reason: message })),
  );
  if (faults.length > 0) return { found: [], faults };
  const found = documents.map((document) => ({
    written: document.toJS() as unknown,
    placeOf: (path: string) => place(offsetOf(document, path)),
  }));
  return { found, faults };
}

const isEmpty = (node: Node | null): boolean =>
  node === null || (isScalar(node) && node.value === null);

/**
 * Returns the text offset of a field name or list item. If the path does not exist, returns that of
 * its closest ancestor.
 */
function offsetOf(document: Document, path: string): number {
  let node: unknown = document.contents;
  let offset = startOf(node) ?? 0;
  for (let rest = path; rest !== '';) {
    const next = stepInto(isAlias(node) ? node.resolve(document) : node, rest);
    if (next === null) break;
    ({ node, rest } = next);
    offset = next.offset ?? offset;
  }
  return offset;
}

interface Step {
  readonly node: unknown;
  readonly offset: number | undefined;
  readonly rest: string;
}

/**
 * Follows one segment of a path into a YAML node. Names may contain dots, so the longest matching
 * name is used.
 */
function stepInto(node: unknown, path: string): Step | null {
  const leads = (name: string): boolean => path === name || path.startsWith(`${name}.`);
  const after = (name: string): string => path.slice(name.length + 1);
  if (isSeq(node)) {
    const at = node.items.findIndex((_, index) => leads(String(index)));
    const item = node.items[at];
    return at < 0 ? null : { node: item, offset: startOf(item), rest: after(String(at)) };
  }
  if (!isMap(node)) return null;
  const named = node.items
    .map((pair: Pair) => ({ pair, name: String(isScalar(pair.key) ? pair.key.value : '') }))
    .filter(({ name }) => leads(name))
    .sort((a, b) => b.name.length - a.name.length);
  const [found] = named;
  if (found === undefined) return null;
  const { pair, name } = found;
  return { node: pair.value, offset: startOf(pair.key), rest: after(name) };
}

const startOf = (node: unknown): number | undefined =>
  (node as Partial<Node> | null)?.range?.[0] ?? undefined;
