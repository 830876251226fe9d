// Translates the CEL rules of Kubernetes, and the uniqueness of list items, to checks.
// The rules nested inside a `json` value are left out with the rest of its schema. Durations and dates
// are stored as text, so whole objects and maps that contain them are compared by their text.
import { DECLARATION_LIMITS } from '@metad/kinds/rules';
import type { DraftCheck, DraftField } from './draft.js';
import { objectAt } from './schema-resolver.js';

/** The properties at all depths of a value, each with the name of its field. */
export type FieldNames = readonly (readonly [property: string, field: string])[];

const STRING_OR_SELECTION =
  /\/\/[^\r\n]*|[rR]('''|"""|'|").*?\1|('''|"""|'|")(?:\\.|[^\\])*?\2|(?<=\b(?:self|oldSelf))\.metadata\.name\b|\.\s*([a-zA-Z_]\w*)\b(?!\s*\()/gs;
const RESERVED_WORD =
  /^__(true|false|null|in|as|break|const|continue|else|for|function|if|import|let|loop|package|namespace|return|var|void|while)__$/;
const ESCAPES: Readonly<Record<string, string>> = {
  __underscores__: '__',
  __dot__: '.',
  __dash__: '-',
  __slash__: '/',
};

/** Reverses the escapes with which Kubernetes makes a property's name a CEL identifier. */
const unescapeProperty = (name: string): string =>
  RESERVED_WORD.exec(name)?.[1] ??
  name.replace(/__(underscores|dot|dash|slash)__/g, (escape) => ESCAPES[escape] as string);

/** Returns null unless all properties with this name became fields with one name. */
function fieldNameOf(property: string, names: FieldNames): string | null {
  const fields = new Set(names.filter(([one]) => one === property).map(([, field]) => field));
  return fields.size === 1 ? ([...fields][0] as string) : null;
}

/** Converts one entry of `x-kubernetes-validations`. `isResource` is true at the top level of a CRD. */
export function checkOfRule(
  validation: unknown,
  name: string,
  names: FieldNames,
  isResource: boolean,
): DraftCheck {
  const { rule, message, messageExpression, optionalOldSelf } = objectAt(validation);
  const loss = {
    reason: 'The CEL rule is not checked',
    detail: [message, rule].find((text) => typeof text === 'string') ?? JSON.stringify(validation),
  };
  if (typeof rule !== 'string') return { name, rule: '', loss, obstacle: 'is not a string' };
  const text = typeof message === 'string' ? message.replace(/[\s\p{Cc}]+/gu, ' ').trim() : '';
  return {
    name,
    rule: rule.trim().replace(STRING_OR_SELECTION, (token, _raw, _quote, selected?: string) => {
      if (token === '.metadata.name' && isResource) return '.name';
      if (selected === undefined) return token;
      return `.${fieldNameOf(unescapeProperty(selected), names) ?? selected}`;
    }),
    ...(text !== '' && { message: truncate(text) }),
    loss,
    ...(optionalOldSelf === true && { obstacle: 'has optionalOldSelf' }),
    hasMessageExpression: messageExpression !== undefined,
  };
}

const truncate = (text: string): string =>
  text.slice(0, DECLARATION_LIMITS.aboutCharsMax).replace(/\p{Cs}$/u, '');

/** Returns the check that the items of a list differ, in the properties `keys` if there are any. */
export function checkOfUniqueness(
  keys: readonly string[],
  { fields }: DraftField,
  names: FieldNames,
): DraftCheck {
  const [name, reason] = ['unique-items', 'Items may repeat'];
  if (keys.length === 0)
    return { name, rule: 'self.unique()', message: 'must not repeat an item', loss: { reason } };
  const keyFields = keys.map((key) => fieldNameOf(key, names) ?? key);
  const values = keyFields
    .map((key) =>
      fields?.[key]?.['optional'] === true ? `has(x.${key}) ? x.${key} : null` : `x.${key}`,
    )
    .join(', ');
  return {
    name,
    rule: `self.map(x, ${keys.length === 1 ? values : `[${values}]`}).unique()`,
    message: truncate(`must not have two items with the same ${keyFields.join(' and ')}`),
    loss: { reason, detail: `by ${keys.join(', ')}` },
  };
}
