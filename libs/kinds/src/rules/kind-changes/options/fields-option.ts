// The parts of the row `fields` of `KIND_OPTIONS`, which applies `FIELD_OPTIONS` at every depth.
import { LEVEL_OF, type FieldError } from '@metad/contract';
import {
  isOptionalField,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../../declaration.js';
import { lifecycleFieldsOf } from '../../../managed-fields.js';
import { changesCapacity, remainderFields } from '../../capacity-fields.js';
import { hasChecks } from '../../checks/kind-checks.js';
import { computedFieldsOf } from '../../computed-fields/computed-field.js';
import { computedFieldChangeErrors } from '../../computed-fields/declaration-errors.js';
import { DECLARATION_LIMITS } from '../../declaration-parser/declaration-limits.js';
import type {
  SubmittedField,
  ValidatedKindProperties,
} from '../../declaration-parser/declaration-schema.js';
import { walkFields, type DeclaredFields } from '../../declaration-parser/parse-fields.js';
import { rulesUnder, type LevelRequirement, type LoosenedRule } from './declaration-option.js';
import { FIELD_OPTIONS, hasDefault } from './field-options.js';
import { pairFields, someFieldPair } from './field-pairs.js';
import { commonPaths } from './moved-rules.js';
import { losesUse } from './lost-uses.js';

const OPTIONS = Object.entries(FIELD_OPTIONS);

export function* fieldLevels({ fields }: ValidatedKindProperties): Generator<LevelRequirement> {
  const all = [...walkFields(fields as DeclaredFields, 'fields')];
  for (const [path, field] of all) {
    if (path.includes('_')) yield [path, LEVEL_OF.richDeclarations];
    for (const [name, { level, levelIn }] of OPTIONS) {
      if (name in field) yield [`${path}.${name}`, levelIn?.(field as SubmittedField) || level];
    }
  }
  const { level3AllFieldsMax } = DECLARATION_LIMITS;
  if (all.length > level3AllFieldsMax) {
    yield [`fields (more than ${level3AllFieldsMax} at all depths)`, LEVEL_OF.largeDeclarations];
  }
}

export const hasStricterFields = (before: KindDeclaration, after: KindDeclaration): boolean =>
  changesCapacity(before, after) ||
  someFieldPair(before, after, ({ was, is, isRepeated }) => {
    if (is === undefined) return true;
    // A new default in every item of a list or a map can exceed the size limit on omitted defaults.
    // Checks read defaults, so a new default can change their results for existing records.
    if (was === undefined)
      return (
        !isOptionalField(is) ||
        is.from !== undefined ||
        ((isRepeated || hasChecks(after)) && hasDefault(is))
      );
    return OPTIONS.some(([, { isStricter }]) => isStricter(was, is));
  });

export const rewritesFields = (before: KindDeclaration, after: KindDeclaration): boolean =>
  changesCapacity(before, after) ||
  someFieldPair(before, after, ({ was, is }) => {
    if (was === undefined) return is?.from !== undefined;
    // Records store the default of a removed field, which must be dropped.
    if (is === undefined) return hasDefault(was);
    return OPTIONS.some(([, { rewrites }]) => rewrites(was, is));
  });

export const loosenedFieldRules = (
  before: KindDeclaration,
  after: KindDeclaration,
): LoosenedRule[] =>
  [...pairFields(before.fields, after.fields)].flatMap(({ path, was, is }) => {
    if (was === undefined) return [];
    const name = path.replace('fields.', '');
    const partner = computedFieldsOf(before).all.find((field) => field.name === name)?.partner;
    const successor = partner ? after.fields[partner.name] : undefined;
    // The end of a pair removes both expressions, which leaves no two values that could diverge.
    const endsPair = partner && (is === undefined || successor === undefined);
    const now = is ?? remainingRulesOf(was, successor);
    const kept = [endsPair && 'from', keepsRemainder(before, after, name) && 'remainderOf'];
    const loosened = OPTIONS.flatMap(([option, { loosens }]) =>
      kept.includes(option) ? [] : rulesUnder(`${name}.${option}`, loosens(was, now)),
    );
    if (!losesUse(before, after, name)) return loosened;
    const effect = 'the value no longer counts against its former capacity';
    return [...loosened, { field: `${name}.consumes`, effect }];
  });

/** Returns true if a field is the same remainder afterwards, except for a move within a pair. */
function keepsRemainder(before: KindDeclaration, after: KindDeclaration, name: string): boolean {
  const [was, is] = [before, after].map(
    (kind) => remainderFields(kind).find(({ remainder }) => remainder === name)?.capacity,
  );
  const common = commonPaths(before, after);
  return was !== undefined && is !== undefined && common(was) === common(is);
}

/**
 * Returns a removed field without the rules that are lost with it: those that its successor lacks, or
 * else those that bind other records. The limits of a successor may have another unit.
 */
function remainingRulesOf(was: FieldDeclaration, successor?: FieldDeclaration): FieldDeclaration {
  const isKept = ([option]: [string, unknown]): boolean =>
    successor === undefined ? option !== 'remainderOf' : option === 'values' || option in successor;
  return Object.fromEntries(Object.entries(was).filter(isKept)) as unknown as FieldDeclaration;
}

export function permanentFieldErrors(
  before: KindDeclaration,
  after: KindDeclaration,
): FieldError[] {
  const errors = [...managedNameErrors(before, after), ...computedFieldChangeErrors(before, after)];
  for (const { path, was, is } of pairFields(before.fields, after.fields)) {
    if (!was || !is || was.managed !== is.managed) continue;
    for (const { field, reason } of OPTIONS.flatMap(([, { permanent }]) => permanent(was, is))) {
      errors.push({ field: `${path}.${field}`, reason });
    }
  }
  return errors;
}

/** Returns an error for each field that is managed in one declaration and ordinary in the other. */
export function managedNameErrors(before: KindDeclaration, after: KindDeclaration): FieldError[] {
  return Object.entries(after.fields).flatMap(([name, is]) => {
    const was = before.fields[name];
    if (was === undefined || was.managed === is.managed) return [];
    const option = (['reconciled', 'finalizers', 'cascade', 'lastError'] as const).find(
      (one) => name in lifecycleFieldsOf({ [one]: after[one] }),
    );
    const field = option ?? `fields.${name}`;
    const reason = `cannot make the existing field ${name} ${is.managed ? 'managed' : 'ordinary'}; remove that field in a change of its own first`;
    return [{ field, reason }];
  });
}
