import type { ProbeReply } from '@metad/contract';
import { resolveRequestNamespace } from '@metad/contract/requests';
import {
  checkProbeRequest,
  createProbeReply,
  omitEmptyWatchFields,
  parseWatchFilter,
  partitionsForFilter,
} from '@metad/kinds/queries';
import type { ClusterDirectory, ClusterKinds } from '../cluster-ports.js';
import type { SnapshotBarrier } from './snapshot-barrier.js';
import type { IncomingWatchRequest } from './watch-ports.js';

/** Tells a consumer of many partitions which of them are unavailable, so that it can watch the others. */
export class PartitionProber {
  constructor(
    private readonly directory: Pick<ClusterDirectory, 'map'>,
    private readonly kinds: Pick<ClusterKinds, 'now'>,
    private readonly snapshotBarrier: Pick<SnapshotBarrier, 'findUnavailable'>,
  ) {}

  /** The subject of one kind gets the same answer, because a consumer omits the same partitions in all its watches. */
  async answer(incoming: IncomingWatchRequest): Promise<ProbeReply> {
    const { namespace: inBody, ...request } = omitEmptyWatchFields(incoming.read().value);
    incoming.rejectRepeatedNames();
    checkProbeRequest(request);
    const namespace = resolveRequestNamespace(incoming.names[0] ?? '', inBody);
    const filter = parseWatchFilter(namespace, {}, this.kinds);
    const map = this.directory.map();
    const partitions = partitionsForFilter(filter, map);
    const unavailable = await this.snapshotBarrier.findUnavailable(partitions, filter);
    return createProbeReply(namespace, unavailable, map);
  }
}
