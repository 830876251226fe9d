/** Describes what a read model's declaration will get wrong, for the warnings at its start. */
import type { ModelDefinition } from './model-definition.js';
import { quoteName, type TableSet } from './tables/index.js';

/** Concerns a `history` model of a spread namespace, whose replay may meet the same conflict again. */
export function describeUniqueConstraints(model: ModelDefinition, tables: TableSet): string[] {
  const names = tables.definitions
    .flatMap(({ indexes }) => indexes)
    .filter(({ constraint, index }) => constraint !== null || index?.isUnique)
    .map(({ name }) => quoteName(name));
  if (names.length === 0) return [];
  return [
    `${model.title} can fail on valid data under ${names.join(', ')}, because in a spread namespace a ` +
      'unique value can reach its new record before the former one has given it up. Gather the ' +
      'namespace, or remove the constraint',
  ];
}
