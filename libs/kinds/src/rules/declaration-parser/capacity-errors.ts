import type { FieldError } from '@metad/contract';
import type { CapacityUse, KindDeclaration } from '../../declaration.js';
import {
  ancestorsOf,
  capacityUsesOf,
  intermediateKindNames,
  pathOfUse,
  remainderFields,
  usesOfAncestors,
} from '../capacity-fields.js';
import { referenceAdvice } from './parse-capacity-uses.js';

/** Checks that every use without a reference names a remainder of a required ancestor. */
export const unknownRemainderErrors = (
  child: KindDeclaration,
  others: readonly KindDeclaration[],
): FieldError[] =>
  usesOfAncestors(child).flatMap((use) => {
    const reason = whyNotRequiredAncestor(child, use, others) ?? whyNotRemainder(use, others);
    return reason === null ? [] : [{ field: pathOfUse(use), reason }];
  });

function whyNotRequiredAncestor(
  child: KindDeclaration,
  use: CapacityUse,
  others: readonly KindDeclaration[],
): string | null {
  const names = ancestorsOf(child, others).map(({ kind }) => kind);
  if (!names.includes(use.kind))
    return `${use.kind} is not an ancestor of ${child.kind}, whose ancestors are ${names.join(', ')}; ${referenceAdvice(child, use)}`;
  const between = names.slice(0, names.indexOf(use.kind));
  const optional = others.find(({ kind, parent }) => between.includes(kind) && !parent?.required);
  return optional ? `needs required: true for the parent of ${optional.kind}` : null;
}

/** Returns the reason if a declaration of the consumed kind lacks the remainder, and otherwise null. */
export function whyNotRemainder(
  { kind, remainder }: CapacityUse,
  declarations: readonly KindDeclaration[],
): string | null {
  const known = declarations
    .filter((one) => one.kind === kind)
    .map((one) => remainderFields(one).map((field) => field.remainder))
    .find((names) => !names.includes(remainder));
  if (known === undefined) return null;
  return `must name a field of ${kind} that has remainderOf; it has ${known.join(', ') || 'none'}`;
}

/** Checks that a changed kind keeps the remainders and the required parent that consumers need. */
export function* consumedRemainderErrors(
  { kind, fields, parent }: KindDeclaration,
  others: readonly KindDeclaration[],
): Generator<FieldError> {
  for (const consumer of others) {
    for (const { field, kind: used, remainder } of capacityUsesOf(consumer)) {
      if (used !== kind || fields[remainder] !== undefined) continue;
      const user = field === undefined ? 'the' : `the field ${field} of`;
      const reason = `cannot be removed while ${user} kind ${consumer.kind} consumes it`;
      yield { field: `fields.${remainder}`, reason };
    }
    if (parent?.required || !intermediateKindNames(consumer).includes(kind)) continue;
    const reason = `must stay true while kind ${consumer.kind} consumes a remainder of ${consumer.ancestors?.at(-1)?.kind}`;
    yield { field: 'parent.required', reason };
  }
}
