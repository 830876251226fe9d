import { mayHaveEscapedKey, parseJson } from '@metad/foundation';

type TypeParser = (text: string) => unknown;

/**
 * Corrects the default parser of `pg` for `json` and `jsonb`, which is `JSON.parse.bind(JSON)` and can
 * misread escaped keys. A handler would write such keys back. Any other parser is returned as it is.
 */
export function keepEscapedKeys(parse: TypeParser): TypeParser {
  if (parse.name !== 'bound parse') return parse;
  return (text) => (mayHaveEscapedKey(text) ? parseJson(text) : parse(text));
}
