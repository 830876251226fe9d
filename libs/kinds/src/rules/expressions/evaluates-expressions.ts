import { memoizeByObject } from '@metad/foundation';
import { findDeclaredCommand } from '../../declared-commands.js';
import type { ValidatedCommandStep } from '../validate-command.js';
import { hasChecks } from '../checks/kind-checks.js';
import { convertsRecords } from '../computed-fields/convert-record.js';
import type { KindDefinition } from '../kind.js';
import { hasConditions } from '../references/conditions.js';

const traitsOf = memoizeByObject((kind: KindDefinition) => ({
  hasExpressions: [kind, kind.next].some(
    (one) => one && [hasChecks, hasConditions, convertsRecords].some((has) => has(one.declaration)),
  ),
}));

/** Returns true if a step is a declared command, or writes to a kind whose current or pending declaration has expressions. */
export const evaluatesExpressions = ({
  registered: { kind, definition },
}: ValidatedCommandStep): boolean =>
  (definition.grows && traitsOf(kind).hasExpressions) ||
  findDeclaredCommand(kind.declaration, definition.name) !== undefined;
