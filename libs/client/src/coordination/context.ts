import type { CommandReply } from '@metad/contract';
import type { ClientCore } from '../client-core.js';
import type { CommandOptions } from '../client-options.js';
import type { CacheOpener, CommandSender, QuerySender, WatchOpener } from '../client-roles.js';
import type { BatchEntry } from '../kinds/any-kind.js';

interface CoordinationClient extends CommandSender, QuerySender, WatchOpener, CacheOpener {
  batch(commands: readonly BatchEntry[], options?: CommandOptions): Promise<CommandReply>;
  position(): string | undefined;
}

/** The client on whose behalf a lock, an election, a registration or a shard worker runs. */
export interface CoordinationContext {
  readonly client: CoordinationClient;
  readonly core: ClientCore;
}
