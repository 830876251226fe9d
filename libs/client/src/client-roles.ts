// The roles in which the parts of the client use `MetadClient`, whose methods document them. A part
// names only the roles that it needs, because `MetadClient` itself imports every part.
import type { CommandReply } from '@metad/contract';
import type { CommandOptions, QueryOptions } from './client-options.js';
import type { CommandDataOf, KindRecords, QueryParamsOf, QueryReplyOf } from './kinds/catalog.js';
import type { CacheOptions, RecordCache } from './watch/record-cache.js';
import type {
  ErasureMessage,
  RecordFilter,
  WatchMessage,
  WatchOptions,
} from './watch/watch-types.js';
import type { WATCH_REQUEST } from './watch/watch-wire.js';
import type { Watch } from './watch/watch.js';

export interface CommandSender {
  command<Name extends string>(
    name: Name,
    data: CommandDataOf<Name>,
    options?: CommandOptions,
  ): Promise<CommandReply>;
}

export interface QuerySender {
  query<Name extends string>(
    name: Name,
    params: QueryParamsOf<Name>,
    options?: QueryOptions,
  ): Promise<QueryReplyOf<Name>>;
  find<Name extends string>(
    name: Name,
    params: QueryParamsOf<Name>,
    options?: QueryOptions,
  ): Promise<QueryReplyOf<Name> | null>;
}

export interface WatchOpener {
  readonly namespace: string;
  watch(
    filter: RecordFilter | undefined,
    options: WatchOptions & { readonly erasures: true },
  ): Watch<WatchMessage | ErasureMessage>;
  watch(filter?: RecordFilter, options?: WatchOptions): Watch;
}

export interface WatchRequestSender {
  [WATCH_REQUEST](request: object): Promise<object>;
}

export interface CacheOpener {
  readonly namespace: string;
  cache<Name extends keyof KindRecords>(
    kind: Name,
    options?: CacheOptions<KindRecords[Name]>,
  ): RecordCache<KindRecords[Name]>;
}
