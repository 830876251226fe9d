import type { CommandDataByName, EventDataByName, KindDeclaration, PascalCase } from '@metad/kinds';
import type { GetRecordQueryTypes, ListRecordsQueryTypes } from './declared.js';

/** Converts a kind name to PascalCase (`gpu-pool` → `GpuPool`). `never` for a non-literal name. */
type Pascal<Kind extends string> = string extends Kind ? never : PascalCase<Kind>;

/**
 * The type of the property `Name` in `All`. Resolves to `never` if the property does not exist, or
 * if the name of the record kind `K` is not a string literal type.
 */
type Named<Name extends string, K extends KindDeclaration, All> = string extends K['kind']
  ? never
  : Name extends keyof All
    ? All[Name]
    : never;

/** The `data` type of a command of one of the kinds `K`. `never` if no kind has the command. */
export type CustomKindCommandData<
  Name extends string,
  K extends KindDeclaration,
> = K extends unknown ? Named<Name, K, CommandDataByName<K>> : never;

/** The `data` type of an event of one of the kinds `K`. `never` if no kind has the event. */
export type CustomKindEventData<Name extends string, K extends KindDeclaration> = K extends unknown
  ? Named<Name, K, EventDataByName<K>>
  : never;

type PluralOf<K extends KindDeclaration> = K extends {
  readonly plural: infer Plural extends string;
}
  ? Pascal<Plural>
  : `${Pascal<K['kind']>}s`;

/** The names of the `Get…` and `List…` queries that every kind has. */
export type CustomKindQueryName<K extends KindDeclaration> =
  | `Get${Pascal<K['kind']>}`
  | `List${PluralOf<K>}`;

/** The parameter and result types of a `Get…` or `List…` query of one of the kinds `K`. */
export type CustomKindQuery<Name extends string, K extends KindDeclaration> = K extends unknown
  ? Name extends `Get${Pascal<K['kind']>}`
    ? GetRecordQueryTypes<K>
    : Name extends `List${PluralOf<K>}`
      ? ListRecordsQueryTypes<K>
      : never
  : never;
