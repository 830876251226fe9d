import { setTimeout as pause } from 'node:timers/promises';
import { createNatsSubjectBuilders } from '@metad/contract';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import type { Configuration } from '../../src/config/configuration.js';
import { installFastPublish } from '../../src/transport/nats/fast-publish.js';
import { TestRequest } from '../../src/transport/testing/test-request.js';
import type { Logger } from '../../src/common/logger.js';
import { NamespaceLimiters } from '../../src/limits/namespace-limiters.js';
import { systemClock } from '@metad/client';
import { DEFAULT_NAMESPACE_QUOTA, toApiRecordBody } from '@metad/state-machine';
import { LifecycleHooks } from '../../src/common/lifecycle-hooks.js';
import { EventFeed } from '../../src/watch/channel/event-feed.js';
import { WatchHub } from '../../src/watch/channel/watch-hub.js';
import { InboxDelivery } from '../../src/watch/inbox-delivery.js';
import { WatchSessions } from '../../src/watch/session/watch-sessions.js';
import { WatchConcurrencyLimits } from '../../src/watch/session/watch-concurrency-limits.js';
import { FakeWatchLog } from '../../src/watch/testing/fake-watch-log.js';
import { WatchMessageEncoder } from '../../src/watch/watch-message-encoder.js';
import { WatchService } from '../../src/watch/watch.service.js';
import { createStubKindsRefresher } from '../../src/consensus/kinds/testing/applied.js';
import { Watchers } from './watchers.js';

/**
 * Measures the CPU cost of watch delivery in isolation. This process writes a log and runs one
 * node's watch services on it; the broker and the watchers run in other processes. The result is
 * this process's CPU time minus the cost of writing the log, so it is comparable on a busy machine:
 * `NATS_URL=… node dist/benchmark/client/watch-cost.js [changes] [watchers]`
 */
const namespace = 'bench-watch';
const partitions = 4;
const perTick = 10;
const tickMs = 10;

const QUOTA = { ...DEFAULT_NAMESPACE_QUOTA, watches: 4_096 };

/** A test log that serializes records in the same format as a real node. */
class BenchmarkLog extends FakeWatchLog {
  override bodyText(record: Parameters<FakeWatchLog['bodyText']>[0]): string {
    return JSON.stringify(toApiRecordBody(record));
  }
}

class Stage {
  readonly log = new BenchmarkLog(partitions);
  leads = false;
  private readonly hub: WatchHub;
  private readonly feed: EventFeed;
  private readonly service: WatchService;

  constructor(readonly connection: NatsConnection) {
    const { log } = this;
    const subjects = createNatsSubjectBuilders('metad.v1');
    const logger = console as unknown as Logger;
    const messages = new WatchMessageEncoder(log);
    const consensus = { serves: (): boolean => this.leads };
    this.feed = new EventFeed(log, consensus, messages, connection, subjects, logger);
    this.hub = new WatchHub(log, log, messages, logger);
    const concurrencyLimits = new WatchConcurrencyLimits(
      new NamespaceLimiters({ of: () => QUOTA }, systemClock),
    );
    const sessions = new WatchSessions(
      this.hub,
      log,
      log,
      log,
      messages,
      concurrencyLimits,
      systemClock,
      logger,
    );
    const inboxDelivery = new InboxDelivery(connection, subjects, sessions);
    const configuration = { node: 'n1', nats: { inboxPrefix: null } } as Configuration;
    this.service = new WatchService(
      sessions,
      inboxDelivery,
      log,
      createStubKindsRefresher(),
      systemClock,
      configuration,
      new LifecycleHooks(),
      { expose: () => undefined },
      { wait: () => Promise.resolve(new Map()) },
    );
    connection.subscribe(subjects.watches, {
      callback: (_error, message) => {
        const request = new TestRequest([namespace], message.data);
        this.service.openOrClose(request).then(
          (reply) => message.respond(JSON.stringify(reply)),
          (error) => message.respond(request.formatError(error).body),
        );
      },
    });
    this.hub.start();
    this.feed.start();
    this.service.start();
  }

  stop(): void {
    this.service.stop();
    this.hub.stop();
    this.feed.stop();
  }

  /** Writes `changes` changes at a steady rate. Returns the CPU microseconds used per change. */
  async write(changes: number): Promise<number> {
    const before = process.cpuUsage();
    for (let at = 0; at < changes; at += 1) {
      const value = { tenantId: `t-${at % 50}`, resourceId: `r-${at % 5_000}`, node: `node-${at}` };
      const labels = { team: 'payments', tier: 'gold', purpose: 'a label of some length' };
      const key = `${value.tenantId}/${value.resourceId}`;
      const happening = { type: 'ResourceAssigned', namespace, key, value: { ...value, labels } };
      this.log.append(1 + (at % partitions), happening);
      if (at % perTick === 0) await pause(tickMs);
    }
    const { user, system } = process.cpuUsage(before);
    return (user + system) / changes;
  }
}

const [changes = 5_000, watchers = 100] = process.argv.slice(2).map(Number);
const servers = process.env['NATS_URL'] ?? 'nats://127.0.0.1:4222';
const stage = new Stage(installFastPublish(await connect({ servers, noAsyncTraces: true })));
await stage.write(changes / 2);
const idle = await stage.write(changes);
stage.leads = true;
await stage.write(changes / 2);
const fed = await stage.write(changes);
const watches = await Watchers.open(servers, namespace, watchers);
const warmUp = Math.round(changes / 10);
await stage.write(warmUp);
const watched = await stage.write(changes);
const { delivered } = await watches.collect(changes + warmUp);
watches.close();
console.log(`writing the log        ${idle.toFixed(1)} µs a change`);
console.log(`event feed             ${(fed - idle).toFixed(1)} µs a change`);
console.log(`watchers               ${((watched - fed) / watchers).toFixed(2)} µs a message`);
console.log(`delivered              ${delivered} of ${(changes + warmUp) * watchers}`);
stage.stop();
await stage.connection.close();
