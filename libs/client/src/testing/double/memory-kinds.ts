import { invalidArgumentError } from '@metad/contract';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import {
  ActiveKinds,
  buildKindDefinition,
  BUILT_IN_KINDS,
  KindRegistry,
  referenceTargetErrors,
  withRecordValidation,
} from '@metad/kinds/rules';
import { toWrittenKind } from './written-kind.js';

/**
 * Returns the initial kinds. Those that a file could declare are applied, so that they can change.
 * The others are compiled in, together with their ancestors.
 */
export function createMemoryKinds(kinds: readonly KindDeclaration[]): ActiveKinds {
  const errors = kinds.flatMap((one) =>
    referenceTargetErrors(one, [...BUILT_IN_DECLARATIONS, ...kinds]),
  );
  if (errors.length > 0) throw invalidArgumentError(errors);
  const declarable = new Map(
    kinds.flatMap((one, at) => {
      const written = toWrittenKind(one, [...BUILT_IN_DECLARATIONS, ...kinds.slice(0, at)]);
      return written === null ? [] : [[one, written] as const];
    }),
  );
  const compileWithAncestors = ({ parent }: KindDeclaration): void => {
    const found = kinds.find(({ kind }) => kind === parent?.kind);
    if (found !== undefined && declarable.delete(found)) compileWithAncestors(found);
  };
  for (const one of kinds) if (!declarable.has(one)) compileWithAncestors(one);
  const compiled = kinds
    .filter((one) => !declarable.has(one))
    .map((one) => withRecordValidation(buildKindDefinition(one)));
  const applied = [...declarable].map(([{ kind }, written], at) => {
    return { kind, written, since: at + 1, generation: at + 1 };
  });
  const registry = new KindRegistry([...BUILT_IN_KINDS.kinds, ...compiled]);
  return ActiveKinds.only(registry).following({ generation: applied.length, applied });
}
