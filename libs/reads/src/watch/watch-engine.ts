import { formatMultiPartitionPosition } from '@metad/contract';
import { parseWatchFilter, partitionsForFilter } from '@metad/kinds/queries';
import { NamedReaders, RegisteredModels, type ReaderPorts } from '@metad/state-machine';
import { WatchHub } from './channel/watch-hub.js';
import { ErasureTracker } from './erasure-tracker.js';
import { InboxDelivery } from './inbox-delivery.js';
import { LocalRecordReader } from './local-record-reader.js';
import { ModelInquiries } from './model-inquiries.js';
import { PartitionProber } from './partition-prober.js';
import { WatchSessions } from './session/watch-sessions.js';
import { WatchMessageEncoder } from './watch-message-encoder.js';
import type { IncomingWatchRequest, WatchPorts, WatchReaderPort } from './watch-ports.js';
import { WatchService } from './watch-service.js';

/** Assembles the parts that serve the watch subjects of one node. */
export class WatchEngine {
  readonly records: LocalRecordReader;
  readonly messages: WatchMessageEncoder;
  readonly erasures: ErasureTracker;
  readonly hub: WatchHub;
  readonly sessions: WatchSessions;
  readonly readers: NamedReaders;
  readonly models: RegisteredModels;
  readonly service: WatchService;
  private readonly inquiries: ModelInquiries;
  private readonly prober: PartitionProber;

  constructor(private readonly ports: WatchPorts) {
    const { directory, source, kinds, snapshotBarrier, slots, clock, logger } = ports;
    const records = (this.records = new LocalRecordReader(directory, kinds.known));
    const messages = (this.messages = new WatchMessageEncoder(records));
    const erasures = (this.erasures = new ErasureTracker(ports, records));
    this.hub = new WatchHub(source, records, messages, logger);
    this.sessions = new WatchSessions(
      this.hub,
      source,
      records,
      erasures,
      messages,
      slots,
      clock,
      logger,
    );
    const readerPorts = this.completeReaderPorts();
    this.readers = new NamedReaders(readerPorts);
    this.models = new RegisteredModels(readerPorts, this.readers);
    const delivery = new InboxDelivery(ports.connection, ports.inboxOptions, this.sessions);
    this.service = new WatchService(
      ports,
      this.sessions,
      delivery,
      records,
      this.readers,
      this.models,
    );
    this.inquiries = new ModelInquiries(ports, records);
    this.prober = new PartitionProber(directory, kinds.known, snapshotBarrier);
  }

  /** Answers any request on a watch subject: one about a watch, a probe, or the inquiry of a read model. */
  async answer(request: IncomingWatchRequest): Promise<object> {
    if (request.read().value['probe'] === true) return this.prober.answer(request);
    return (await this.inquiries.answer(request)) ?? this.service.openOrClose(request);
  }

  private completeReaderPorts(): ReaderPorts {
    const { records, sessions, ports } = this;
    const { known } = ports.kinds;
    const ofWatches: Pick<ReaderPorts, WatchReaderPort> = {
      countWatches: ({ namespace, kind }) => sessions.countOfKind(namespace, kind),
      fetchHeads: async ({ namespace, kind }) =>
        sessions.prepare(parseWatchFilter(namespace, { kind }, known)),
      readPosition: async ({ namespace, kind }) => {
        const filter = parseWatchFilter(namespace, kind === undefined ? {} : { kind }, known);
        const partitions = partitionsForFilter(filter, ports.directory.map());
        const indexes = await ports.snapshotBarrier.wait(partitions, filter);
        return formatMultiPartitionPosition(records.incarnation(), indexes);
      },
    };
    return Object.assign(ports.readerPorts, ofWatches);
  }
}
