import { ERROR_CODES } from '@metad/contract';
import type { JsonSchema } from '@metad/kinds';
import { refTo } from './named-schemas.js';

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

/** One response for each status, naming the codes that come with it. */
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
    return [`Error${status}`, json(codes.join(', '), refTo('ErrorReply'))] as const;
  });
  return Object.fromEntries(responses);
}

/** A command or query in a namespace. */
export const operation = (name: string, tag: string, body: JsonSchema, reply: JsonSchema) => ({
  post: {
    operationId: name,
    tags: [tag],
    parameters: [NAMESPACE],
    requestBody: { required: true, content: { 'application/json': { schema: body } } },
    responses: { 200: json('The answer', reply), ...ERRORS },
  },
});

const inQuery = (name: string, description: string) => ({
  name,
  in: 'query',
  description,
  schema: TEXT,
});

export const OTHER_PATHS = {
  '/api/v1/watch/{namespace}': {
    get: {
      operationId: 'watch',
      tags: ['watch'],
      parameters: [
        NAMESPACE,
        inQuery('from', '`now`, `snapshot` or a position'),
        inQuery('kind', 'kind of record; any other field of the record can be named likewise'),
        inQuery('filter', 'the whole filter as JSON'),
      ],
      responses: {
        200: {
          description: 'Server-sent events',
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
      requestBody: { content: { 'application/json': { schema: { type: 'object' } } } },
      responses: { 200: json('What the act answers', { type: 'object' }), ...ERRORS },
    },
  },
};
