import {
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../../declaration.js';
import type { DeclaredFields } from '../../declaration-parser/parse-fields.js';

/** One field in two declarations of a kind. Only one of the declarations may lack the field. */
export interface FieldPair {
  /** The path for error messages, such as `fields.rules.of.fields.host`. */
  readonly path: string;
  readonly was: FieldDeclaration | undefined;
  readonly is: FieldDeclaration | undefined;
  /** True if the field is nested in a list or a map. */
  readonly isRepeated: boolean;
}

/** Pairs the fields of two declarations by name, and descends into fields that keep their type. */
export function* pairFields(
  before: DeclaredFields,
  after: DeclaredFields,
  prefix = 'fields',
  isRepeated = false,
): Generator<FieldPair> {
  for (const name of new Set([...Object.keys(after), ...Object.keys(before)])) {
    const [path, was, is] = [`${prefix}.${name}`, before[name], after[name]];
    yield { path, was, is, isRepeated };
    if (was === undefined || is === undefined || storedTypeOf(was) !== storedTypeOf(is)) continue;
    if (is.type === 'object') {
      yield* pairFields((was as typeof is).fields, is.fields, `${path}.fields`, isRepeated);
    } else if (is.type === 'list' || is.type === 'map') {
      yield* pairFields(
        { of: itemDeclaration(was as typeof is) },
        { of: itemDeclaration(is) },
        path,
        true,
      );
    }
  }
}

export const someFieldPair = (
  before: KindDeclaration,
  after: KindDeclaration,
  test: (pair: FieldPair) => boolean,
): boolean => [...pairFields(before.fields, after.fields)].some(test);

export const typeOf = (field: FieldDeclaration): string =>
  field.type === 'list' || field.type === 'map'
    ? `${field.type} of ${typeOf(itemDeclaration(field))}`
    : field.type;

/** Records and tables store the value of an `enum` as they store a `text`. */
export const storedTypeOf = (field: FieldDeclaration): string =>
  typeOf(field).replace('enum', 'text');
