// Suggests a way out when a kind's name is reserved or taken. A name is suggested only if it is available.
import { BUILT_IN_DECLARATIONS } from '../../index.js';
import { kindDeclarationSchema } from './declaration-schema.js';

export interface KindNames {
  readonly kind: string;
  readonly plural?: string | undefined;
}

/** A prefix avoids the reserved beginnings of a name, and a suffix the reserved endings. */
const alternativesTo = (name: string): string[] =>
  [`app-${name}`, `${name}-record`].filter(
    (one) => kindDeclarationSchema.shape.kind.safeParse(one).success,
  );

export function adviceOnTakenName(
  { kind, plural, key }: KindNames & { readonly key: readonly string[] },
  isAvailable: (names: KindNames) => boolean,
): string {
  const otherPlural = alternativesTo(plural ?? `${kind}s`).find((one) =>
    isAvailable({ kind, plural: one }),
  );
  if (otherPlural !== undefined) return `give the kind another plural, such as ${otherPlural}`;

  const otherName = alternativesTo(kind).find((one) => isAvailable({ kind: one }));
  const isBuiltIn = BUILT_IN_DECLARATIONS.some((one) => one.kind === kind);
  let advice = isBuiltIn
    ? 'that kind is built in, so use it as it is, or give yours another name'
    : 'give the kind another name';
  if (otherName !== undefined) {
    advice += `, such as ${otherName}`;
    if (!isAvailable({ kind: otherName, plural })) advice += ', and remove its plural';
  }
  return key.includes(kind) ? `${advice}; the key field ${kind} can keep its name` : advice;
}
