import { Inject, Injectable } from '@nestjs/common';
import type { ProbeReply } from '@metad/contract';
import { resolveRequestNamespace } from '@metad/contract/requests';
import {
  checkProbeRequest,
  createProbeReply,
  omitEmptyWatchFields,
  parseWatchFilter,
  partitionsForFilter,
} from '@metad/kinds/queries';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import type { IncomingRequest } from '../transport/incoming-request.js';
import { SnapshotBarrier } from './snapshot-barrier.js';

/** Tells a consumer of many partitions which of them are unavailable, so that it can watch the others. */
@Injectable()
export class PartitionProber {
  constructor(
    @Inject(PartitionDirectory) private readonly directory: Pick<PartitionDirectory, 'map'>,
    private readonly kinds: KnownKinds,
    @Inject(SnapshotBarrier)
    private readonly snapshotBarrier: Pick<SnapshotBarrier, 'findUnavailable'>,
  ) {}

  /** The subject of one kind gets the same answer, because a consumer omits the same partitions in all its watches. */
  async answer(incoming: IncomingRequest): Promise<ProbeReply> {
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
