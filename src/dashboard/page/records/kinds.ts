import { DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { act } from '../data/api.js';

/** One entry of the reply to `kind.list`. */
export interface KindFacts {
  readonly kind: string;
  readonly about: string;
  /** True for a kind that an application has applied, and false for a built-in kind. */
  readonly applied: boolean;
  readonly state: 'ready' | 'changing' | 'going';
  /** Number of fields, excluding the key fields. */
  readonly fields: number;
  readonly refused?: { readonly reason: string };
}

export const builtIn = (name: string): KindDeclaration | null =>
  DECLARATIONS.find(({ kind }) => kind === name) ?? null;

export const allKinds = async (): Promise<readonly KindFacts[]> =>
  (await act<{ items: readonly KindFacts[] }>('_any', 'kind', 'list', {})).items;

/**
 * Returns a kind's declaration, fetching it unless it is built in. Throws an ApiError if unknown.
 */
export async function kindNamed(name: string): Promise<KindDeclaration> {
  const known = builtIn(name);
  if (known !== null) return known;
  const body = { kind: name };
  return (await act<{ declaration: KindDeclaration }>('_any', 'kind', 'show', body)).declaration;
}
