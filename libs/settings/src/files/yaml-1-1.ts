// metad reads YAML 1.2. Kubernetes, Helm and PyYAML read YAML 1.1, in which more unquoted words are
// booleans, numbers and times.
import { Scalar, visit, type Document } from 'yaml';

const TRUE = /^(y|Y|yes|Yes|YES|on|On|ON)$/;
const FALSE = /^(n|N|no|No|NO|off|Off|OFF)$/;
const charactersMax = 64;

const parseYaml11Boolean = (text: string): boolean | undefined =>
  TRUE.test(text) || (FALSE.test(text) ? false : undefined);

/** Reads an integer that has a leading zero, underscores or binary digits, as Kubernetes does. */
function parseYaml11Integer(text: string): number | undefined {
  const [, sign, digits] = /^([-+]?)(0b[01_]+|\d[\d_]*)$/.exec(text) ?? [];
  const value = Number(digits?.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o'));
  if (!Number.isSafeInteger(value)) return undefined;
  return sign === '-' ? -value : value;
}

/**
 * Gives unquoted values the meaning that they have for Kubernetes. A CRD keeps its words as strings,
 * because that is what the author of `enum: [on, off]` means.
 */
export function readAsKubernetes(document: Document): void {
  const keepsWords = document.get('kind') === 'CustomResourceDefinition';
  visit(document, {
    Scalar(role, node) {
      const { type, tag, source = '' } = node;
      if (role === 'key' || type !== 'PLAIN' || tag !== undefined) return;
      if (keepsWords && typeof node.value === 'string') return;
      const value = parseYaml11Integer(source) ?? parseYaml11Boolean(source);
      if (value !== undefined) Object.assign(node, { value, source: String(value) });
    },
  });
}

/** Returns an error message for a number such as `0400`, which may be octal or decimal. */
export function describeAmbiguousNumber(
  { value, source = '' }: Scalar,
  isHidden = false,
): string | null {
  const octal = parseYaml11Integer(source);
  if (typeof value !== 'number' || octal === undefined || octal === value) return null;
  if (isHidden) {
    return (
      'the number is ambiguous, because Kubernetes and YAML 1.1 read a leading 0 as octal; ' +
      'begin it with 0o for that number, omit the 0 for the decimal number, or quote it for a string'
    );
  }
  const written = source.slice(0, charactersMax);
  // YAML 1.2 has no negative octal numbers.
  const asOctal = octal < 0 ? octal : `0o${octal.toString(8)}`;
  return (
    `${written} is ambiguous, because Kubernetes and YAML 1.1 read it as ${octal}; ` +
    `write ${asOctal} for that number, ${value} for the decimal number, or "${written}" for a string`
  );
}

/**
 * Returns a warning for a string such as `no` or `1_000`. It cannot be an error, because releases
 * up to 0.3 print such strings without quotes, and their output must still apply.
 */
export function describeAmbiguousString(
  { value, type, tag }: Scalar,
  isHidden = false,
): string | null {
  if (typeof value !== 'string' || type !== Scalar.PLAIN || tag !== undefined) return null;
  if (value.length > charactersMax) return null;
  const other = parseYaml11Boolean(value) ?? parseYaml11Integer(value);
  if (other === undefined) return null;
  if (isHidden) {
    const plain = typeof other === 'boolean' ? 'true or false' : 'only its decimal digits';
    return `the value is read as a string, but Kubernetes reads a ${typeof other}; quote it, or write ${plain}`;
  }
  return `${value} is read as a string, but Kubernetes reads a ${typeof other}; write "${value}" or ${other}`;
}
