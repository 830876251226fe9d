// Evaluates checks: a value's own before those of its parts, in the order of the declaration. The
// first rejection is stored as a command's outcome, so that order must not change.
import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual, rejection, type JsonRecordData, type Rejection } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import { isBeingDeleted, secretFieldNames, type KindDeclaration } from '../../index.js';
import { causeOf, causeOfResult } from '../expressions/evaluation-error.js';
import { CHECK_LIMITS } from '../expressions/expression-limits.js';
import { meteredInput, type Bindings } from '../expressions/metering.js';
import { WorkBudget, type EntryContext } from '../expressions/work-budget.js';
import { normalizeFieldValues, withDefaults } from '../field-values.js';
import { keyPath } from '../key-path.js';
import { withoutUndeclaredNestedFields } from '../removed-fields.js';
import { checkTreesOf, recordAsField, type Check, type CheckTree } from './kind-checks.js';

interface Failure {
  readonly check: Check;
  /** The path of `self`, such as `.rules[0].host`. It is empty for the record. */
  readonly path: string;
  readonly self: unknown;
  /** Why the expression gave no Boolean result, or null if it gave false. */
  readonly cause: string | null;
}

/**
 * Runs the checks without `oldSelf` on data that has the declared types. `context` identifies the
 * log entry that pays for the work.
 */
export function checkInvariants(
  kind: KindDeclaration,
  data: JsonRecordData,
  context?: EntryContext,
): Rejection | null {
  const { invariants } = checkTreesOf(kind);
  return invariants && run(invariants, withDefaults(kind.fields, data), undefined, context);
}

/**
 * Runs the checks with `oldSelf` on the values that a write changes. A rewrite changes none. If only
 * secret fields change, only the checks of the kind that bind secrets run.
 */
export function checkTransitions(
  kind: KindDeclaration,
  before: JsonRecordData | null,
  after: JsonRecordData,
  context?: EntryContext,
): Rejection | null {
  if (before === null) return null;
  const { transitions } = checkTreesOf(kind);
  if (transitions === null || isBeingDeleted(kind, before)) return null;
  const old = normalizeFieldValues(kind.fields, withoutUndeclaredNestedFields(before, kind));
  const names = Object.keys(recordAsField(kind).fields);
  const isChanged = (name: string): boolean => !isJsonEqual(old[name], after[name]);
  if (names.some(isChanged)) return run(transitions, after, old, context);
  const bindsByDefault = (context?.level ?? Infinity) >= LEVEL_OF.boundSecrets;
  const checks = transitions.checks.filter(({ bindsSecrets }) => bindsSecrets ?? bindsByDefault);
  if (checks.length === 0 || !secretFieldNames(kind).some(isChanged)) return null;
  return run({ ...transitions, checks }, after, old, context);
}

/**
 * Returns the rejection that a check with `oldSelf` gives a patch of `data` even if the patch changes
 * nothing that the check reads. A check that is merely false for complete data does not count,
 * because it demands a change, as `self.revision > oldSelf.revision` does, or forbids one on purpose.
 */
export function checkPatchable(kind: KindDeclaration, data: JsonRecordData): Rejection | null {
  const { transitions } = checkTreesOf(kind);
  if (transitions === null || isBeingDeleted(kind, data)) return null;
  const budget = WorkBudget.within(undefined, CHECK_LIMITS);
  const find = (tree: CheckTree, self: unknown, path: string): Failure | null => {
    const parts = isObject(self) ? self : {};
    for (const check of tree.checks) {
      const failure = findOwnFailure({ ...tree, checks: [check] }, self, self, budget);
      const lacksInput = check.inputs.some((input) => parts[input] === undefined);
      if (failure !== null && (failure.cause !== null || lacksInput)) return { ...failure, path };
    }
    for (const [name, member] of tree.members) {
      const failure =
        parts[name] === undefined ? null : find(member, parts[name], `${path}.${name}`);
      if (failure !== null) return failure;
    }
    return null;
  };
  const stored = normalizeFieldValues(kind.fields, withoutUndeclaredNestedFields(data, kind));
  const failure = find(transitions, stored, '');
  return failure && toRejection(failure, budget);
}

