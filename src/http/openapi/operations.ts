import { ERROR_CODES } from '@metad/contract';
import type { JsonSchema } from '@metad/kinds';
import { CHANGE_ORIGIN_NOTE } from './envelope-schemas.js';
import { ANY_OBJECT, schemaReference } from './openapi-schema-registry.js';

const TEXT = { type: 'string' };
const inPath = (name: string, schema: JsonSchema = TEXT) => ({
  name,
  in: 'path',
  required: true,
  schema,
});
const NAMESPACE = inPath('namespace', { ...TEXT, pattern: '^[A-Za-z0-9_-]{1,64}$' });

const json = (description: string, schema: JsonSchema): JsonSchema => ({
  description,
  content: { 'application/json': { schema } },
});

/** The OpenAPI error responses: one per HTTP status, listing the error codes with that status. */
export const ERROR_RESPONSES = errorResponses();
const ERRORS = Object.fromEntries(
  Object.keys(ERROR_RESPONSES).map((name) => [
    name.replace('Error', ''),
    { $ref: `#/components/responses/${name}` },
  ]),
);

function errorResponses(): Readonly<Record<string, JsonSchema>> {
  const byStatus = new Map<number, string[]>();
  for (const [code, { status }] of Object.entries(ERROR_CODES)) {
    byStatus.set(status, [...(byStatus.get(status) ?? []), code]);
  }
  const responses = [...byStatus].map(([status, codes]) => {
    return [`Error${status}`, json(codes.join(', '), schemaReference('ErrorReply'))] as const;
  });
  return Object.fromEntries(responses);
}

/** Returns the OpenAPI path item for a command or query. */
export const createPathItem = (
  name: string,
  tag: string,
  body: JsonSchema,
  reply: JsonSchema,
  description?: string,
) => ({
  post: {
    operationId: name,
    ...(description !== undefined && { description }),
    tags: [tag],
    parameters: [NAMESPACE],
    requestBody: { required: true, content: { 'application/json': { schema: body } } },
    responses: { 200: json('The successful reply', reply), ...ERRORS },
  },
});

/** Returns the OpenAPI path item for an administrative operation. */
export const createAdminPathItem = (name: string, body: JsonSchema, reply: JsonSchema) => ({
  post: {
    ...createPathItem(name, 'administration', body, reply).post,
    parameters: [inPath('node')],
  },
});

const inQuery = (name: string, description: string) => ({
  name,
  in: 'query',
  description,
  schema: TEXT,
});

export const WATCH_AND_ADMIN_OPENAPI_PATHS = {
  '/api/v1/watch/{namespace}': {
    get: {
      operationId: 'watch',
      tags: ['watch'],
      parameters: [
        NAMESPACE,
        inQuery('from', 'Where the watch starts: `now`, `snapshot` or a log position'),
        inQuery(
          'kind',
          'The kind of record to watch. Any other record field can also be given as a filter parameter.',
        ),
        inQuery('filter', 'The whole filter as a JSON object, instead of separate parameters'),
        inQuery(
          'read-consistency',
          'With `linearizable`, the snapshot contains every acknowledged write',
        ),
      ],
      responses: {
        200: {
          description: `Server-sent events. ${CHANGE_ORIGIN_NOTE}`,
          content: { 'text/event-stream': { schema: TEXT } },
        },
        ...ERRORS,
      },
    },
  },
  '/api/v1/admin/{node}/{noun}/{verb}': {
    post: {
      operationId: 'admin',
      tags: ['administration'],
      parameters: [inPath('node'), inPath('noun'), inPath('verb')],
      requestBody: { content: { 'application/json': { schema: ANY_OBJECT } } },
      responses: {
        200: json('The result of the administrative operation', ANY_OBJECT),
        ...ERRORS,
      },
    },
  },
};
