import type { KindKeys } from '@metad/contract';
import type { KindRegistry } from './registry/kind-registry.js';

/** Returns the keys of the kinds that have one of the commands. */
export function keysOfCommands(registry: KindRegistry, names: readonly string[]): KindKeys[] {
  const kinds = new Set(
    names.flatMap(
      (name) => (registry.command(name)?.kind ?? registry.kind(name))?.declaration ?? [],
    ),
  );
  return [...kinds].map(({ kind, key, partitionKey, commands }) => ({
    kind,
    key,
    partitionKey,
    commands: Object.keys(commands),
  }));
}
