import { invalidArgumentError, invalidFieldError, MetadError } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { parseNewKindDeclaration, refusalsOf } from '@metad/kinds/rules';

/** Parses the declarations that have the form of a YAML file, and keeps the generated ones. */
export function parseKinds(kinds: readonly unknown[]): KindDeclaration[] {
  const parsed: KindDeclaration[] = [];
  for (const [at, kind] of kinds.entries()) {
    if (!isObject(kind)) throw invalidFieldError(`kinds.${at}`, 'must be a kind declaration');
    try {
      parsed.push(parseKind(kind, [...BUILT_IN_DECLARATIONS, ...parsed]));
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      const message = `kind ${String(kind['kind'])}: ${error.message}`;
      throw new MetadError(error.code, message, error.details);
    }
  }
  return parsed;
}

function parseKind(kind: object, others: readonly KindDeclaration[]): KindDeclaration {
  if ('partitionKey' in kind) return kind as KindDeclaration;
  if ('rules' in kind) throw invalidFieldError('rules', 'run only in a real node');
  const declaration = parseNewKindDeclaration(kind, others);
  const errors = refusalsOf(null, declaration, { targets: others });
  if (errors.length > 0) throw invalidArgumentError(errors);
  return declaration;
}
