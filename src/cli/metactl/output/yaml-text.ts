import { escapeControlCharactersInLines } from '@metad/foundation';
import { isCollection, Scalar, visit, type Document, type ScalarTag } from 'yaml';
import { needsQuotesInYaml11 } from '../../../files/yaml-1-1.js';

/** YAML 1.1 reads `1e+21` as a string, so such a number is written as `1.0e+21`. */
const POWER_OF_TEN: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^-?\d\.0e[-+]\d+$/,
  identify: (value) => typeof value === 'number' && /^-?\de/.test(String(value)),
  resolve: Number,
  stringify: ({ value }) => String(value).replace('e', '.0e'),
};

/** White space that a block needs indicators for, or that editors remove. */
const FRAGILE_SPACE = /^\s|[^\S\n]$|[^\S\n]\n|\n\n$/;

/** Also escapes the two noncharacters that YAML forbids. */
const escapeText = (text: string): string =>
  escapeControlCharactersInLines(text)
    .replaceAll('\ufffe', '\\ufffe')
    .replaceAll('\uffff', '\\uffff');

/**
 * Formats a YAML document that has the same value in YAML 1.1 and 1.2, and no control characters.
 * Strings that contain any are written in double quotes, the only style that has escapes.
 */
export function formatYamlDocument(
  document: Document,
  options?: Parameters<Document['toString']>[0],
): string {
  document.schema.tags = [POWER_OF_TEN, ...document.schema.tags];
  visit(document, {
    Scalar(role, scalar, ancestors) {
      const { value } = scalar;
      if (typeof value !== 'string') return;
      const isInFlow = ancestors.some((node) => isCollection(node) && node.flow);
      if (
        escapeText(value) !== value ||
        needsQuotesInYaml11(value) ||
        (isInFlow && /^:|[?\n]/.test(value))
      ) {
        scalar.type = Scalar.QUOTE_DOUBLE;
      } else if (value.includes('\n')) {
        const isBlock = role !== 'key' && ancestors.length > 1 && !FRAGILE_SPACE.test(value);
        scalar.type = isBlock ? Scalar.BLOCK_LITERAL : Scalar.QUOTE_DOUBLE;
      }
    },
  });
  // Without this option, the library folds quoted strings and corrupts a line that is one space.
  const text = document.toString({ ...options, doubleQuotedAsJSON: true });
  // Only the last line feed is removed. Those before it can be part of the last string.
  return escapeText(text).replace(/\n$/, '');
}
