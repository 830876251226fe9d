import {
  MetadError,
  parseLogPosition,
  parseWithSchema,
  validateLogPosition,
} from '@metad/contract';
import {
  readerReportSchema,
  readerWaitSchema,
  unregisterReaderSchema,
} from '@metad/contract/requests';
import { parseWatchFilter } from '@metad/kinds/queries';
import type { NamedReaders } from '@metad/state-machine';
import type { KindsRefresher } from '../../consensus/kinds/kinds-refresher.js';
import type { InboxDelivery } from '../inbox-delivery.js';
import type { WatchPartitionStatusSource } from '../watch-ports.js';

/** Validates and answers the requests about named readers that clients send on a watch subject. */
export class ReaderRequests {
  constructor(
    private readonly readers: NamedReaders,
    private readonly inboxDelivery: Pick<InboxDelivery, 'find'>,
    private readonly partitions: WatchPartitionStatusSource,
    private readonly kinds: Pick<KindsRefresher, 'withRefresh' | 'known'>,
  ) {}

  report(scope: string, request: object): object {
    const { report: watchId, inbox, position } = parseWithSchema(readerReportSchema, request);
    const named = this.inboxDelivery.find(scope, watchId, inbox)?.named;
    if (!named)
      throw new MetadError('NOT_FOUND', 'this node has no named watch with that id and inbox');
    named.recordReport(position);
    return { watchId };
  }

  async unregister(namespace: string, request: object): Promise<object> {
    const { unregister: id, filter } = parseWithSchema(unregisterReaderSchema, request);
    await this.readers.unregister(namespace, { kind: filter.kind, id });
    return { unregistered: id };
  }

  async checkWait(namespace: string, request: object): Promise<object> {
    const { kinds, partitions } = this;
    const { wait: _wait, filter, ...options } = parseWithSchema(readerWaitSchema, request);
    // A misspelt kind has no readers, so its wait would succeed.
    await kinds.withRefresh(async () => parseWatchFilter(namespace, filter, kinds.known));
    if (options.position !== undefined) {
      const cluster = {
        incarnation: partitions.incarnation(),
        partitions: partitions.partitions(),
      };
      validateLogPosition(cluster, parseLogPosition(options.position), 'position');
    }
    return this.readers.checkWait({ namespace, kind: filter.kind, ...options });
  }
}
