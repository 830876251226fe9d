import { Injectable } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';
import type { ProjectionDefinition } from './projection-handler.js';
import { getProjectionDefinition } from './projection.decorator.js';

/** Finds the application's projections through Nest's discovery service. */
@Injectable()
export class ProjectionRegistry {
  constructor(private readonly discovery: DiscoveryService) {}

  /** Returns all projections, sorted by name. Throws if two have the same name or table. */
  definitions(): readonly ProjectionDefinition[] {
    const instances = this.discovery
      .getProviders()
      .map((wrapper): unknown => wrapper.instance)
      .filter((instance): instance is object => typeof instance === 'object' && instance !== null);
    return sortAndValidateProjections(
      [...new Set(instances)].flatMap((i) => getProjectionDefinition(i) ?? []),
    );
  }
}

/** Sorts projections by name. Throws if two of them have the same name or table. */
export function sortAndValidateProjections(
  definitions: readonly ProjectionDefinition[],
): readonly ProjectionDefinition[] {
  rejectDuplicates(definitions.map((definition) => definition.name));
  rejectDuplicates(definitions.flatMap((d) => d.tables.map((table) => table.name)));
  return [...definitions].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function rejectDuplicates(names: readonly string[]): void {
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated) throw new TypeError(`two projections use the same name or table: ${repeated}`);
}
