import { memoizeByObject } from '@metad/foundation';
import type { ValidatedCommandStep } from '../check-command.js';
import { hasChecks } from '../checks/kind-checks.js';
import { convertsRecords } from '../computed/convert-record.js';
import type { KindDefinition } from '../kind.js';
import { hasConditions } from '../references/conditions.js';

const traitsOf = memoizeByObject((kind: KindDefinition) => ({
  hasExpressions: [kind, kind.next].some(
    (one) => one && [hasChecks, hasConditions, convertsRecords].some((has) => has(one.declaration)),
  ),
}));

/** Returns true if a step writes to a kind whose current or pending declaration has expressions. */
export const evaluatesExpressions = ({ registered }: ValidatedCommandStep): boolean =>
  registered.definition.grows && traitsOf(registered.kind).hasExpressions;
