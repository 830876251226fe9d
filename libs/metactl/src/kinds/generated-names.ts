// The identifiers and comments of the modules that `metactl kind types` generates.
import { queryNames, type KindDeclaration } from '@metad/kinds';

/** Replaces the dash that remains in a name such as `PutGpu-2`. No other name has an underscore. */
export const toIdentifier = (name: string): string => name.replaceAll('-', '_');

/** Returns the type name of a kind: `gpu-pool` becomes `GpuPool`. */
export const typeNameOf = (kind: KindDeclaration): string =>
  toIdentifier(queryNames(kind).get.replace(/^Get/, ''));

export const constantOf = (kind: KindDeclaration): string => `${typeNameOf(kind)}Kind`;

/** Returns a comment of one line. The text can neither end it nor add a tag such as `@internal`. */
export function docComment(text: string): string {
  const line = text.replaceAll('*/', '* /').replace(/[\s\p{Cc}]+/gu, ' ');
  return `/** ${line.replace(/(?<!\w)@/g, '\\@')} */`;
}

/** The global types of TypeScript that have no value at run time. */
const GLOBAL_TYPES = new Set(
  `ArrayLike AsyncGenerator AsyncIterable AsyncIterator Awaited Capitalize ConstructorParameters
  Disposable Exclude Extract Generator InstanceType Iterable Iterator Lowercase NoInfer NonNullable
  Omit Parameters Partial Pick PromiseLike PropertyKey Readonly ReadonlyArray ReadonlyMap ReadonlySet
  Record Required ReturnType ThisType Uncapitalize Uppercase`.split(/\s+/),
);

/** Returns a warning for each exported name that JavaScript, Node.js or TypeScript also defines. */
export const describeHiddenGlobals = (names: readonly string[]): string[] =>
  names
    .filter((name) => name in globalThis || GLOBAL_TYPES.has(name))
    .map(
      (name) =>
        `warning: the generated ${name} hides the global ${name} in each file that imports it; ` +
        'import it under another name',
    );
