import { SetMetadata } from '@nestjs/common';
import type { RecordBody } from '@metad/contract';
import { READ_MODEL_METADATA } from '../cqrs/event-listeners.js';
import type { EntityType, Tables } from './tables/index.js';

export interface ReadModelOptions {
  /** Lower-case letters, digits, hyphens and underscores. With the version, it names the schema. */
  readonly name: string;
  /** Raise it whenever the entities or the meaning of the rows change. Each version has its own tables. */
  readonly version: number;
  /** TypeORM entities or `EntitySchema`s. The application's own data sources must not list them. */
  readonly entities: readonly EntityType[];
  /**
   * What the rows depend on. With `records`, a handler uses only `change.record`, in any order, and a
   * build reads a snapshot. With `history`, a build replays the whole log.
   */
  readonly needs: 'records' | 'history';
  /**
   * Makes the model read all namespaces. It registers in the client's own namespace, and receives the
   * erasure of a namespace in `onNamespaceErased`.
   */
  readonly over?: '_all' | undefined;
  /**
   * The entities whose rows several namespaces may write, such as a total. In a model that reads all
   * namespaces, every other entity must have `namespace` in its primary key.
   */
  readonly shared?: readonly EntityType[] | undefined;
  /**
   * Promises that no row depends on the order of different namespaces. If a handler then fails, only the
   * events of that namespace wait. It needs `over`, but no new version. Default false.
   */
  readonly isolate?: boolean | undefined;
  /** With `isolate`, a call for an event that takes longer counts as a failure. Default 5,000. */
  readonly handlerTimeoutMs?: number | undefined;
}

/** A deleted record whose history an administrator has erased. */
export interface Erasure {
  readonly kind: string;
  readonly id: string;
  readonly namespace: string;
}

/** The methods of a class with `@ReadModel`. Each runs in the transaction that saves the checkpoint. */
export interface ReadModelHandler {
  /** Receives the events that `@EventsHandler` lists. */
  handle(event: object, tables: Tables): Promise<void> | void;
  /** Required with `needs: 'history'`, because keeping erased values must be a decision. */
  onErased?(erasure: Erasure, tables: Tables): Promise<void> | void;
  /**
   * Removes the rows of an erased namespace. Only a model with `over` receives this call, and needs the
   * method with `needs: 'history'`. Each partition of a spread namespace causes a call.
   */
  onNamespaceErased?(namespace: string, tables: Tables): Promise<void> | void;
  /**
   * Receives each record that existed at the horizon of a trimmed log, before the retained events. Each
   * partition has its own horizon. With `needs: 'records'`, it receives the records of the kinds that have no event for a put.
   */
  onBase?(record: RecordBody, horizon: Date, tables: Tables): Promise<void> | void;
}

/** Makes an `@EventsHandler` class fill tables of its own. List it in `MetadataReadModelModule.forFeature`. */
export const ReadModel = (options: ReadModelOptions): ClassDecorator =>
  SetMetadata(READ_MODEL_METADATA, options);
