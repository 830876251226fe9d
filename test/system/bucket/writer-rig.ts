import { randomBytes } from 'node:crypto';
import { BucketConnector } from '../../../src/bucket/bucket-connector.js';
import type { BucketFeed } from '../../../src/bucket/bucket-feed.js';
import {
  defaultWriterSettings,
  type BucketPorts,
  type BucketStream,
} from '../../../src/bucket/bucket-ports.js';
import { createStreams } from '../../../src/bucket/bucket-setup.js';
import { BucketWriter } from '../../../src/bucket/bucket-writer.js';
import { compareBucket } from '../../../src/bucket/compare-bucket.js';
import { FakeSites } from '../../../src/bucket/testing/fake-sites.js';
import { readConfiguration } from '@metad/settings/configuration.js';
import { systemClock } from '@metad/wire';
import { eventually } from '../../fixtures/eventually.js';
import type { JetStreamBrokers } from './jetstream-brokers.js';

const SETTINGS = { ...defaultWriterSettings, confirmationMs: 20, retryMsMin: 10, retryMsMax: 200 };
const logger = { info: () => undefined, warn: () => undefined };

type Method = keyof BucketStream;

/** A writer of one new bucket, between fake records and a real JetStream. */
export class WriterRig {
  readonly name = `b${randomBytes(5).toString('hex')}`;
  readonly sites = new FakeSites();
  /** The writes to the bucket that JetStream has acknowledged, in order. */
  readonly writes: { key: string; value: any }[] = [];
  /** The number of purges that JetStream has answered. */
  purges = 0;
  writer: BucketWriter;
  feed: BucketFeed;
  isMemoryFull = false;
  /** Lets the writer purge markers on a server on which a restart would make that unsafe. */
  alwaysPurges = false;
  /** What partition 0 holds about the buckets of the cluster. */
  declared = { revision: 0, items: [] };
  private readonly connector: BucketConnector;
  private readonly gates = new Map<Method, { opened: Promise<void>; waiting: number }>();
  private readonly releases: (() => void)[] = [];

  constructor(
    readonly brokers: JetStreamBrokers,
    env: NodeJS.ProcessEnv = {},
  ) {
    const configuration = readConfiguration({ METAD_NODE: 'n1', NATS_URL: brokers.url, ...env });
    this.connector = new BucketConnector(configuration, logger, {
      followBroker: () => Promise.resolve(),
    });
  }

  /** Does what `bucket set` does in JetStream for a bucket that is not declared. */
  declare(replicas?: number): Promise<void> {
    return createStreams({ name: this.name, replicas }, true, this.portsFor({}, 'aa'));
  }

  /** Starts a writer that knows nothing of the previous one. Values have only `cell` by default. */
  start(bucket: object = {}, settings: object = {}, incarnation = 'aa'): void {
    this.writer?.stop();
    const declaration = {
      name: this.name,
      namespace: 'prod',
      kind: 'site',
      fields: ['cell'],
      replicas: this.brokers.servers.length,
      incarnation,
      ...bucket,
    };
    const ports = this.portsFor(declaration, incarnation);
    this.writer = new BucketWriter(declaration, ports, logger, { ...SETTINGS, ...settings });
    this.writer.start();
  }

  /** Writes the cell of each site, or deletes the site if its cell is null. */
  place(cells: Record<string, string | null>): void {
    for (const [id, cell] of Object.entries(cells))
      this.sites.write(id, cell === null ? null : { cell });
  }

  /** Waits until the writer claims that the bucket has every write from before this call. */
  async confirmed(): Promise<void> {
    const since = Date.now();
    await eventually('the bucket is confirmed', () => {
      const report = this.writer.report();
      if (report.state === 'live' && Date.parse(report.confirmedAt ?? '') > since) return true;
      throw new Error(JSON.stringify(report));
    });
  }

  /** Waits for a state, and returns its reason. */
  async reaches(state: string): Promise<string | null> {
    await eventually(`the bucket is ${state}`, () => this.writer.report().state === state);
    return this.writer.report().reason;
  }

  /** Returns the cell in each key of the bucket. */
  async cells(): Promise<Record<string, string>> {
    const values = Object.entries(await this.brokers.values(this.name));
    return Object.fromEntries(values.map(([key, { cell }]) => [key, cell]));
  }

  async status(): Promise<any> {
    const request = { last_by_subj: `$KV.metad_status.${this.name}` };
    return (await this.brokers.manager.streams.getMessage('KV_metad_status', request))?.json();
  }

  /** Returns a function that gives the cells as a stock watcher would hold them from now on. */
  async watch(): Promise<() => Promise<Record<string, string>>> {
    const cells = await this.cells();
    const last = (await this.brokers.entries(this.name)).at(-1)?.revision ?? 0;
    return async () => {
      for (const { key, revision, value } of await this.brokers.entries(this.name)) {
        if (revision <= last) continue;
        if (value === null) delete cells[key];
        else cells[key] = value.cell;
      }
      return cells;
    };
  }

  compare(hasWriter = true) {
    const ports = this.portsFor(this.writer.declaration, 'aa');
    const { signal } = new AbortController();
    return compareBucket(this.name, ports, { settings: SETTINGS, hasWriter, signal });
  }

  /** Delays the calls of some methods of the bucket's stream, as if the writer were frozen there. */
  hold(...methods: Method[]) {
    let open: () => void;
    const gate = { opened: new Promise<void>((resolve) => (open = resolve)), waiting: 0 };
    for (const method of methods) this.gates.set(method, gate);
    const ignoreLaterCalls = () => methods.forEach((method) => this.gates.delete(method));
    const release = () => {
      ignoreLaterCalls();
      open();
    };
    this.releases.push(release);
    const reached = (calls = 1) => eventually('the writer is held', () => gate.waiting >= calls);
    return { reached, ignoreLaterCalls, release };
  }

  close(): void {
    this.writer?.stop();
    for (const release of this.releases) release();
    this.connector.close();
  }

  portsFor(declaration, incarnation: string): BucketPorts {
    return {
      clock: systemClock,
      incarnation,
      isMemoryFull: () => this.isMemoryFull,
      appliedCount: () => 0,
      declaredBuckets: () => this.declared,
      openFeed: async () => (this.feed = await this.sites.feeds.open(declaration)),
      openStream: async (name) => {
        const stream = await this.connector.openStream(name);
        return name === this.name ? this.observe(stream) : stream;
      },
    };
  }

  private observe(stream: BucketStream): BucketStream {
    const pass = async (method: Method) => {
      const gate = this.gates.get(method);
      if (gate === undefined) return;
      gate.waiting += 1;
      await gate.opened;
    };
    return Object.assign(Object.create(stream), {
      inspect: () => pass('inspect').then(() => stream.inspect()),
      purge: async (key, revision) => {
        await pass('purge');
        return stream.purge(key, revision).finally(() => (this.purges += 1));
      },
      canPurgeKeys: (state) => this.alwaysPurges || stream.canPurgeKeys(state),
      async *read(state) {
        await pass('read');
        yield* stream.read(state);
      },
      put: async (key, value, expected) => {
        await pass('put');
        const revision = await stream.put(key, value, expected);
        this.writes.push({ key, value: value && JSON.parse(value) });
        return revision;
      },
    });
  }
}
