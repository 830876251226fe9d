// What a writer must get right, each with the bugs that the scenario must expose. The bugs are patched
// in, so production code has no hooks for them.
import { expect } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { BucketFeed } from '../../../src/bucket/bucket-feed.js';
import { BucketFeedSource } from '../../../src/bucket/bucket-feed-source.js';
import { BucketIndex } from '../../../src/bucket/bucket-index.js';
import { BucketMapping } from '../../../src/bucket/bucket-mapping.js';
import { BucketPass } from '../../../src/bucket/bucket-pass.js';
import { BucketStatusKey } from '../../../src/bucket/bucket-status-key.js';
import { BucketWriter } from '../../../src/bucket/bucket-writer.js';
import { KvStream } from '../../../src/bucket/jetstream/kv-stream.js';
import { WatchService } from '@metad/reads';
import { eventually, pause } from '../../fixtures/eventually.js';
import { patch } from '../../fixtures/patch.js';
import type { WriterRig } from './writer-rig.js';

interface Scenario {
  readonly name: string;
  readonly run: (rig: WriterRig) => Promise<void>;
  /** Each bug's function plants it. */
  readonly bugs: Record<string, () => void>;
}

/** Starts a writer for these sites, and forgets the writes with which it fills the bucket. */
export async function fill(rig: WriterRig, cells, bucket = {}, settings = {}): Promise<void> {
  rig.place(cells);
  rig.start(bucket, settings);
  await rig.confirmed();
  rig.writes.length = 0;
}

export const sitesUpTo = (count: number, cell: string | null) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`o/s${at}`, cell]));

const writtenCells = (rig: WriterRig, key: string) =>
  rig.writes.filter((write) => write.key === key).map(({ value }) => value?.cell);

/** Replaces the expectation of each write of a value to a bucket that has been filled. */
function replaceExpectation(expectationOf: (lastSequence: number) => object): void {
  const sequences = new Map<string, number>();
  patch(BucketPass, 'writeRound', (self, writeRound, writes) => {
    if (self.history.confirmedAt !== null)
      writes.forEach(({ key }, at) => sequences.set(key, self.lastSequence + at));
    return writeRound(writes);
  });
  patch(KvStream, 'publish', async (self, publish, key, value, revision) => {
    if (!sequences.has(key)) return publish(key, value, revision);
    const options = { expect: expectationOf(sequences.get(key)) };
    return (await self.api.client.publish(self.keyPrefix + key, value, options)).seq;
  });
}

