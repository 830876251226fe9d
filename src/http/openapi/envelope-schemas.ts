/**
 * JSON schemas for the API messages, mostly replies, that have no Zod schema from which the OpenAPI
 * document could be generated.
 */
import { DEFAULT_API_LIMITS } from '@metad/contract';
import { ifExistsSchema, knownFieldsSchema } from '@metad/contract/requests';
import { ANY_OBJECT } from './openapi-schema-registry.js';

const TEXT = { type: 'string' };
const WHOLE = { type: 'integer', format: 'int64' };

const reference = (schema: string) => ({ $ref: `#/components/schemas/${schema}` });

export const CHANGE_ORIGIN_NOTE =
  'A change may have intent, cause, correlationId and causationId, as in the schema Change_Origin';

/**
 * An item of a history query. With declared properties, code generators would turn it from a map
 * into a class, and the programs that index it would fail.
 */
export const CHANGE_ITEM = { ...ANY_OBJECT, description: CHANGE_ORIGIN_NOTE };

/** The property that only the reply to a batch has. */
export const BATCH_REPLY_PROPERTIES = {
  warnings: {
    type: 'array',
    description: 'Present if the batch succeeded but may fail with other keys',
    items: {
      type: 'object',
      required: ['code', 'message'],
      properties: { code: TEXT, message: TEXT },
    },
  },
};

/** The property that only the reply to a transaction has. */
export const TRANSACTION_REPLY_PROPERTIES = {
  reads: {
    type: 'array',
    description: 'The record, or null, of each get step; absent from a duplicate',
    items: { ...ANY_OBJECT, nullable: true },
  },
};

export const commandReplySchema = (record: object, properties: object = {}) => ({
  type: 'object',
  required: ['outcome', 'version', 'position', 'events', 'record'],
  properties: {
    outcome: { type: 'string', enum: ['applied', 'noop', 'duplicate'] },
    version: WHOLE,
    fence: {
      ...WHOLE,
      description: 'Fencing token; the owner passes it to the systems that it writes to',
    },
    position: {
      ...TEXT,
      description: 'Opaque log position; pass it to a session query to read this write',
    },
    brief: {
      type: 'boolean',
      description:
        'True if the reply is only a summary of the result of the command, without the events and the record',
    },
    resent: {
      type: 'boolean',
      description: 'True on a duplicate if the node sent the command to the leader more than once',
    },
    events: { type: 'array', items: reference('CommandEvent') },
    record: { ...record, nullable: true },
    removedSecrets: {
      type: 'array',
      description:
        'With listRemovedSecrets: the secret fields that each record has lost. Absent if the leader cannot tell, as for a retry',
      items: reference('Removed_Secrets'),
    },
    dryRun: { type: 'boolean' },
    changes: {
      type: 'array',
      description: 'Present in a dry run: each record before and after the command',
      items: reference('DryRun_Change'),
    },
    ...properties,
  },
});

/**
 * Returns the JSON schema of a query reply. `own` holds the schema of the property that carries the
 * result, which is `item` or `items`.
 */
export const queryReplySchema = (own: Readonly<Record<string, object>>) => ({
  type: 'object',
  required: [...Object.keys(own), 'position', 'lagMs'],
  properties: {
    ...own,
    position: TEXT,
    lagMs: { type: 'number' },
    cursor: {
      ...TEXT,
      description: 'Present if there is another page; pass it as `cursor` to fetch that page',
    },
    ...('items' in own && {
      mayBeTorn: {
        type: 'boolean',
        description: 'Present, and true, only while the page may show a part of a transaction',
      },
    }),
  },
});

const ERROR_REPLY = {
  type: 'object',
  required: ['error'],
  properties: { error: reference('ErrorBody') },
};

/** The schemas shared by all commands and queries, by name. */
export const SHARED_OPENAPI_SCHEMAS = {
  CommandEvent: {
    type: 'object',
    required: ['type', 'data'],
    properties: { type: TEXT, data: ANY_OBJECT },
  },
  // The underscore keeps the name apart from the schemas of an application's kinds.
  DryRun_Change: {
    type: 'object',
    required: ['type', 'kind', 'namespace', 'key', 'before', 'after'],
    properties: {
      type: TEXT,
      kind: TEXT,
      namespace: TEXT,
      key: TEXT,
      before: { ...ANY_OBJECT, nullable: true },
      after: { ...ANY_OBJECT, nullable: true },
    },
  },
  // Watches and the items of queries are untyped, so their descriptions name this schema.
  Change_Origin: {
    type: 'object',
    description: 'The properties that say where a change came from. Each of them may be absent',
    properties: {
      intent: reference('Change_Intent'),
      cause: {
        ...TEXT,
        description:
          "Absent if a client's command made the change; otherwise remainder, child, cascade, rewrite, expiry or set",
      },
      correlationId: { ...TEXT, description: 'From the meta of the command' },
      causationId: { ...TEXT, description: 'From the meta of the command' },
    },
  },
  Change_Intent: {
    type: 'object',
    description: 'The declared command that made a change',
    required: ['command', 'event', 'input'],
    properties: {
      command: TEXT,
      event: TEXT,
      input: { ...ANY_OBJECT, description: "The command's data without the key fields" },
    },
  },
  Removed_Secrets: {
    type: 'object',
    required: ['kind', 'namespace', 'id', 'fields'],
    properties: { kind: TEXT, namespace: TEXT, id: TEXT, fields: { type: 'array', items: TEXT } },
  },
  BatchData: {
    type: 'object',
    additionalProperties: false,
    required: ['commands'],
    properties: {
      commands: {
        type: 'array',
        minItems: 1,
        maxItems: DEFAULT_API_LIMITS.batchCommandsMax,
        items: reference('BatchedCommand'),
      },
    },
  },
  BatchedCommand: {
    type: 'object',
    required: ['command', 'data'],
    properties: {
      command: { ...TEXT, description: 'The name of a command, check, or, in a transaction, get' },
      data: ANY_OBJECT,
      expect: ANY_OBJECT,
      knownFields: { type: 'array', items: TEXT, description: knownFieldsSchema.description },
      ifExists: { type: 'boolean', description: ifExistsSchema.description },
    },
  },
  ErrorReply: ERROR_REPLY,
  ErrorBody: {
    type: 'object',
    required: ['code', 'status', 'message', 'definite', 'retryable', 'details'],
    properties: {
      code: TEXT,
      status: { type: 'integer' },
      message: TEXT,
      definite: {
        type: 'boolean',
        description: 'True if the command certainly did not take effect',
      },
      retryable: { type: 'boolean' },
      details: ANY_OBJECT,
    },
  },
};
