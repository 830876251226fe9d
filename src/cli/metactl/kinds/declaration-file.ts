import { isAlias, isMap, isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';
import type { Document, Node, Pair } from 'yaml';

/** One declaration in a file, and where what stands. */
export interface DeclarationText {
  readonly written: unknown;
  /** `7:13`, the line and column of a field by its path: `fields.size.min`. */
  placeOf(path: string): string;
}

/** What keeps a text from being YAML, and where. */
interface SyntaxFault {
  readonly place: string;
  readonly reason: string;
}

/** The declarations in a text of YAML or JSON; several are parted by `---`. */
export function readDeclarations(text: string): {
  readonly found: readonly DeclarationText[];
  readonly faults: readonly SyntaxFault[];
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

/** Of the field's name, or of a list's item; of what should hold it where it is missing. */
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

/** Names can hold dots themselves: the longest that fits is meant. */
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
