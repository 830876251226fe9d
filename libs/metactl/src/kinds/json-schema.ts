import {
  commandDataJsonSchema,
  inputKindOf,
  queryNames,
  SEALED_TEXT_PATTERN,
  secretFieldNames,
  type JsonSchema,
  type KindDeclaration,
} from '@metad/kinds';
import { queriesForKind } from '@metad/kinds/queries';
import { z } from 'zod';

/**
 * Returns JSON Schema definitions for the records, commands and query parameters of the given
 * kinds. They match the server's validation, except for byte limits, which JSON Schema cannot
 * express.
 */
export function generateJsonSchema(kinds: readonly KindDeclaration[]): object {
  const definitions = kinds.flatMap((kind): [string, JsonSchema][] => [
    [queryNames(kind).get.replace(/^Get/, ''), recordDataSchema(kind)],
    ...Object.entries(kind.commands).flatMap(([name, verb]): [string, JsonSchema][] =>
      verb === 'rule' ? [] : [[name, commandDataJsonSchema(kind, verb)]],
    ),
    ...Object.entries(kind.declaredCommands ?? {}).map(([name, command]): [string, JsonSchema] => [
      name,
      commandDataJsonSchema(inputKindOf(kind, command), 'put'),
    ]),
    ...queriesForKind(kind).queries.map(({ name, params }): [string, JsonSchema] => {
      const { $schema: _dialect, ...rest } = z.toJSONSchema(params, { io: 'input' });
      return [name, rest];
    }),
  ]);
  const dialect = 'https://json-schema.org/draft/2020-12/schema';
  return { $schema: dialect, $defs: Object.fromEntries(definitions) as object };
}

/** The data of a record is that of a `put` command, except that its secret fields are sealed. */
function recordDataSchema(kind: KindDeclaration): JsonSchema {
  const put = commandDataJsonSchema(kind, 'put');
  const secrets = secretFieldNames(kind).map((name) => {
    const about = kind.fields[name]?.about;
    const note = 'Secret: reads give a sealed text, and only reveal gives the value.';
    const description = about === undefined ? note : `${about}\n\n${note}`;
    return [name, { type: 'string', pattern: SEALED_TEXT_PATTERN.source, description }] as const;
  });
  return {
    ...put,
    properties: { ...(put['properties'] as object), ...Object.fromEntries(secrets) },
  };
}
