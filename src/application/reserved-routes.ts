import { posix } from 'node:path';
import { RequestMethod, type Type } from '@nestjs/common';
import { MetadataScanner, type ModulesContainer } from '@nestjs/core';

/** Matches the paths of metad's HTTP API. Express ignores case when it routes a request. */
export const API_PATH = /^\/api\/v1(\/|$)/i;

/** The metadata keys of Nest's routes, which the entry point of `@nestjs/common` does not export. */
const METHOD_METADATA = 'method';
const PATH_METADATA = 'path';
const MODULE_PATH = '__module_path__';

interface Route {
  readonly method: RequestMethod;
  readonly path: string;
}

/** Returns the HTTP routes of the application's modules that lie on paths which the node serves. */
export function findReservedRoutes(
  container: ModulesContainer,
  applicationModules: ReadonlySet<Type>,
): string[] {
  const ofNode: Route[] = [];
  const ofApplication: Route[] = [];
  for (const { metatype, controllers } of container.values()) {
    const [prefix = ''] = pathsOf(metatype, MODULE_PATH + container.applicationId);
    const routes = [...controllers.keys()].flatMap((type) => routesOf(type as Type, prefix));
    (applicationModules.has(metatype) ? ofApplication : ofNode).push(...routes);
  }
  return ofApplication
    .filter((route) => API_PATH.test(route.path) || ofNode.some((own) => hides(own, route)))
    .map(({ method, path }) => `${RequestMethod[method]} ${path}`);
}

function hides(own: Route, { method, path }: Route): boolean {
  if (method !== own.method && method !== RequestMethod.ALL) return false;
  const wildcard = own.path.indexOf('*');
  return wildcard < 0 ? path === own.path : path.startsWith(own.path.slice(0, wildcard));
}

function routesOf(controller: Type, prefix: string): Route[] {
  const prototype = controller.prototype as Record<string, object>;
  return new MetadataScanner().getAllMethodNames(prototype).flatMap((name) => {
    const handler = prototype[name] ?? {};
    const method = Reflect.getMetadata(METHOD_METADATA, handler) as RequestMethod;
    return pathsOf(controller).flatMap((base) =>
      pathsOf(handler).map((path) => ({ method, path: posix.join('/', prefix, base, path, '.') })),
    );
  });
}

const pathsOf = (target: object, key: string = PATH_METADATA): string[] =>
  [(Reflect.getMetadata(key, target) as string | string[] | undefined) ?? []].flat();
