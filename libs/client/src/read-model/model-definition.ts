import type { Type } from '@nestjs/common';
import { ALL_NAMESPACES, READ_MODEL_LIMITS } from '@metad/contract';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import {
  boolean,
  checkOptions,
  integer,
  optional,
  type Check,
} from '../coordination/check-options.js';
import { timerMsMax } from '../coordination/lease.js';
import type { EventConstructor } from '../cqrs/event-arguments.js';
import { selectorsOf, type EventSelector } from '../cqrs/event-classes.js';
import { eventClassesOf, hasSkipReplays, READ_MODEL_METADATA } from '../cqrs/event-listeners.js';
import type { GeneratedDeclaration } from '../watch/watch-types.js';
import type { ModelIdentity, FeedName } from './model-state.js';
import type { ReadModelHandler, ReadModelOptions } from './read-model.decorator.js';
import type { EntityType } from './tables/index.js';

/** The checked declaration of a class with `@ReadModel`. */
export interface ModelDefinition extends ReadModelOptions {
  readonly className: string;
  /** Names the model in messages. */
  readonly title: string;
  /** Selects the class as which the model receives a change, for each type of change that it may handle. */
  readonly events: ReadonlyMap<string, EventSelector>;
  /** The declarations of the events' kinds, by the kinds' names. */
  readonly kinds: ReadonlyMap<string, GeneratedDeclaration>;
  /** The event as which a `records` model receives a record of a snapshot, for each kind that has one. */
  readonly putEvents: ReadonlyMap<string, string>;
}

/** PostgreSQL silently shortens a longer name. */
const schemaNameLengthMax = 63;

export const nameCheck: Check = (value) =>
  typeof value === 'string' && /^[a-z][a-z0-9_-]*$/.test(value)
    ? null
    : 'must be a lower-case letter, followed by such letters, digits, hyphens or underscores';

export const feedTitleOf = ({ title }: ModelDefinition, feed: FeedName): string =>
  feed === 'live' ? title : `the job of ${title}`;

export const isReadModelClass = (type: unknown): type is Type =>
  typeof type === 'function' && Reflect.hasMetadata(READ_MODEL_METADATA, type);

/** Reads the decorators of a class. Throws an error that names the class and the cause. */
export function defineModel(type: Type): ModelDefinition {
  const className = type.name;
  if (!isReadModelClass(type)) throw new Error(`${className} has no @ReadModel decorator`);
  const options = Reflect.getMetadata(READ_MODEL_METADATA, type) as ReadModelOptions;
  checkOptions(`@ReadModel of ${className}`, options, {
    name: nameCheck,
    version: integer(1, READ_MODEL_LIMITS.versionMax),
    entities: (value) => (Array.isArray(value) && value.length > 0 ? null : 'must list an entity'),
    needs: (value) =>
      value === 'records' || value === 'history' ? null : "must be 'records' or 'history'",
    over: optional((value) => (value === ALL_NAMESPACES ? null : `must be '${ALL_NAMESPACES}'`)),
    shared: optional((value) =>
      Array.isArray(value) && value.every((entity: EntityType) => options.entities.includes(entity))
        ? null
        : 'must be a list of some of the entities',
    ),
    isolate: optional((value) =>
      value === true && options.over === undefined
        ? `needs over: '${ALL_NAMESPACES}', because it separates the namespaces of such a model`
        : boolean(value),
    ),
    handlerTimeoutMs: optional((value) =>
      options.isolate === true ? integer(1, timerMsMax)(value) : 'needs isolate: true',
    ),
  });
  const classes = eventClassesOf(type);
  if (classes.length === 0) throw new Error(`${className} needs @EventsHandler with its events`);
  if (hasSkipReplays(type)) {
    throw new Error(`${className} cannot use @SkipReplays, because a replay builds its tables`);
  }
  const declarations = new Set(classes.map((event) => declarationOf(event, className)));
  const events = new Map(selectorsOf(classes));
  if (options.needs === 'records') {
    refuseDeclaredEvents(classes, className);
    requireStandardEvents(declarations, events, className);
  }
  const putEvents = [...declarations].flatMap(({ kind, events: effects = {} }) => {
    // The standard event of a put is the last one.
    const put = Object.keys(effects).findLast(
      (name) => effects[name] === 'put' && events.has(name),
    );
    return put === undefined ? [] : [[kind, put] as const];
  });
  return {
    ...options,
    className,
    title: `read model ${options.name}`,
    events,
    kinds: new Map([...declarations].map((declaration) => [declaration.kind, declaration])),
    putEvents: new Map(putEvents),
  };
}

