import { invalidFieldError, MetadError, unknownNameError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { recordKeyOf } from '../../names.js';
import { isSealedText, keyIdOfSealedText, secretFieldNames } from '../../secret-fields.js';
import type { KindRegistry } from '../registry/kind-registry.js';
import type { KeyRing } from './key-ring.js';

type Data = Readonly<Record<string, unknown>>;

/** Creates the error for a key that a node lacks. `keyId` is null if the cluster has no active key. */
export const secretKeyMissingError = (message: string, keyId: string | null): MetadError =>
  new MetadError('RULE_VIOLATED', message, { rule: 'secret-key-missing', keyId });

/** Finds the kind that a `reveal` request names. Throws UNKNOWN_KIND or INVALID_ARGUMENT. */
export function requireKindWithSecrets(registry: KindRegistry, name: string): KindDeclaration {
  const declaration = registry.kind(name)?.declaration;
  if (declaration === undefined) {
    const known = registry.kinds.map(({ kind }) => kind);
    throw unknownNameError('UNKNOWN_KIND', name, known);
  }
  if (secretFieldNames(declaration).length > 0) return declaration;
  throw invalidFieldError('kind', `${name} has no secret field; read its records with a lookup`);
}

/** Returns a record's data with the clear values of its secret fields. Throws RULE_VIOLATED. */
export function revealRecordData(
  declaration: KindDeclaration,
  namespace: string,
  data: Data,
  keys: Pick<KeyRing, 'find'>,
): Data {
  const { kind } = declaration;
  const id = recordKeyOf(declaration, data);
  const revealed = { ...data };
  for (const field of secretFieldNames(declaration)) {
    const text = data[field];
    if (!isSealedText(text)) continue;
    const keyId = keyIdOfSealedText(text);
    const key = keys.find(keyId);
    const value = key?.open({ namespace, kind, field, id }, text) ?? null;
    if (value === null) {
      const cause = key ? 'but does not open with the key of that id' : 'which this node lacks';
      const message = `${field} of ${kind} ${id} is sealed with the key ${keyId}, ${cause}`;
      throw secretKeyMissingError(message, keyId);
    }
    revealed[field] = value;
  }
  return revealed;
}
