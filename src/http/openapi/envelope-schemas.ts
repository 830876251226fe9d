/** Schemas of what no schema of the service describes: replies above all. */
const TEXT = { type: 'string' };
const WHOLE = { type: 'integer', format: 'int64' };
const ANYTHING = { type: 'object' };

const reference = (schema: string) => ({ $ref: `#/components/schemas/${schema}` });

export const commandReply = (record: object) => ({
  type: 'object',
  required: ['outcome', 'version', 'position', 'events', 'record'],
  properties: {
    outcome: { type: 'string', enum: ['applied', 'noop', 'duplicate'] },
    version: WHOLE,
    fence: { ...WHOLE, description: 'Hand it to whatever the owner writes to' },
    position: { ...TEXT, description: 'Opaque; give it to session queries' },
    brief: {
      type: 'boolean',
      description: 'The first outcome is kept in brief: its events and record are not known',
    },
    events: { type: 'array', items: reference('CommandEvent') },
    record: { ...record, nullable: true },
  },
});

/** `own` is what it brings: `item` or `items`. */
export const queryReply = (own: Readonly<Record<string, object>>) => ({
  type: 'object',
  required: [...Object.keys(own), 'position', 'lagMs'],
  properties: {
    ...own,
    position: TEXT,
    lagMs: { type: 'number' },
    cursor: { ...TEXT, description: 'There is another page' },
  },
});

/** What is the same for all commands and queries, by name. */
export const SHARED_SCHEMAS = {
  CommandEvent: {
    type: 'object',
    required: ['type', 'data'],
    properties: { type: TEXT, data: ANYTHING },
  },
  BatchData: {
    type: 'object',
    additionalProperties: false,
    required: ['commands'],
    properties: {
      commands: { type: 'array', minItems: 1, maxItems: 128, items: reference('BatchedCommand') },
    },
  },
  BatchedCommand: {
    type: 'object',
    required: ['command', 'data'],
    properties: { command: TEXT, data: ANYTHING, expect: ANYTHING },
  },
  ErrorReply: {
    type: 'object',
    required: ['error'],
    properties: { error: reference('ErrorBody') },
  },
  ErrorBody: {
    type: 'object',
    required: ['code', 'status', 'message', 'definite', 'retryable', 'details'],
    properties: {
      code: TEXT,
      status: { type: 'integer' },
      message: TEXT,
      definite: { type: 'boolean', description: 'The command surely did not take effect' },
      retryable: { type: 'boolean' },
      details: ANYTHING,
    },
  },
};
