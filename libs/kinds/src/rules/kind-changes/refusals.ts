// Refuses the declarations that are valid but cannot work. Only what a declaration adds or changes counts,
// so that a kind which an earlier release has stored can still be applied and changed.
import type { FieldError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { topLevelNameOf } from '../../declared-commands.js';
import { fieldAtPath } from '../../field-paths.js';
import { selectorFieldOf } from '../../filter-conditions.js';
import { queryNames } from '../../names.js';
import { computedFieldsOf } from '../computed-fields/computed-field.js';
import { RESERVED_MESSAGE_NAMES } from '../declared-commands/parse-commands.js';
import { newMistakeErrors } from '../review/mistakes.js';
import { lostEventErrors } from './lost-events.js';

interface RefusalContext {
  /** The kinds that the declaration's conditions may read. The conditions on other kinds are not examined. */
  readonly targets?: readonly KindDeclaration[];
  /** The events of declared commands that the user gives up. */
  readonly dropEvents?: readonly string[] | undefined;
}

/** `was` is null for a new kind. */
export const refusalsOf = (
  was: KindDeclaration | null,
  is: KindDeclaration,
  { targets, dropEvents = [] }: RefusalContext = {},
): FieldError[] => [
  ...hiddenListErrors(was, is),
  ...newMistakeErrors(was, is, targets),
  ...newAssignmentErrors(was, is),
  ...(was ? [...movedSelectorErrors(was, is), ...lostEventErrors(was, is, dropEvents)] : []),
];

function newAssignmentErrors(was: KindDeclaration | null, is: KindDeclaration): FieldError[] {
  const known = was ? [...assignmentErrors(was)].map(({ field }) => field) : [];
  return [...assignmentErrors(is)].filter(({ field }) => !known.includes(field));
}

/** Finds the entries of `set` that the rules of their fields reject whenever they would change a value. */
function* assignmentErrors(kind: KindDeclaration): Generator<FieldError> {
  for (const [name, { effect, set }] of Object.entries(kind.declaredCommands ?? {})) {
    for (const [path, value] of Object.entries(set)) {
      const [field, target] = [`commands.${name}.set.${path}`, fieldAtPath(kind, path)];
      if (value !== null) {
        if (computedFieldsOf(kind).unpaired.some((one) => one.name === topLevelNameOf(path)))
          yield { field, reason: 'is a computed field; set the fields from which it is computed' };
      } else if (
        effect === 'update' &&
        target?.type === 'enum' &&
        target.moves &&
        !target.default
      ) {
        yield { field, reason: 'removes a field that has moves; move it to one of its values' };
      }
    }
  }
}

function hiddenListErrors(was: KindDeclaration | null, is: KindDeclaration): FieldError[] {
  const { list } = queryNames(is);
  if (!RESERVED_MESSAGE_NAMES.has(list) || (was && queryNames(was).list === list)) return [];
  const reason = `gives the list the name of the built-in query ${list}; choose another plural, such as ${is.kind}-records`;
  return [{ field: 'plural', reason }];
}

/** A selector names no field, so it would stay valid and test another one. In a rename, both are equal. */
function movedSelectorErrors(was: KindDeclaration, is: KindDeclaration): FieldError[] {
  const [former, next] = [selectorFieldOf(was), selectorFieldOf(is)];
  if (former === null || next === null || former === next) return [];
  const isCopy = ({ fields }: KindDeclaration): boolean => fields[next]?.from !== undefined;
  if (isCopy(was) || isCopy(is)) return [];
  const remedy = Object.hasOwn(is.fields, former)
    ? `compute ${next} from ${former} with "from"`
    : `keep ${former}`;
  const reason = `would become the field that label selectors test instead of ${former}, also in open watches and caches; ${remedy}`;
  return [{ field: `fields.${next}`, reason }];
}
