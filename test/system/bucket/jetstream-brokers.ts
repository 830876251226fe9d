import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { jetstream, jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/transport-node';
import { parseJson } from '@metad/foundation';
import { NatsServer, type NatsServerOptions } from '../../cluster/process/nats-server.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { eventually } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';

export interface Entry {
  readonly key: string;
  readonly revision: number;
  /** The parsed value, or null for a delete marker. */
  readonly value: any;
}

/** One nats-server with JetStream or a cluster of several, and access to their buckets. */
export class JetStreamBrokers {
  private constructor(
    readonly folder: string,
    private readonly options: readonly NatsServerOptions[],
    readonly servers: NatsServer[],
    readonly nats: NatsConnection,
    readonly manager: JetStreamManager,
  ) {}

  static async start(count = 1, settings = ''): Promise<JetStreamBrokers> {
    const folder = await mkdtemp(join(tmpdir(), 'metad-jetstream-'));
    const first = await testPort();
    const routes = Array.from({ length: count }, (_, at) => first + count + at);
    const options = routes.map((port, at) => ({
      name: `js${at + 1}`,
      directory: folder,
      clientPort: first + at,
      jetstream: true,
      settings,
      ...(count > 1 && { cluster: { name: 'buckets', port, routes } }),
    }));
    const servers = await Promise.all(options.map((one) => NatsServer.start(one)));
    const nats = await connectTo(
      servers.map(({ url }) => url),
      { reconnectTimeWait: 100 },
    );
    const manager = await jetstreamManager(nats, { checkAPI: false });
    // A cluster can place a stream only when its leader has heard from every server.
    const probe = await jetstreamManager(nats, { checkAPI: false, timeout: 1_000 });
    await eventually('JetStream accepts streams', () =>
      probe.streams.add({ name: 'probe', num_replicas: count }),
    );
    return new JetStreamBrokers(folder, options, servers, nats, manager);
  }

  get url(): string {
    return this.servers.map(({ url }) => url).join(',');
  }

  /** Stops the first server, passes its store's folder to `change`, and starts it again. */
  async whileStopped(change: (store: string) => void): Promise<void> {
    await this.servers[0].stop();
    change(join(this.folder, 'js1'));
    this.servers[0] = await NatsServer.start(this.options[0]);
    await eventually('JetStream answers', () => this.manager.streams.info('probe'));
  }

  /** Reads a bucket from the leader of its stream, because a replica may be behind. */
  async entries(bucket: string): Promise<Entry[]> {
    const { streams } = this.manager;
    const { state } = await streams.info(`KV_${bucket}`, { subjects_filter: '>' });
    const messages = await Promise.all(
      Object.keys(state.subjects ?? {}).map((subject) =>
        streams.getMessage(`KV_${bucket}`, { last_by_subj: subject }),
      ),
    );
    return messages
      .filter((message) => message !== null)
      .map((message) => ({
        key: message.subject.slice(`$KV.${bucket}.`.length),
        revision: message.seq,
        value: message.header.get('KV-Operation') === 'DEL' ? null : parseJson(message.string()),
      }))
      .sort((a, b) => a.revision - b.revision);
  }

  async values(bucket: string): Promise<Record<string, any>> {
    const entries = (await this.entries(bucket)).filter(({ value }) => value !== null);
    return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
  }

  /** Returns an ordered consumer of a bucket's stream. */
  consumer(bucket: string) {
    return jetstream(this.nats).consumers.get(`KV_${bucket}`);
  }

  /** Writes a key as another program would. */
  async put(bucket: string, key: string, value: object | string): Promise<void> {
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    await jetstream(this.nats).publish(`$KV.${bucket}.${key}`, text);
  }

  async close(): Promise<void> {
    await this.nats.close();
    await Promise.all(this.servers.map((server) => server.stop()));
    await rm(this.folder, { recursive: true, force: true });
  }
}
