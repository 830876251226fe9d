/**
 * Kubernetes gives a rule the strings of some formats as durations, timestamps or bytes, whereas a
 * check gets text. This module adds the conversions to a rule. It follows the paths that begin at
 * `self`, `oldSelf` or a loop variable, and leaves all other text as it is.
 */
import { allFields, type DraftCheck, type DraftField } from './draft.js';

/** The `format` of each field that stores its string as text. */
export type Formats = ReadonlyMap<DraftField, string>;
/** The declarations of the variables. Undefined stands for a value that has none. */
type Scope = ReadonlyMap<string, DraftField | undefined>;

const CONVERSIONS: Readonly<Record<string, (text: string) => string>> = {
  duration: (text) => `duration(${text})`,
  date: (text) => `timestamp(${text} + 'T00:00:00Z')`,
  'date-time': (text) => `timestamp(${text})`,
};

export const isConvertedFormat = (format: unknown): format is string =>
  typeof format === 'string' && (format === 'byte' || Object.hasOwn(CONVERSIONS, format));

const TOKEN = /\/\/[^\r\n]*|[rR]('''|"""|'|").*?\1|('''|"""|'|")(?:\\.|[^\\])*?\2|\.?\s*\w+|./sy;
const MEMBER = /\s*\.\s*(\w+)\b(?!\s*\()/y;
const INDEX = /\s*\[/y;
const LOOP = /\s*\.\s*(all|exists|exists_one|filter|map)\s*\(\s*(\w+)\s*,/y;
const SIZE_METHOD = /\s*\.\s*size\s*\(\s*\)/y;
/** Bounds the recursion. The nesting limit of a valid check is much lower. */
const depthMax = 100;

/** Returns the check with its conversions, or with an obstacle if they cannot be written. */
export function withFormatConversions(
  check: DraftCheck,
  self: DraftField,
  formats: Formats,
): DraftCheck {
  if (check.obstacle !== undefined || !allFields({ self }).some((one) => formats.has(one)))
    return check;
  const rewriter = new RuleRewriter(check.rule, self, formats);
  const rule = rewriter.rewrite();
  const { obstacle } = rewriter;
  return obstacle === null ? { ...check, rule } : { ...check, obstacle };
}

class RuleRewriter {
  obstacle: string | null = null;
  private offset = 0;
  /** The names of the members that need a conversion, at any depth. */
  private readonly formattedNames: ReadonlySet<string>;

  constructor(
    private readonly source: string,
    private readonly self: DraftField,
    private readonly formats: Formats,
  ) {
    const members = allFields({ self }).flatMap(({ fields = {} }) => Object.entries(fields));
    this.formattedNames = new Set(
      members.filter(([, one]) => formats.has(one.of ?? one)).map(([name]) => name),
    );
  }

  rewrite(): string {
    const scope = new Map(['self', 'oldSelf'].map((name) => [name, this.self]));
    return this.readToClosingBracket(scope, 0) + this.source.slice(this.offset);
  }

  private take(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.offset;
    const match = pattern.exec(this.source);
    if (match !== null) this.offset = pattern.lastIndex;
    return match;
  }

  /** Reads through the next unmatched closing bracket, or to the end of the rule. */
  private readToClosingBracket(scope: Scope, depth: number): string {
    if (depth > depthMax) this.obstacle = 'is nested too deeply';
    let text = '';
    for (let open = 0; open >= 0 && this.obstacle === null;) {
      const loop = this.take(LOOP);
      if (loop !== null) {
        text += this.readLoop(loop, undefined, scope, depth);
        continue;
      }
      const [token] = this.take(TOKEN) ?? [];
      if (token === undefined) break;
      const name = token.replace('.', '').trim();
      if ('([{'.includes(token)) open += 1;
      if (')]}'.includes(token)) open -= 1;
      if (token.startsWith('.')) this.requireUnformatted(name);
      const isVariable = scope.has(token.trim());
      text = isVariable ? this.appendPath(text, token, scope, depth) : text + token;
    }
    return text;
  }

  private readLoop(
    [head, , variable = '']: RegExpExecArray,
    range: DraftField | undefined,
    scope: Scope,
    depth: number,
  ): string {
    const item = range?.type === 'list' ? range.of : undefined;
    return head + this.readToClosingBracket(new Map(scope).set(variable, item), depth + 1);
  }

  /** Reads the selections, indexes and loops that follow a variable, and appends them to `before`. */
  private appendPath(before: string, variable: string, scope: Scope, depth: number): string {
    let path = variable.trim();
    const prefix = before + variable.slice(0, -path.length);
    let field = scope.get(path);
    for (;;) {
      const member = this.take(MEMBER);
      const index = member ? null : this.take(INDEX);
      const loop = (member ?? index) ? null : this.take(LOOP);
      if (member !== null) {
        const [text, name = ''] = member;
        if (field === undefined) this.requireUnformatted(name);
        path += text;
        field = field?.fields?.[name] ?? field?.of;
      } else if (index !== null) {
        const key = this.readToClosingBracket(scope, depth + 1);
        path += index[0] + key;
        field = field?.of ?? field?.fields?.[key.replace(/['"\]\s]/g, '')];
      } else if (loop !== null) {
        path += this.readLoop(loop, field, scope, depth);
        if (loop[1] !== 'filter' || field?.type !== 'list') field = undefined;
      } else return field === undefined ? prefix + path : this.appendConverted(prefix, path, field);
    }
  }

  private appendConverted(before: string, path: string, field: DraftField): string {
    const after = this.source.slice(this.offset);
    const caller = /^\s*\)/.test(after) ? /(\w+)\s*\(\s*$/.exec(before)?.[1] : undefined;
    const isList = field.type === 'list';
    const format = this.formats.get(isList ? (field.of as DraftField) : field);
    if (format === undefined || caller === 'has') return before + path;
    if (isList && (caller === 'size' || /^\s*\.\s*size\b/.test(after))) return before + path;
    const convert = CONVERSIONS[format];
    if (convert !== undefined) {
      if (isList) return `${before}${path}.map(item, ${convert('item')})`;
      const isConverted = convert(path) === `${caller}(${path})`;
      return before + (isConverted ? path : convert(path));
    }
    // Checks have no type for bytes, but size and equality can be computed from the base64 text.
    const count = `size(${path}.replace('=', '')) * 3 / 4`;
    if (caller === 'size') return before.replace(/size\s*\(\s*$/, '(') + count;
    if (this.take(SIZE_METHOD) !== null) return `${before}(${count})`;
    if (!/([=!]=|\bin)\s*$/.test(before) && !/^\s*([=!]=|in\b)/.test(after))
      this.obstacle = 'reads the bytes of a string with the format byte';
    return before + path;
  }

  private requireUnformatted(name: string): void {
    if (this.formattedNames.has(name))
      this.obstacle = `reads ${name} from an intermediate result, where its format cannot be converted`;
  }
}
