import type { ReaderIdentity, ReadModelIdentity } from '@metad/contract';

/** Identifies a reader within its namespace. */
export interface ReaderAddress {
  readonly kind: string;
  readonly id: string;
}

export interface Reader extends ReaderIdentity, ReaderAddress {
  /** Present only for a read model, whose `instance` is its schema. */
  readonly modelVersion?: number | undefined;
  /** Present only for a read model that reads all namespaces, and never below feature level 10. */
  readonly over?: ReadModelIdentity['over'];
}

export interface Registration extends Reader {
  /** The index of the entry that registered the reader or marked it as lapsed. */
  readonly version: number;
  /** A lapsed reader gets no confirmation until it has been registered again. */
  readonly isLapsed?: true;
}

export const readerKeyOf = ({ kind, id }: ReaderAddress): string => `${kind}/${id}`;

/** A read model is registered under this kind. It is no valid name, so no request of a client has it. */
export const MODEL_KIND = '@model';

export const isModel = ({ kind }: ReaderAddress): boolean => kind === MODEL_KIND;

export const modelAsReader = ({ name, version, id, schema, over }: ReadModelIdentity): Reader => ({
  kind: MODEL_KIND,
  id,
  name,
  instance: schema,
  modelVersion: version,
  ...(over && { over }),
});

export const readerAsModel = (reader: Reader): ReadModelIdentity => ({
  name: reader.name,
  version: reader.modelVersion ?? 0,
  id: reader.id,
  schema: reader.instance,
  ...(reader.over && { over: reader.over }),
});
