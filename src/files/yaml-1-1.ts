// metad reads YAML 1.2. Kubernetes, Helm and PyYAML read YAML 1.1, in which more unquoted words are
// booleans, numbers and times.

const TRUE = /^(y|Y|yes|Yes|YES|on|On|ON)$/;
const FALSE = /^(n|N|no|No|NO|off|Off|OFF)$/;
const NUMBER = /^[-+]?((?=[\d.])[\d_]*(:\d+)*\.?[\d_]*(e[-+]?\d+)?|0[box][\da-f_]+)$/i;
const TIME = /^\d{4}-\d\d?-\d\d?($|[Tt\s])/;
/** No number is longer, and the limit bounds the time that `NUMBER` takes. */
const numberCharsMax = 400;

/** Returns true if some YAML 1.1 reader would not take the unquoted text as a string. */
export const needsQuotesInYaml11 = (text: string): boolean =>
  [TRUE, FALSE, NUMBER, TIME, /^(=|<<)$/].some((form) => form.test(text.slice(0, numberCharsMax)));

export const parseYaml11Boolean = (text: string): boolean | undefined =>
  TRUE.test(text) || (FALSE.test(text) ? false : undefined);

/** Reads an integer that has a leading zero, underscores or binary digits, as Kubernetes does. */
export function parseYaml11Integer(text: string): number | undefined {
  const [, sign, digits] = /^([-+]?)(0b[01_]+|\d[\d_]*)$/.exec(text) ?? [];
  const value = Number(digits?.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o'));
  if (!Number.isSafeInteger(value)) return undefined;
  return sign === '-' ? -value : value;
}
