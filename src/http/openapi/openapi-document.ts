import {
  isLockKind,
  commandDataJsonSchema,
  declaredCommandJsonSchema,
  findDeclaredCommand,
  toPascalCase,
  queryNames,
  recordSchema,
  revealedRecordSchema,
  secretFieldNames,
  type DeclaredCommand,
  type JsonSchema,
  type KindDeclaration,
} from '@metad/kinds';
import { queryCatalogOf, queriesForKind, type QueryDefinition } from '@metad/kinds/queries';
import {
  BATCH_COMMAND_NAME,
  isDeleteCommand,
  isTransaction,
  TRANSACTION_COMMAND_NAME,
  type ActiveKinds,
  type KindDefinition,
} from '@metad/kinds/rules';
import {
  BATCH_REPLY_PROPERTIES,
  CHANGE_ITEM,
  commandReplySchema,
  queryReplySchema,
  SHARED_OPENAPI_SCHEMAS,
  TRANSACTION_REPLY_PROPERTIES,
} from './envelope-schemas.js';
import {
  ERROR_RESPONSES,
  createAdminPathItem,
  createPathItem,
  WATCH_AND_ADMIN_OPENAPI_PATHS,
} from './operations.js';
import {
  ANY_OBJECT,
  keepConditionAlternatives,
  OpenApiSchemaRegistry,
  schemaReference,
} from './openapi-schema-registry.js';
import {
  commandEnvelopeSchema,
  ifExistsSchema,
  knownFieldsSchema,
  lockWaitSchema,
  queryOptionsSchema,
} from '@metad/contract/requests';
import type { AdminOperation } from '../../admin/admin-operation.js';
import { ADMIN_REPLY_SCHEMAS } from '../../admin/reply-schemas.js';

type AdminRequests = readonly Pick<AdminOperation, 'name' | 'schema'>[];
type Schemas = Readonly<Record<string, JsonSchema>>;

/** The OpenAPI tag of operations that apply to more than one kind. */
const ALL_KINDS = 'all kinds';

/** The property in which each type of query returns its result. */
const RESULT_PROPERTIES: Readonly<Record<QueryDefinition['mode'], 'item' | 'items'>> = {
  record: 'item',
  row: 'item',
  outcome: 'item',
  list: 'items',
  chosen: 'items',
  events: 'items',
};

/** The queries whose items have the origin of a change. */
const QUERIES_OF_CHANGES: ReadonlySet<string> = new Set([
  'GetHistory',
  'ChangedSince',
  'BatchesSince',
  'Catchup',
]);

