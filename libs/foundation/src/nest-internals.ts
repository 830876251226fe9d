/**
 * All code of the client and the server that depends on private parts of Nest. Callers pass Nest's
 * public exports in, so this library does not depend on Nest.
 *
 * Nest has no public way to read the arguments of its decorators, or the scope and the module of a
 * provider. Reading them lets an application handle metad's events with plain `@EventsHandler` and
 * `@Saga`, lets its modules share the node's buses, and lets a node reject routes that it would hide.
 *
 * Each metadata key is found by applying the public decorator to a probe, so a renamed key does no
 * harm. If the routes have an unknown shape, a node warns and leaves them to Nest. Any other unknown
 * shape fails the start, because a checkpoint would pass the events of a handler that was not found.
 */
import { isObject } from './is-object.js';
import { unknownShapeError, warnOfUnknownShape } from './unknown-shape.js';

type Class = new (...args: never[]) => object;

/** The functions of `reflect-metadata`, which Nest loads. */
const metadata = Reflect as unknown as {
  getMetadata(key: unknown, target: object): unknown;
  getMetadataKeys(target: object): unknown[];
};

/** Returns the key under which `target` has a value that `matches`, or undefined. */
const findKey = (target: object, matches: (value: unknown) => boolean): unknown =>
  metadata.getMetadataKeys(target).find((key) => matches(metadata.getMetadata(key, target)));

/** Returns a reader of the list in which a decorator stores the item that `apply` returns. */
function listReader<Decorator extends object>(
  name: string,
  apply: (decorator: Decorator, probe: Class) => unknown,
): (type: object, decorator: Decorator) => unknown[] {
  const keys = new WeakMap<Decorator, unknown>();
  return (type, decorator) => {
    if (!keys.has(decorator)) {
      const probe = class {};
      const item = apply(decorator, probe);
      const key = findKey(probe, (value) => Array.isArray(value) && value.includes(item));
      if (key === undefined) throw unknownShapeError('Nest', `the metadata of ${name}`);
      keys.set(decorator, key);
    }
    return (metadata.getMetadata(keys.get(decorator), type) ?? []) as unknown[];
  };
}

/** Returns the arguments of a class's `@EventsHandler`. */
export const readHandledEvents = /* @__PURE__ */ listReader<(event: Class) => ClassDecorator>(
  '@EventsHandler',
  (decorator, probe) => {
    const event = class {};
    decorator(event)(probe);
    return event;
  },
);

/** Returns the names of a class's properties that have `@Saga`. */
export const readSagas = /* @__PURE__ */ listReader<() => PropertyDecorator>(
  '@Saga',
  (decorator, probe) => {
    decorator()(probe.prototype as object, 'probe');
    return 'probe';
  },
);

/** Returns the `imports` of a class's `@Module`. Nest sees later changes of the list. */
export const readModuleImports = /* @__PURE__ */ listReader<
  (options: { imports: Class[] }) => ClassDecorator
>('@Module', (decorator, probe) => {
  const imported = class {};
  decorator({ imports: [imported] })(probe);
  return imported;
});

/** A provider or controller of an application. */
export interface NestProvider {
  readonly token: unknown;
  readonly instance: unknown;
  /** The class or the factory that Nest calls, or null for a value. */
  readonly metatype: unknown;
  /** True for `useExisting`. */
  readonly isAlias: boolean;
  /** False if the provider or one of its dependencies is request-scoped. */
  readonly isStatic: boolean;
  /** True if Nest creates the provider once, and not per request or consumer. */
  readonly isSingleton: boolean;
  /** Returns the instances of the modules that the provider's own module imports. */
  importedModules(): unknown[];
}

/** Returns the instances of all providers of a testing module, which has no public way to list them. */
export function providerInstancesOf(application: object): unknown[] {
  const container: unknown = Reflect.get(application, 'container');
  if (!isObject(container) || typeof container['getModules'] !== 'function')
    throw unknownShapeError('Nest', 'the container of a testing module');
  const getModules = container['getModules'] as () => Map<
    string,
    { providers: Map<unknown, object> }
  >;
  const modules = getModules.call(container);
  return [...modules.values()].flatMap(({ providers }) =>
    Array.from(providers.values(), (wrapper) => describeProvider(wrapper).instance),
  );
}

/** Describes one of the wrappers that `DiscoveryService` returns. */
export function describeProvider(wrapper: object): NestProvider {
  const fields = wrapper as Record<string, unknown>;
  const { token, instance, metatype, isAlias, isTransient, isDependencyTreeStatic, host } = fields;
  if (
    !('instance' in wrapper && 'token' in wrapper) ||
    typeof isAlias !== 'boolean' ||
    typeof isTransient !== 'boolean' ||
    typeof isDependencyTreeStatic !== 'function'
  )
    throw unknownShapeError('Nest', 'the description of a provider');
  // Older versions of Nest keep the first answer, even from before the dependencies were resolved.
  const isStatic = (): boolean => isDependencyTreeStatic.call(wrapper) === true;
  const importedModules = (): unknown[] => {
    if (!isObject(host) || !(host['imports'] instanceof Set))
      throw unknownShapeError('Nest', 'the module of a provider');
    return Array.from(host['imports'] as Set<{ instance: unknown }>, (module) => module.instance);
  };
  return {
    token,
    instance,
    metatype,
    isAlias,
    get isStatic() {
      return isStatic();
    },
    get isSingleton() {
      return isStatic() && !isTransient;
    },
    importedModules,
  };
}

/** Returns the token under which `@nestjs/typeorm` provides a data source that has a name. */
export const namedDataSourceToken = (name: string): string => `${name}DataSource`;

/** Nest's public ways to declare a route, each applied to one target. */
export interface RouteDeclarations {
  /** Gives a controller's method the path and the HTTP method. */
  declareRoute(handler: object, path: string, method: number): void;
  /** Gives a module the path, as `RouterModule` does. */
  declareModulePath(module: Class, path: string): void;
}

export interface RouteReader {
  /** Returns the paths of a controller or a handler. */
  pathsOf(target: object): string[];
  methodOf(handler: object): number;
  prefixOf(module: object): string;
}

/** Returns null, with a warning, if Nest stores routes in an unknown way. */
export function createRouteReader(nest: RouteDeclarations): RouteReader | null {
  const [handler, module, path, method] = [(): void => {}, class {}, '/probe', 1];
  nest.declareRoute(handler, path, method);
  nest.declareModulePath(module, path);
  const pathKey = findKey(handler, (value) => value === path);
  const methodKey = findKey(handler, (value) => value === method);
  const prefixKey = findKey(module, (value) => value === path);
  if ([pathKey, methodKey, prefixKey].includes(undefined)) {
    const consequence = "the application's routes are not compared with those of the node";
    warnOfUnknownShape('Nest', 'the metadata of routes', consequence);
    return null;
  }
  return {
    pathsOf: (target) => [metadata.getMetadata(pathKey, target) ?? []].flat() as string[],
    methodOf: (target) => metadata.getMetadata(methodKey, target) as number,
    prefixOf: (target) => (metadata.getMetadata(prefixKey, target) ?? '') as string,
  };
}
