import type { ClientCore } from '../client-core.js';
import type { MetadClient } from '../metad-client.js';

/** The client on whose behalf a lock, an election, a registration or a shard worker runs. */
export interface CoordinationContext {
  readonly client: MetadClient;
  readonly core: ClientCore;
}