/** Builds the OpenAPI 3.0 document of the HTTP API from the schemas that validate requests. */
export function openApiDocument(
  kinds: ActiveKinds,
  release: string,
  admin: AdminRequests = [],
): JsonSchema {
  const { paths, schemas } = new DescribedKinds(kinds);
  return {
    openapi: '3.0.3',
    info: {
      title: 'metad',
      version: release,
      description:
        'HTTP API of metad, a Raft-replicated store for control-plane metadata. The NATS API accepts the same request bodies.',
    },
    servers: [{ url: '/' }],
    security: [{}, { token: [] }],
    tags: kinds.declarationsWithLocks.map(({ kind, about }) => ({
      name: tagOf(kind),
      description: about,
    })),
    paths: { ...paths, ...adminPaths(admin, schemas), ...WATCH_AND_ADMIN_OPENAPI_PATHS },
    components: {
      schemas: schemas.all,
      responses: ERROR_RESPONSES,
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
  };
}

/**
 * Builds a path for each administrative operation that is meant for operators. The names of their
 * schemas contain an underscore, so that they cannot collide with those of a kind.
 */
function adminPaths(operations: AdminRequests, schemas: OpenApiSchemaRegistry): Schemas {
  const paths: Record<string, JsonSchema> = {};
  for (const [name, reply] of Object.entries(ADMIN_REPLY_SCHEMAS)) {
    const request = operations.find((operation) => operation.name === name)?.schema;
    if (request === undefined) continue;
    const id = `Admin_${toPascalCase(name.replace('.', '-'))}`;
    paths[`/api/v1/admin/{node}/${name.replace('.', '/')}`] = createAdminPathItem(
      id,
      schemas.add(`${id}Request`, schemas.of(request)),
      schemas.of(reply),
    );
  }
  return paths;
}

/** Builds the OpenAPI paths and named schemas for all commands and queries. */
class DescribedKinds {
  readonly paths: Record<string, JsonSchema> = {};
  readonly schemas = new OpenApiSchemaRegistry(SHARED_OPENAPI_SCHEMAS);
  private readonly command = this.schemas.of(
    commandEnvelopeSchema.omit({
      namespace: true,
      command: true,
      knownFields: true,
      ifExists: true,
    }),
  );
  private readonly query = this.schemas.of(queryOptionsSchema);
  /** The names that give the name of another schema when `Data` or `Command` is appended. */
  private readonly takenPrefixes: ReadonlySet<string>;

  constructor(kinds: ActiveKinds) {
    const records = kinds.declarations.map(({ kind }) => `${typeNameOf(kind)}Record`);
    this.takenPrefixes = new Set(['Batched', ...records]);
    for (const kind of kinds.registry.kindsWithLocks) this.addKind(kind);
    this.addCommandWithSteps(BATCH_COMMAND_NAME, BATCH_REPLY_PROPERTIES);
    if (isTransaction(kinds.registry, TRANSACTION_COMMAND_NAME)) {
      this.addCommandWithSteps(TRANSACTION_COMMAND_NAME, TRANSACTION_REPLY_PROPERTIES);
    }
    const queries = queryCatalogOf(kinds);
    for (const name of queries.names()) {
      if (this.paths[queryPath(name)] !== undefined) continue;
      const item = QUERIES_OF_CHANGES.has(name) ? CHANGE_ITEM : ANY_OBJECT;
      this.addQuery(queries.find(name) as QueryDefinition, ALL_KINDS, item);
    }
  }

  private addCommandWithSteps(name: string, replyProperties: object): void {
    const reply = this.schemas.add(`${name}Reply`, commandReplySchema(ANY_OBJECT, replyProperties));
    this.addCommand(name, ALL_KINDS, SHARED_OPENAPI_SCHEMAS.BatchData, { reply });
  }

  private addKind(kind: KindDefinition): void {
    const { schemas } = this;
    const { declaration, commands, expectation } = kind;
    const name = typeNameOf(kind.kind);
    const record = schemas.add(`${name}Record`, this.recordOf(kind));
    const expect = schemas.add(
      `${name}Expectation`,
      schemas.of(expectation(), keepConditionAlternatives),
    );
    const reply = schemas.add(`${name}CommandReply`, commandReplySchema({ allOf: [record] }));
    for (const command of commands) {
      const verb = declaration.commands[command.name] ?? 'rule';
      const declared = findDeclaredCommand(declaration, command.name);
      const data = declared
        ? schemas.portable(declaredCommandJsonSchema(declaration, declared))
        : verb === 'rule'
          ? schemas.of(command.schema)
          : schemas.portable(commandDataJsonSchema(declaration, verb));
      const own = command.name === '_AcquireLock' && { wait: schemas.of(lockWaitSchema) };
      const known = verb === 'put' && { knownFields: schemas.of(knownFieldsSchema) };
      const isDelete = isDeleteCommand({ kind, definition: command });
      const fields = {
        ...own,
        ...known,
        ...(isDelete && { ifExists: schemas.of(ifExistsSchema) }),
      };
      this.addCommand(command.name, tagOf(kind.kind), data, { reply, expect, ...fields }, declared);
    }
    const { get, list } = queryNames(declaration);
    for (const query of queriesForKind(declaration).queries) {
      const isRecord = query.name === get || query.name === list;
      this.addQuery(query, tagOf(kind.kind), isRecord ? record : ANY_OBJECT);
    }
    if (secretFieldNames(declaration).length > 0) this.addReveal(declaration);
  }

  /** The names contain an underscore, so that they cannot collide with those of a kind or command. */
  private addReveal(declaration: KindDeclaration): void {
    const { schemas } = this;
    const { kind } = declaration;
    const name = `Reveal_${typeNameOf(kind)}`;
    const record = schemas.portable(revealedRecordSchema(declaration));
    const item = schemas.add(`${name}Record`, record);
    const reply = schemas.add(`${name}Reply`, queryReplySchema({ item }));
    const body = schemaReference(`${queryNames(declaration).get}Query`);
    this.paths[`/api/v1/reveal/{namespace}/${kind}`] = createPathItem(name, kind, body, reply);
  }

  private recordOf({ declaration, form }: KindDefinition): JsonSchema {
    const schema = this.schemas.portable(recordSchema(declaration));
    const properties = schema['properties'] as Schemas;
    // Some record kinds declare no fields and validate their data in code. For those kinds, derive
    // the OpenAPI schema from the validation schema.
    const isDeclared = Object.keys(declaration.fields).length > 0;
    const said = isDeclared ? (properties['data'] as JsonSchema) : this.schemas.of(form.schema());
    const data = this.schemas.add(`${typeNameOf(declaration.kind)}RecordData`, said);
    return { ...schema, properties: { ...properties, data } };
  }

  private addCommand(
    command: string,
    tag: string,
    said: JsonSchema,
    { reply, ...own }: Schemas & { readonly reply: JsonSchema },
    declared?: DeclaredCommand,
  ): void {
    const name = operationIdOf(command);
    const prefix = declared && this.takenPrefixes.has(name) ? `Declared_${name}` : name;
    const data = this.schemas.add(`${prefix}Data`, said);
    const body = this.schemas.add(
      `${prefix}Command`,
      withProperties(this.command, { data, ...own }),
    );
    const description = declared && describeDeclaredCommand(declared);
    this.paths[`/api/v1/commands/{namespace}/${command}`] = createPathItem(
      name,
      tag,
      body,
      reply,
      description,
    );
  }

  private addQuery(query: QueryDefinition, tag: string, item: JsonSchema): void {
    const { mode, params } = query;
    const name = operationIdOf(query.name);
    const isList = RESULT_PROPERTIES[mode] === 'items';
    const found = isList ? { items: { type: 'array', items: item } } : { item };
    const reply = this.schemas.add(`${name}Reply`, queryReplySchema(found));
    const schema = this.schemas.of(params, keepConditionAlternatives);
    const own = { params: this.schemas.add(`${name}Params`, schema) };
    const required = schema['required'] === undefined ? {} : { required: ['params'] };
    const asked = { ...withProperties(this.query, own), ...required };
    const body = this.schemas.add(`${name}Query`, asked);
    this.paths[queryPath(query.name)] = createPathItem(name, tag, body, reply);
  }
}

/**
 * Prefix of the operation ids and schema names of the `_lock` kind. Client generators drop a leading
 * underscore, so `_GetLock` alone would clash with `GetLock` of an application's kind `lock`.
 */
const LOCK_PREFIX = '_BuiltIn';

const operationIdOf = (name: string): string => name.replace(/^_/, LOCK_PREFIX);
const typeNameOf = (kind: string): string =>
  `${isLockKind(kind) ? LOCK_PREFIX : ''}${toPascalCase(kind)}`;
const tagOf = (kind: string): string => (isLockKind(kind) ? 'built-in locks' : kind);

const EFFECTS: Readonly<Record<DeclaredCommand['effect'], string>> = {
  create: 'Creates the record',
  update: 'Changes an existing record',
  delete: 'Deletes the record',
};

function describeDeclaredCommand({ about, effect, event }: DeclaredCommand): string {
  const summary = `${EFFECTS[effect]}. Readers get the event ${event}.`;
  return about === undefined ? summary : `${about}\n\n${summary}`;
}

const queryPath = (name: string): string => `/api/v1/queries/{namespace}/${name}`;

/**
 * Returns the schema of a request body: the properties specific to one command or query, followed
 * by the properties that all requests share.
 */
function withProperties(envelope: JsonSchema, own: Schemas): JsonSchema {
  return { ...envelope, properties: { ...own, ...(envelope['properties'] as object), ...own } };
}