export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'does not undo a write that another writer makes while the pass begins',
    async run(rig) {
      await fill(rig, { 'o/a': 'old' });
      const reading = rig.hold('read');
      rig.start();
      await reading.reached();
      rig.place({ 'o/a': 'new' });
      await rig.brokers.put(rig.name, 'o.a', { cell: 'new' });
      reading.release();
      await rig.confirmed();
      expect(writtenCells(rig, 'o.a')).not.toContain('old');
    },
    bugs: {
      '1: the snapshot is taken before the bucket is read': () =>
        patch(BucketPass, 'readBucket', async (self, readBucket) => {
          const feed = await self.ports.openFeed();
          await new Promise(setImmediate);
          self.ports = { ...self.ports, openFeed: async () => feed };
          return readBucket();
        }),
    },
  },
  {
    name: 'does not move a key back from a node that lags',
    async run(rig) {
      await fill(rig, { 'o/a': 'old' });
      rig.writer.stop();
      rig.sites.lags = true;
      rig.place({ 'o/a': 'new' });
      await rig.brokers.put(rig.name, 'o.a', { cell: 'new' });
      rig.start();
      await rig.confirmed();
      expect(writtenCells(rig, 'o.a')).not.toContain('old');
    },
    bugs: {
      '1: the snapshot is not linearizable': () =>
        patch(BucketFeedSource, 'open', async (self, open, bucket) => {
          const { barrier } = self;
          const log = self.directory.map();
          self.barrier = {
            wait: (partitions) => new Map(partitions.map((id) => [id, log.head(id)])),
          };
          const feed = await open(bucket);
          self.barrier = barrier;
          return feed;
        }),
    },
  },
  {
    name: 'does not move a key back after it was frozen in a round',
    async run(rig) {
      // After a jump of the sequence, nats-server 2.9 would reject every write of the second bug.
      await new Kvm(rig.brokers.nats).create(rig.name, { replicas: rig.brokers.servers.length });
      await rig.brokers.put(rig.name, 'o.a', {});
      await rig.declare();
      await fill(rig, { 'o/a': 'first', 'o/b': 'first' });
      const writing = rig.hold('put');
      rig.place({ 'o/a': 'old', 'o/b': 'old' });
      await writing.reached(2);
      rig.place({ 'o/b': 'new' });
      await rig.brokers.put(rig.name, 'o.b', { cell: 'new' });
      writing.release();
      await rig.confirmed();
      expect(writtenCells(rig, 'o.b')).not.toContain('old');
      expect(await rig.cells()).toEqual({ 'o.a': 'old', 'o.b': 'new' });
    },
    bugs: {
      '2: writes expect nothing': () => replaceExpectation(() => ({})),
      "2: writes expect the stream's sequence": () =>
        replaceExpectation((lastSequence) => ({ lastSequence })),
    },
  },
  {
    name: 'confirms nothing while a value is unacknowledged',
    async run(rig) {
      await fill(rig, { 'o/a': 'old' });
      const writing = rig.hold('put');
      rig.place({ 'o/a': 'new' });
      const confirmation = rig.confirmed();
      // The pause only gives a faulty writer the time to confirm.
      const unconfirmed = pause(2_000).then(() => 'unconfirmed');
      expect(await Promise.race([confirmation, unconfirmed])).toBe('unconfirmed');
      writing.release();
      await confirmation;
      const [{ revision, value }] = await rig.brokers.entries(rig.name);
      expect([value, (await rig.status()).revision]).toEqual([{ cell: 'new' }, revision]);
    },
    bugs: {
      '3: the status is written before the values are acknowledged': () =>
        patch(BucketPass, 'write', (self, write, values) => {
          const written = write(values);
          return self.history.confirmedAt === null ? written : void written.catch(() => undefined);
        }),
    },
  },
  {
    name: 'restores a purged key',
    async run(rig) {
      await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
      const filter = `$KV.${rig.name}.o.a`;
      await rig.brokers.manager.streams.purge(`KV_${rig.name}`, { filter });
      await rig.confirmed();
      expect(await rig.cells()).toEqual({ 'o.a': 'x', 'o.b': 'y' });
    },
    bugs: {
      '4: the message count is not compared': () =>
        patch(BucketPass, 'describeDifference', (self, describe, state) =>
          describe({ ...state, messages: self.index.messages }),
        ),
    },
  },
  {
    name: 'refills a deleted stream so that a running watcher misses nothing',
    async run(rig) {
      await fill(rig, { 'o/a': 'x', 'o/b': 'y', 'o/c': 'z' });
      const [watched, { epoch }] = [await rig.watch(), await rig.status()];
      const frozen = rig.hold('inspect', 'put');
      await frozen.reached();
      await rig.brokers.manager.streams.delete(`KV_${rig.name}`);
      rig.place({ 'o/b': null, 'o/c': 'moved' });
      frozen.release();
      await rig.confirmed();
      expect(await watched()).toEqual({ 'o.a': 'x', 'o.c': 'moved' });
      expect((await rig.status()).epoch).not.toBe(epoch);
    },
    bugs: {
      '5: a recreated stream starts at 1': () => {
        patch(BucketPass, 'jumpIfDue', () => undefined);
        const started = new Set();
        patch(KvStream, 'startAt', (self, startAt, sequence) => {
          if (started.has(self.name)) return undefined;
          started.add(self.name);
          return startAt(sequence);
        });
      },
      '5: a recreated stream lacks markers for the keys deleted meanwhile': () =>
        patch(BucketIndex, 'addLostKeys', () => []),
    },
  },
  {
    name: 'deletes the key of a record that leaves the filter, and adds one that enters it',
    async run(rig) {
      rig.sites.write('o/a', { cell: 'x', tier: 'gold' });
      await fill(rig, { 'o/b': 'y' }, { where: { tier: 'gold' } });
      expect(await rig.cells()).toEqual({ 'o.a': 'x' });
      rig.sites.write('o/a', { cell: 'x', tier: 'free' });
      rig.sites.write('o/b', { cell: 'y', tier: 'gold' });
      await rig.confirmed();
      expect(await rig.cells()).toEqual({ 'o.b': 'y' });
    },
    bugs: {
      '6: a record that leaves the filter keeps its key': () =>
        patch(BucketFeed, 'addChange', (_, add, batch, { left: _left, ...message }) =>
          add(batch, message),
        ),
    },
  },
  {
    name: 'writes a new default into every value',
    async run(rig) {
      await fill(rig, { 'o/a': 'x' }, { fields: undefined });
      rig.sites.addFields({ weight: { type: 'integer', default: 7 } });
      await rig.confirmed();
      const { data } = (await rig.brokers.values(rig.name))['o.a'];
      expect(data).toEqual({ org: 'o', name: 'a', cell: 'x', weight: 7 });
    },
    bugs: {
      '7: a new default starts no pass': () =>
        patch(WatchService, 'open', (_, open, ...args) => open(...args.with(5, false))),
    },
  },
  {
    name: 'gives every id a key of its own, which a stock client can read',
    async run(rig) {
      await fill(rig, { 'o/a.1': 'dot', 'o/a=2E1': 'equals', 'o/é *>': 'others' });
      const cells = { 'o.a=2E1': 'dot', 'o.a=3D2E1': 'equals', 'o.=C3=A9=20=2A=3E': 'others' };
      expect(await rig.cells()).toEqual(cells);
      const bucket = await new Kvm(rig.brokers.nats).open(rig.name);
      for (const [key, cell] of Object.entries(cells))
        expect((await bucket.get(key)).json()).toEqual({ cell });
    },
    bugs: {
      '8: = is not escaped': () =>
        patch(BucketMapping, 'escape', (_, escape, text) =>
          text
            .split('=')
            .map((part) => escape(part))
            .join('='),
        ),
    },
  },
  {
    name: 'does not purge a key that was created again after it chose the marker',
    async run(rig) {
      rig.alwaysPurges = true;
      await fill(rig, { 'o/a': 'x', 'o/b': 'y' }, {}, { markerMs: 0 });
      const purging = rig.hold('purge');
      rig.place({ 'o/a': null, 'o/b': 'later' });
      await purging.reached();
      rig.writer.stop();
      await rig.brokers.put(rig.name, 'o.a', { cell: 'again' });
      purging.release();
      await eventually('the purge has ended', () => rig.purges > 0);
      expect(await rig.cells()).toEqual({ 'o.a': 'again', 'o.b': 'later' });
    },
    bugs: {
      '9: purging a marker removes a recreated key': () =>
        patch(KvStream, 'purge', async ({ api, name, keyPrefix }, _, key) => {
          await api.manager.streams.purge(name, { filter: keyPrefix + key });
          return true;
        }),
    },
  },
  {
    name: "writes only what differs in another program's bucket",
    async run(rig) {
      const replicas = rig.brokers.servers.length;
      await new Kvm(rig.brokers.nats).create(rig.name, { replicas });
      const theirs = {
        'o.same': '{ "org": "o",\n"cell": "x" }',
        'o.other': '{"cell":"old","org":"o"}',
        'o.text': 'not JSON',
        'o.gone': '{}',
      };
      for (const [key, value] of Object.entries(theirs))
        await rig.brokers.put(rig.name, key, value);
      await rig.declare();
      rig.place({ 'o/same': 'x', 'o/other': 'y', 'o/text': 'z', 'o/new': 'w' });
      rig.start({ fields: ['cell', 'org'] });
      await rig.confirmed();
      const written = rig.writes.map(({ key }) => key).sort();
      expect(written).toEqual(['o.gone', 'o.new', 'o.other', 'o.text']);
      expect(await rig.cells()).toEqual({
        'o.same': 'x',
        'o.other': 'y',
        'o.text': 'z',
        'o.new': 'w',
      });
    },
    bugs: {
      '10: a takeover rewrites equal values': () =>
        patch(BucketIndex, 'set', (_, set, key, entry, storedAt) =>
          set(key, entry.isLeftover ? { ...entry, hash: 0 } : entry, storedAt),
        ),
    },
  },
  {
    name: 'writes nothing for a declaration from before a restore',
    async run(rig) {
      rig.place({ 'o/a': 'x' });
      rig.start({ incarnation: 'aa' }, {}, 'bb');
      await eventually('a result', () => rig.writer.report().state !== 'filling');
      expect([rig.writer.report().state, rig.writes]).toEqual(['held', []]);
    },
    bugs: {
      '11: a restored cluster writes without --take-over': () =>
        patch(BucketWriter, 'isRestored', () => false),
    },
  },
  {
    name: 'writes nothing while the status belongs to another incarnation',
    async run(rig) {
      await fill(rig, { 'o/a': 'x' });
      rig.writer.stop();
      rig.place({ 'o/a': 'y' });
      rig.start({}, {}, 'bb');
      await eventually('a result', () => ['held', 'live'].includes(rig.writer.report().state));
      expect([rig.writer.report().state, rig.writes]).toEqual(['held', []]);
    },
    bugs: {
      "11: a cluster ignores another incarnation's status": () =>
        patch(BucketStatusKey, 'describeOtherOwner', () => null),
    },
  },
  {
    name: 'queues no more than a flow-control window while JetStream stalls',
    async run(rig) {
      await fill(rig, { 'o/a': 'x' });
      const writing = rig.hold('put');
      rig.place({ 'o/a': 'y' });
      await writing.reached();
      for (let change = 1; change <= 3_000; change += 1) {
        rig.place({ [`o/k${change % 3}`]: `c${change}` });
        if (change % 100 === 0) await new Promise(setImmediate);
      }
      expect(rig.feed['queue'].length).toBeLessThanOrEqual(257);
      writing.release();
      await rig.confirmed();
      const last = { 'o.k0': 'c3000', 'o.k1': 'c2998', 'o.k2': 'c2999' };
      expect(await rig.cells()).toEqual({ 'o.a': 'y', ...last });
    },
    bugs: {
      '12: a stalled JetStream grows the heap': () =>
        patch(BucketFeed, 'enqueue', (self, enqueue, item) => {
          enqueue(item);
          if (item.mark) self.watchers.get(item.watch)?.answered(item.mark);
        }),
    },
  },
];
