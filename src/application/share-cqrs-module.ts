import { Module, type DynamicModule, type Provider, type Type } from '@nestjs/common';
import { CqrsModule } from '@nestjs/cqrs';
import { readModuleImports } from '@metad/foundation';
import type { ApplicationNestComponents } from '../common/extensions.js';
import type { Logger } from '../common/logger.js';
import { NODE_CQRS_MODULE } from '../events/event-bus.module.js';

type Imports = ApplicationNestComponents['imports'];

/**
 * Replaces every import of `CqrsModule` in an application's modules with the node's own. Nest would
 * otherwise create further buses for each form of the import, and it can override a module only in
 * tests. Returns the classes of the application's modules.
 */
export async function shareCqrsModule(
  roots: Imports,
  logger: Pick<Logger, 'warn'>,
): Promise<ReadonlySet<Type>> {
  const modules = new Set<Type>();
  const lists = new Set([roots]);
  for (const imports of lists) {
    for (const [at, imported] of imports.entries()) {
      const definition = await definitionOf(imported);
      // Nest reports an invalid import with its position.
      if (typeof definition?.module !== 'function' || definition === NODE_CQRS_MODULE) continue;
      const { module, providers = [] } = definition;
      if (module === CqrsModule) {
        imports[at] = NODE_CQRS_MODULE;
        if (providers.some(providesPublisher))
          throw new Error(
            "a publisher in the options of CqrsModule would receive nothing, because modules use the node's buses; use an @EventsHandler instead",
          );
        if (providers.some(providesOptions))
          logger.warn(
            "the options of CqrsModule are ignored, because modules use the node's buses",
          );
        continue;
      }
      modules.add(module);
      const declared = readModuleImports(module, Module) as Imports;
      for (const list of [declared, definition.imports]) if (list) lists.add(list);
    }
  }
  return modules;
}

async function definitionOf(imported: Imports[number]): Promise<DynamicModule | undefined> {
  const value = await imported;
  if (typeof value === 'function') return { module: value };
  if (typeof value !== 'object' || value === null) return undefined;
  return 'forwardRef' in value ? definitionOf((value.forwardRef as () => Type)()) : value;
}

const providesOptions = (provider: Provider): boolean =>
  !('useValue' in provider) || Object.keys(provider.useValue as object).length > 0;

const providesPublisher = (provider: Provider): boolean =>
  'useValue' in provider &&
  Object.keys(provider.useValue as object).some((name) => name.endsWith('Publisher'));
