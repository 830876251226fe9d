import type { CommandVerb, EventEffect, KindDeclaration } from './declaration.js';

export type Labels = Readonly<Record<string, string>>;

interface Values {
  text: string;
  id: string;
  time: string;
  boolean: boolean;
  integer: number;
  number: number;
  json: unknown;
  labels: Labels;
}

type ValueOf<F> = F extends { readonly type: 'enum'; readonly values: readonly (infer One)[] }
  ? One
  : F extends { readonly type: 'list' }
    ? readonly (F extends { readonly of: 'integer' } ? number : string)[]
    : F extends { readonly type: keyof Values }
      ? Values[F['type']]
      : never;
type Flat<T> = { [N in keyof T]: T[N] };
type FieldsOf<K extends KindDeclaration> = K['fields'];

/** Names of fields that a record may lack. */
type Optional<K extends KindDeclaration> = {
  [N in keyof FieldsOf<K>]: FieldsOf<K>[N] extends { readonly optional: true } ? N : never;
}[keyof FieldsOf<K>];
/** Names of fields that a record has even if no command has named them. */
type Defaulted<K extends KindDeclaration> = {
  [N in keyof FieldsOf<K>]: FieldsOf<K>[N] extends { readonly type: 'labels' | 'list' } ? N : never;
}[keyof FieldsOf<K>];

interface Ttl {
  readonly ttlMs: number;
}
type TtlOf<K extends KindDeclaration> = K extends { readonly ttl: true }
  ? Ttl
  : K extends { readonly ttl: 'optional' }
    ? Partial<Ttl>
    : unknown;

/** The fields that name a record. */
export type KeyOf<K extends KindDeclaration> = {
  readonly [N in K['key'][number]]: N extends NumberedOf<K> ? number : string;
};
type NumberedOf<K extends KindDeclaration> = K extends { readonly numbered: infer N }
  ? keyof N
  : never;

/** The data of a record. */
export type RecordDataOf<K extends KindDeclaration> = Flat<
  KeyOf<K> & {
    readonly [N in Exclude<keyof FieldsOf<K>, Optional<K>>]: ValueOf<FieldsOf<K>[N]>;
  } & { readonly [N in Optional<K>]?: ValueOf<FieldsOf<K>[N]> } & TtlOf<K>
>;

/** The data of the command that states a record. */
export type PutDataOf<K extends KindDeclaration> = Flat<
  KeyOf<K> & {
    readonly [N in Exclude<keyof FieldsOf<K>, Optional<K> | Defaulted<K>>]: ValueOf<FieldsOf<K>[N]>;
  } & {
    readonly [N in Optional<K> | Defaulted<K>]?: ValueOf<FieldsOf<K>[N]>;
  } & TtlOf<K>
>;

type Patch<T> = T extends Labels ? { readonly [N in keyof T]: T[N] | null } : T;

/** The same for one that changes only what it names: null removes. */
type MergeDataOf<K extends KindDeclaration> = Flat<
  Omit<PutDataOf<K>, Optional<K> | Defaulted<K>> & {
    readonly [N in Optional<K> | Defaulted<K>]?: Patch<ValueOf<FieldsOf<K>[N]>> | null;
  }
>;

/** The same for a record that exists. */
type PatchDataOf<K extends KindDeclaration> = Flat<
  KeyOf<K> & Partial<Omit<MergeDataOf<K>, K['key'][number]>>
>;

/** A time to live that is left out stays as it is; null makes the ownership endless. */
interface MayEnd {
  readonly ttlMs?: number | null;
}

interface Verbs<K extends KindDeclaration> {
  merge: MergeDataOf<K>;
  patch: PatchDataOf<K>;
  put: PutDataOf<K>;
  delete: KeyOf<K>;
  claim: KeyOf<K> & { readonly owner: string } & MayEnd;
  transfer: KeyOf<K> & { readonly from: string; readonly to: string } & MayEnd;
  release: KeyOf<K> & { readonly owner: string };
  rule: never;
}

/** The data of each command that is declared, by name. */
export type CommandsOf<K extends KindDeclaration> = {
  [C in keyof K['commands'] as K['commands'][C] extends 'rule' ? never : C]: Flat<
    Verbs<K>[K['commands'][C] & CommandVerb]
  >;
};

interface Owned {
  readonly owner: string;
}

/** What an event carries, by what it says of the record. */
interface Effects<K extends KindDeclaration> {
  put: RecordDataOf<K>;
  delete: KeyOf<K>;
  expire: KeyOf<K>;
  claim: KeyOf<K> & Owned & Partial<Ttl>;
  renew: KeyOf<K> & Owned & Partial<Ttl>;
  transfer: KeyOf<K> & { readonly from: string; readonly to: string } & Partial<Ttl>;
  release: KeyOf<K> & Owned;
  lapse: KeyOf<K> & Owned;
  rule: never;
}

/** The data of each event that is declared, by name. */
export type EventsOf<K extends KindDeclaration> = {
  [E in keyof K['events'] as K['events'][E] extends 'rule' ? never : E]: Flat<
    Effects<K>[K['events'][E] & EventEffect]
  >;
};

/** Labels and lists are searched by one of them: `label`, `tag`. */
type Singular<N> = N extends `${infer One}s` ? One : N;
type AllButLast<T extends readonly string[]> = T extends readonly [
  ...infer Rest extends string[],
  string,
]
  ? Rest[number]
  : never;
type Indexed<K extends KindDeclaration> = {
  [N in keyof FieldsOf<K> & string]: FieldsOf<K>[N] extends { readonly index: true } ? N : never;
}[keyof FieldsOf<K> & string];
type Together<K extends KindDeclaration> = K extends {
  readonly indexes: readonly (readonly (infer N extends string)[])[];
}
  ? N
  : never;
type ByOwner<K extends KindDeclaration> = K extends { readonly owner: true } ? 'owner' : never;

/** The parameters by which records are listed. */
export type FiltersOf<K extends KindDeclaration> = {
  readonly [
    N in
      | AllButLast<K['key']>
      | ByOwner<K>
      | Together<K>
      | Exclude<Indexed<K>, Defaulted<K>>
      | Singular<Extract<Indexed<K>, Defaulted<K>>>
  ]?: string;
};