function refuseDeclaredEvents(classes: readonly EventConstructor[], className: string): void {
  const event = classes.find(({ carriers }) => carriers !== undefined);
  if (event?.carriers === undefined) return;
  throw new Error(
    `${className} cannot handle ${event.name} with needs: 'records', because a snapshot does not show ` +
      `which commands changed a record. Use needs: 'history', or handle ${[...event.carriers.keys()].join(' and ')}`,
  );
}

/** Every event changes its record, so tables that ignore one would keep a row that is outdated. */
function requireStandardEvents(
  declarations: ReadonlySet<GeneratedDeclaration>,
  handled: ModelDefinition['events'],
  className: string,
): void {
  const missing = [...declarations]
    .flatMap(({ events = {} }) => Object.keys(events))
    .filter((name) => !handled.has(name));
  if (missing.length === 0) return;
  throw new Error(
    `${className} must also handle ${missing.join(', ')}, because with needs: 'records' its rows would ` +
      'otherwise differ from the records. List each event in @EventsHandler, and write the row from ' +
      'change.record, or delete the row if that is null',
  );
}

function declarationOf(event: EventConstructor, className: string): GeneratedDeclaration {
  const { happens = '', declaration } = event;
  const found =
    declaration ?? BUILT_IN_DECLARATIONS.find(({ events }) => Object.hasOwn(events, happens));
  if (found !== undefined) return found;
  throw new Error(
    `${className} cannot handle ${event.name}, because a read model receives only the events of kinds`,
  );
}

/** Throws unless the provider has the methods that its definition needs. */
export function checkHandler(model: ModelDefinition, handler: Partial<ReadModelHandler>): void {
  const missing = (method: string, reason: string): Error =>
    new Error(`${model.className} needs the method ${method}, ${reason}`);
  if (handler.handle === undefined) throw missing('handle', 'which receives its events');
  if (model.needs === 'history' && handler.onErased === undefined) {
    throw missing('onErased', 'which decides what its tables keep of an erased record');
  }
  if (model.needs === 'history' && model.over && handler.onNamespaceErased === undefined) {
    throw missing('onNamespaceErased', 'which decides what its tables keep of an erased namespace');
  }
  const kind = [...model.kinds.keys()].find((one) => !model.putEvents.has(one));
  if (model.needs === 'records' && kind !== undefined && handler.onBase === undefined) {
    throw missing('onBase', `because it handles no event that puts a record of the kind ${kind}`);
  }
}

/** Returns the namespace that the model reads and, with `over`, the one in which it registers. */
export function scopeOf(
  { over, needs, className }: ModelDefinition,
  own: string,
): Pick<ModelIdentity, 'namespace' | 'home'> {
  // Such a model could remove an erased namespace only by a rebuild, which a trimmed log prevents.
  if (over === undefined && own === ALL_NAMESPACES && needs === 'history') {
    throw new Error(
      `${className} needs the history, so with a client of ${own} it could keep the rows of an erased namespace. ` +
        `Give the client a home namespace, and the model over: '${own}' and the method onNamespaceErased. ` +
        'The model keeps its version and its rows',
    );
  }
  if (over === undefined) return { namespace: own };
  if (own !== ALL_NAMESPACES) return { namespace: over, home: own };
  throw new Error(
    `${className} has the option over, so its client needs a home namespace instead of ${own}`,
  );
}

/** Returns the beginning that the names of the schemas of all of a model's versions share. */
export const schemaStemOf = (prefix: string, name: string): string =>
  `${prefix}${name}_v`.replaceAll('-', '_');

export const buildSchemaOf = (live: string): string => `${live}_build`;

export function schemasOf(prefix: string, model: ModelDefinition): { live: string; build: string } {
  const live = `${schemaStemOf(prefix, model.name)}${model.version}`;
  const build = buildSchemaOf(live);
  if (build.length <= schemaNameLengthMax) return { live, build };
  throw new Error(
    `${model.title} needs a shorter name, because ${build} exceeds ${schemaNameLengthMax} characters`,
  );
}