function run(
  tree: CheckTree,
  self: unknown,
  old: unknown,
  context?: EntryContext,
): Rejection | null {
  const budget = WorkBudget.within(context, CHECK_LIMITS);
  const failure = findFailure(tree, self, old, budget);
  return failure && toRejection(failure, budget);
}

/** `old` is undefined in a tree of invariants. */
function findFailure(
  tree: CheckTree,
  self: unknown,
  old: unknown,
  budget: WorkBudget,
): Failure | null {
  const own = findOwnFailure(tree, self, old, budget);
  if (own !== null) return own;
  const parts = self as JsonRecordData;
  for (const [name, member] of tree.members) {
    const [is, was] = [parts[name], (old as JsonRecordData | undefined)?.[name]];
    if (is === undefined) continue;
    if (old !== undefined && (was === undefined || isJsonEqual(was, is))) continue;
    const failure = findFailure(member, is, was, budget);
    if (failure !== null) return { ...failure, path: `.${name}${failure.path}` };
  }
  if (tree.items === null) return null;
  for (const key of Array.isArray(self) ? self.keys() : Object.keys(parts).sort()) {
    const failure = findFailure(tree.items, parts[key], undefined, budget);
    if (failure === null) continue;
    const step = typeof key === 'number' ? `[${key}]` : keyPath('', key);
    return { ...failure, path: step + failure.path };
  }
  return null;
}

/** Converts the value to CEL once for all of its checks. */
function findOwnFailure(
  { checks, type }: CheckTree,
  self: unknown,
  old: unknown,
  budget: WorkBudget,
): Failure | null {
  let bindings: Bindings | undefined;
  for (const check of checks) {
    try {
      bindings ??= {
        self: meteredInput(self, type, budget),
        oldSelf: old === undefined ? null : meteredInput(old, type, budget),
      };
      const result = check.run(bindings, budget);
      if (result !== true) return { check, path: '', self, cause: causeOfResult(result) };
    } catch (error) {
      return { check, path: '', self, cause: causeOf(error) };
    }
  }
  return null;
}

function toRejection({ check, path, self, cause }: Failure, budget: WorkBudget): Rejection {
  const { name, inputs } = check;
  const field = path.slice(1);
  const details = { check: name, ...(field === '' ? { fields: inputs } : { field }) };
  const absent = inputs.filter((input) => (self as JsonRecordData)[input] === undefined);
  return checkRejection(check, { subject: field, details, cause, absent }, budget);
}

interface FailureReport extends Pick<Failure, 'cause'> {
  /** The field or target with which the message begins. It may be empty. */
  readonly subject: string;
  readonly details: Readonly<Record<string, unknown>>;
  /** The inputs that have no value. */
  readonly absent: readonly string[];
}

/** Occurs in the message of a rejection whose check gave neither true nor false. */
export const NOT_EVALUATED = '(the check cannot be evaluated';

export function checkRejection(
  check: Check,
  { subject, details, cause, absent }: FailureReport,
  budget: WorkBudget,
): Rejection {
  const { name, rule } = check;
  const prefix = subject === '' ? '' : `${subject}: `;
  if (budget.exceededMax !== null) return budget.rejectionOf(`${prefix}the check ${name}`, details);
  const demand = `the check ${name} requires ${rule.trim().replace(/\s+/g, ' ')}`;
  const reject = (text: string): Rejection =>
    rejection('RULE_VIOLATED', 'check', prefix + text, details);
  if (cause === null) return reject(check.message ?? demand);
  // The declared message says that the rule is false, which a failed evaluation has not shown.
  if (budget.reportsCauses) return reject(`${demand} ${NOT_EVALUATED}; ${cause})`);
  const hint = absent.length === 0 ? '' : `; there is no ${absent.join(' and no ')}`;
  return reject(`${check.message ?? demand} ${NOT_EVALUATED}${hint})`);
}
