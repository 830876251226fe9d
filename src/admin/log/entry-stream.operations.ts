import { Inject, Injectable, type OnModuleDestroy } from '@nestjs/common';
import type { z } from 'zod';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../../common/tokens.js';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import { EntryServer } from '../../events/remote/entry-server.js';
import {
  closeStreamSchema,
  nextPageSchema,
  openStreamSchema,
  type StreamPage,
} from '../../events/remote/protocol.js';
import { StreamServer } from '../../events/remote/stream-server.js';
import { REPLICA_ACCESS, type ReplicaAccess } from '../../events/replica-ports.js';
import { BrokerLimits } from '../../transport/nats/broker-limits.js';
import { PeerOperation } from '../admin-operation.js';

/** Serves applied entries and records to the `ClusterEntrySource` of other nodes. */
@Injectable()
export class EntryStreamOperations implements OnModuleDestroy {
  private readonly entries: EntryServer;
  private readonly streams: StreamServer;

  constructor(
    local: LocalEntrySource,
    @Inject(REPLICA_ACCESS) access: ReplicaAccess,
    broker: BrokerLimits,
    @Inject(CLOCK) clock: Clock,
  ) {
    this.entries = new EntryServer(local, access, clock);
    this.streams = new StreamServer(clock, () => broker.pageBytesMax);
  }

  onModuleDestroy(): void {
    this.streams.closeAll();
    this.entries.stop();
  }

  @PeerOperation('entries.open', openStreamSchema)
  open({ caller, request }: z.infer<typeof openStreamSchema>): Promise<StreamPage> {
    return this.streams.open((signal) => this.entries.answer(caller, request, signal));
  }

  @PeerOperation('entries.next', nextPageSchema)
  next({ stream, page }: z.infer<typeof nextPageSchema>): Promise<StreamPage> {
    return this.streams.next(stream, page);
  }

  @PeerOperation('entries.close', closeStreamSchema)
  close({ stream }: z.infer<typeof closeStreamSchema>): object {
    this.streams.close(stream);
    return {};
  }
}
