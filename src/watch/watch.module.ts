import { Module } from '@nestjs/common';
import { Door } from '../transport/door.js';
import { joined, made } from '../common/made-from.js';
import { NodeShares } from '../limits/node-shares.js';
import { Stages } from '../common/stages.js';
import { CLOCK, CONFIGURATION, CONNECTION, LOGGER, SUBJECTS } from '../common/tokens.js';
import { Consensus } from '../consensus/consensus.js';
import { KindsBarrier } from '../consensus/kinds/kinds-barrier.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionMachines } from '../consensus/partition-machines.js';
import { LiveEventSource } from '../events/live-event-source.js';
import { Metrics } from '../telemetry/metrics.js';
import { watchReadings } from './session/watch-readings.js';
import { QueryEntry } from '../query/query-entry.js';
import { QueryModule } from '../query/query.module.js';
import { CatchupQuery } from './catchup-query.js';
import { EventFeed, publisherWithPosition } from './channel/event-feed.js';
import { WatchHub } from './channel/watch-hub.js';
import { InboxDelivery } from './inbox-delivery.js';
import { LocalRecords } from './local-records.js';
import { WatchSessions } from './session/watch-sessions.js';
import { watchShares } from './session/watch-shares.js';
import { WatchMessages } from './watch-message.js';
import { WatchService } from './watch.service.js';

/** Everything that watches need, and the feed to plain subscribers, which is a stage of its own. */
const service = made(
  WatchService,
  {
    connection: CONNECTION,
    source: LiveEventSource,
    subjects: SUBJECTS,
    clock: CLOCK,
    machines: PartitionMachines,
    directory: PartitionDirectory,
    consensus: Consensus,
    kinds: KindsBarrier,
    configuration: CONFIGURATION,
    logger: LOGGER,
    stages: Stages,
    queries: QueryEntry,
    shares: NodeShares,
  },
  ({ connection, source, subjects, clock, consensus, kinds, logger, stages, ...parts }) => {
    const records = new LocalRecords(parts.machines, parts.directory, kinds.known);
    const messages = new WatchMessages(records, () => records.incarnation());
    const feed = new EventFeed(source, subjects, messages, {
      serves: (partition) => consensus.serves(partition),
      publish: publisherWithPosition(connection),
      onUnexpected: (error) => logger.error({ err: error }, 'an event could not be published'),
    });
    const hub = new WatchHub(source, records, messages, logger);
    const events = parts.configuration.hasEventFeed ? [feed, hub] : [hub];
    stages.add({
      name: 'events',
      start: async () => events.forEach((part) => part.start()),
      stop: async () => events.forEach((part) => part.stop()),
    });
    const shares = watchShares(parts.shares);
    const sessions = new WatchSessions({
      hub,
      source,
      messages,
      records,
      shares,
      partitions: records,
      now: () => clock.monotonic(),
      onUnexpected: (error) => logger.error({ err: error }, 'a watch failed unexpectedly'),
    });
    const inboxes = new InboxDelivery(connection, subjects, (watcher, reason) => {
      if (reason === 'gone') sessions.close(watcher);
      else sessions.reset(watcher, 'CONNECTION_LOST');
    });
    const catchup = new CatchupQuery(source, records, messages, kinds.known, shares.replays);
    const { configuration, queries } = parts;
    queries.register('Catchup', (namespace, request) => catchup.execute(namespace, request));
    return new WatchService(sessions, inboxes, records, kinds, clock, configuration);
  },
);

const served = joined(
  { watches: WatchService, door: Door, stages: Stages, metrics: Metrics },
  ({ watches, door, stages, metrics }) => {
    door.serve('watch', (request) => watches.take(request));
    metrics.expose(watchReadings(() => watches.statistics.open, watches.statistics.resets));
    const [start, stop] = [async () => watches.start(), async () => watches.stop()];
    stages.add({ name: 'watch', start, stop });
  },
);

/** Stage 7: watches and the event feed. */
@Module({ imports: [QueryModule], providers: [service, served], exports: [WatchService] })
export class WatchModule {}
