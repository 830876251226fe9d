/**
 * Writes YAML that has the same value for readers of YAML 1.2 and of YAML 1.1, such as Kubernetes
 * and PyYAML. The library's `compat` option is not enough: it leaves `=`, `0X1F` and `1e+21` bare.
 */
import { escapeControlCharacters, escapeControlCharactersInLines } from '@metad/foundation';
import { Document, type ScalarTag } from 'yaml';
import { stringifyString, stringTag } from 'yaml/util';

const KEYWORD = /^(y|n|yes|no|on|off|true|false|null|=|<<)$/i;
/** Covers the numbers of all common readers, once underscores are removed. */
const NUMBER = /^[-+]?(0[box][-+]?[\da-f]*|[\d,:]*(\.\d*)?(e[-+]?\d+)?|\.inf|\.nan)$/i;
const TIMESTAMP = /^\d{4}-\d\d?-\d\d?($|[Tt ])/;
const DOCUMENT_MARKER = /^(---|\.\.\.)/;
/** White space that an editor may trim, or that a block can keep only with extra indicators. */
const FRAGILE_SPACE = /^\s|[^\S\n](\n|$)|\n\n$/;
/** YAML allows these characters only as escapes. */
const NONCHARACTER = /[\ufffe\uffff]/g;

const escapeNoncharacters = (text: string): string =>
  text.replace(NONCHARACTER, (character) => `\\u${character.charCodeAt(0).toString(16)}`);

function needsQuotes(text: string, isInFlow: boolean, allowsBlock: boolean): boolean {
  if (escapeNoncharacters(escapeControlCharactersInLines(text)) !== text) return true;
  if (FRAGILE_SPACE.test(text)) return true;
  if (text.includes('\n')) return !allowsBlock;
  // YAML 1.1 readers take these characters for punctuation between brackets.
  if (isInFlow && /[?:]/.test(text)) return true;
  if (NUMBER.test(text.replaceAll('_', ''))) return true;
  return [KEYWORD, TIMESTAMP, DOCUMENT_MARKER].some((pattern) => pattern.test(text));
}

const portableString: ScalarTag = {
  ...stringTag,
  stringify(scalar, context) {
    const text = String(scalar.value);
    const isInFlow = context.inFlow === true;
    const allowsBlock = !isInFlow && context.implicitKey !== true && context.indent !== '';
    return needsQuotes(text, isInFlow, allowsBlock)
      ? escapeNoncharacters(escapeControlCharacters(JSON.stringify(text)))
      : stringifyString(scalar, { ...context, actualString: true });
  },
};

const EXPONENT_WITHOUT_POINT = /^-?\de[-+]\d+$/;

/** YAML 1.1 reads `1e+21` as a string, and `1.0e+21` as a number. */
const portableExponent: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: EXPONENT_WITHOUT_POINT,
  identify: (value) => typeof value === 'number' && EXPONENT_WITHOUT_POINT.test(String(value)),
  resolve: Number,
  stringify: ({ value }) => String(value).replace('e', '.0e'),
};

/**
 * Formats a value as YAML, without control characters and without a final line feed. `setStyles`
 * may choose the flow style for collections.
 */
export function formatYaml(value: unknown, setStyles?: (document: Document) => void): string {
  const document = new Document(value, {
    aliasDuplicateObjects: false,
    customTags: (tags) => [portableString, portableExponent, ...tags],
  });
  setStyles?.(document);
  return document
    .toString({ lineWidth: 0, flowCollectionPadding: false, doubleQuotedAsJSON: true })
    .slice(0, -1);
}
