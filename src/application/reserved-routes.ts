import { posix } from 'node:path';
import { RequestMapping, RequestMethod, type Type } from '@nestjs/common';
import { MetadataScanner, RouterModule, type ModulesContainer } from '@nestjs/core';
import { createRouteReader, type RouteReader } from '@metad/foundation';

/** Matches the paths of metad's HTTP API. Express ignores case when it routes a request. */
export const API_PATH = /^\/api\/v1(\/|$)/i;

interface Route {
  readonly method: RequestMethod;
  readonly path: string;
}

/** Returns the HTTP routes of the application's modules that lie on paths which the node serves. */
export function findReservedRoutes(
  container: ModulesContainer,
  applicationModules: ReadonlySet<Type>,
): string[] {
  const reader = createRouteReader({
    declareRoute: (value, path, method) =>
      void RequestMapping({ path, method })({}, 'handler', { value }),
    declareModulePath: (module, path) => void new RouterModule(container, [{ path, module }]),
  });
  if (reader === null) return [];
  const ofNode: Route[] = [];
  const ofApplication: Route[] = [];
  for (const { metatype, controllers } of container.values()) {
    const prefix = reader.prefixOf(metatype);
    const routes = [...controllers.keys()].flatMap((type) =>
      routesOf(reader, type as Type, prefix),
    );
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

function routesOf(reader: RouteReader, controller: Type, prefix: string): Route[] {
  const prototype = controller.prototype as Record<string, object>;
  return new MetadataScanner().getAllMethodNames(prototype).flatMap((name) => {
    const handler = prototype[name] ?? {};
    const method = reader.methodOf(handler);
    return reader
      .pathsOf(controller)
      .flatMap((base) =>
        reader
          .pathsOf(handler)
          .map((path) => ({ method, path: posix.join('/', prefix, base, path, '.') })),
      );
  });
}
