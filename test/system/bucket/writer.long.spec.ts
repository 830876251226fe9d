import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { MetadError } from '@metad/contract';
import { BucketStatusKey } from '../../../src/bucket/bucket-status-key.js';
import { KvStream } from '../../../src/bucket/jetstream/kv-stream.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { patch } from '../../fixtures/patch.js';
import { testPort } from '../../fixtures/ports.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill, SCENARIOS, sitesUpTo } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// Runs the writer of a bucket without nodes: its records are fake, and JetStream is real.

let brokers: JetStreamBrokers;
let rig: WriterRig;

function useBrokers(count: number): void {
  beforeAll(async () => void (brokers = await JetStreamBrokers.start(count)));
  afterAll(() => brokers.close());
  beforeEach(() => void (rig = new WriterRig(brokers)));
  afterEach(() => {
    rig.close();
    jest.restoreAllMocks();
  });
}

function testWriter(): void {
  describe.each(SCENARIOS)('$name', ({ run, bugs }) => {
    it('as it is', () => run(rig));

    it.each(Object.keys(bugs))('and fails with bug %s', async (bug) => {
      bugs[bug]();
      // Only a failed assertion counts, and neither a timeout nor an error of the planted code.
      await expect(run(rig)).rejects.toHaveProperty('matcherResult');
    });
  });

  it('repairs an edited and an added key, which a comparison reports', async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
    const frozen = rig.hold('inspect', 'put');
    await frozen.reached();
    frozen.ignoreLaterCalls();
    await brokers.put(rig.name, 'o.a', { cell: 'edited' });
    await brokers.put(rig.name, 'stray', { cell: 'added' });
    rig.place({ 'o/c': 'z' });
    expect(await rig.compare(false)).toMatchObject({
      equal: false,
      matching: 1,
      missing: 1,
      changed: 1,
      unexpected: 1,
      skipped: 0,
      differences: expect.arrayContaining([{ key: 'stray', difference: 'unexpected' }]),
    });
    expect(rig.writes).toEqual([]);
    frozen.release();
    await rig.confirmed();
    expect(await rig.cells()).toEqual({ 'o.a': 'x', 'o.b': 'y', 'o.c': 'z' });
    expect(await rig.compare()).toMatchObject({ equal: true, matching: 3 });
  });

  it('finds no difference while records change', async () => {
    await fill(rig, sitesUpTo(600, 'first'));
    let changes = 0;
    const timer = setInterval(() => rig.place({ [`o/s${++changes % 300}`]: `c${changes}` }), 2);
    try {
      const { equal, matching, skipped } = await rig.compare();
      expect([equal, matching + skipped, skipped > 0]).toEqual([true, 600, true]);
    } finally {
      clearInterval(timer);
    }
  });

  it('reads a bucket that needs several fetches, and then rebuilds every key in place', async () => {
    await fill(rig, sitesUpTo(1_200, 'x'.repeat(2_000)));
    rig.start();
    await rig.confirmed();
    expect([rig.writes.length, rig.writer.report().keys]).toEqual([0, 1_200]);
    await rig.writer.rebuild();
    expect(new Set(rig.writes.map(({ key }) => key)).size).toBe(1_200);
    expect(rig.writes.filter(({ value }) => value === null)).toEqual([]);
  });

  it('stops when another incarnation takes the bucket over', async () => {
    await fill(rig, { 'o/a': 'x' });
    const frozen = rig.hold('inspect');
    await frozen.reached();
    const statusKey = await BucketStatusKey.open(rig.name, rig.portsFor({}, 'bb'));
    await statusKey.claim(1, true);
    frozen.release();
    expect(await rig.reaches('held')).toMatch(/incarnation bb.*--take-over/);
    expect(await rig.status()).toMatchObject({ incarnation: 'bb', epoch: '' });
  });
}

describeWith(missingNatsServer(), 'a writer on one broker', () => {
  useBrokers(1);
  testWriter();

  it('regains lost revisions, so that a running watcher receives the repair', async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
    const copy = join(brokers.folder, 'copy');
    await brokers.whileStopped((store) => cpSync(store, copy, { recursive: true }));
    for (let change = 0; change < 10; change += 1) {
      rig.place({ 'o/a': `c${change}`, 'o/lost': `c${change}` });
      await rig.confirmed();
    }
    const watched = await rig.watch();
    await brokers.whileStopped((store) => {
      rmSync(store, { recursive: true });
      cpSync(copy, store, { recursive: true });
      rig.place({ 'o/a': 'x', 'o/lost': null });
    });
    await rig.confirmed();
    expect(await watched()).toEqual({ 'o.a': 'x', 'o.b': 'y' });
  });

  describe.each(['the same', 'a new'])('with %s writer, a running watcher follows', (writer) => {
    const remove = (bucket) => brokers.manager.streams.delete(`KV_${bucket}`);
    const create = () => new Kvm(brokers.nats).create(rig.name);
    const removeBoth = () => remove('metad_status').then(() => remove(rig.name));
    const jumpWithoutStatus = writer === 'a new' ? Infinity : 10_000;

    it.each([
      ['purged', () => brokers.manager.streams.purge(`KV_${rig.name}`), 0],
      ['deleted', () => remove(rig.name), 10_000],
      ['created again', () => remove(rig.name).then(create), 10_000],
      ['deleted with its status', removeBoth, jumpWithoutStatus],
      ['created again without its status', () => removeBoth().then(create), jumpWithoutStatus],
    ])('a bucket that is %s', async (_, lose, jumpMax) => {
      await fill(rig, { 'o/a': 'x' });
      const [watched, before] = [await rig.watch(), await rig.status()];
      const frozen = rig.hold('inspect', 'put');
      await frozen.reached();
      await lose();
      rig.place({ 'o/a': 'moved' });
      if (writer === 'a new') rig.start();
      frozen.release();
      await rig.confirmed();
      expect(await watched()).toEqual({ 'o.a': 'moved' });
      expect((await rig.status()).revision - before.revision - 1).toBeLessThanOrEqual(jumpMax);
    });
  });

  it('continues a lost bucket after the revisions that a former writer never confirmed', async () => {
    await fill(rig, { 'o/a': 'x' });
    rig.sites.barrierError = new MetadError('NO_LEADER', 'partition 2 has no leader');
    await rig.reaches('failing');
    const { confirmedAt } = await rig.status();
    for (let round = 1; round <= 55; round += 1) {
      rig.place(sitesUpTo(200, `c${round}`));
      await eventually('the round is written', () => rig.writes.length === round * 200);
    }
    rig.writer.stop();
    expect(await rig.status()).toMatchObject({ confirmedAt });
    const watched = await rig.watch();
    await brokers.manager.streams.delete(`KV_${rig.name}`);
    rig.sites.barrierError = null;
    await fill(rig, { 'o/a': 'moved' });
    expect((await watched())['o.a']).toBe('moved');
  });

  it('continues a lost bucket after the status of release 0.7, and jumps only once', async () => {
    const status = { incarnation: 'aa', epoch: 'e', revision: 1e15, confirmedAt: new Date(0) };
    await new Kvm(brokers.nats).create('metad_status');
    await brokers.put('metad_status', rig.name, status);
    for (const cells of [{}, {}, { 'o/a': 'x' }]) await fill(rig, cells);
    expect((await rig.status()).revision).toBe(1e15 + 10_001);
  });

  it('purges old markers, except the newest entry, without a new pass', async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y', 'o/c': 'z' }, {}, { markerMs: 0 });
    rig.place({ 'o/a': null, 'o/b': null });
    await eventually('a marker is purged', () => rig.purges > 0);
    await rig.confirmed();
    const entries = await brokers.entries(rig.name);
    expect(entries).toMatchObject([{ key: 'o.c' }, { key: 'o.b', value: null }]);
    expect((await rig.status()).revision).toBe(entries[1].revision);
    expect([...rig.writer.passes]).toEqual([['start', 1]]);
  });

  it('reads a stream whose last message was purged', async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
    await brokers.manager.streams.purge(`KV_${rig.name}`, { filter: `$KV.${rig.name}.o.b` });
    await rig.confirmed();
    expect(await rig.cells()).toEqual({ 'o.a': 'x', 'o.b': 'y' });
  });

  it.each([
    ["the stream's limit", 2_000, /o\.big: message size exceeds/],
    ['max_payload', 1_100_000, /o\.big: .*max_payload/],
  ])('writes the other keys while one value exceeds %s', async (_, length, reason) => {
    await new Kvm(brokers.nats).create(rig.name, { maxValueSize: 1_000 });
    await fill(rig, { 'o/a': 'x' });
    rig.place({ 'o/big': 'x'.repeat(length) });
    expect(await rig.reaches('failing')).toMatch(reason);
    const status = await rig.status();
    rig.place({ 'o/a': 'y' });
    await eventually('the other key is written', async () => (await rig.cells())['o.a'] === 'y');
    expect(await rig.status()).toEqual(status);
    rig.place({ 'o/big': 'small' });
    await rig.confirmed();
    expect(await rig.cells()).toEqual({ 'o.a': 'y', 'o.big': 'small' });
    expect([...rig.writer.passes]).toEqual([['start', 1]]);
  });

  it('continues when a full stream gets more room', async () => {
    await new Kvm(brokers.nats).create(rig.name, { max_bytes: 1_000 });
    rig.place(sitesUpTo(20, 'x'));
    rig.start();
    expect(await rig.reaches('failing')).toMatch(/maximum bytes/);
    await brokers.manager.streams.update(`KV_${rig.name}`, { max_bytes: 100_000 });
    await rig.confirmed();
    expect(Object.keys(await rig.cells())).toHaveLength(20);
  });

  it.each([
    [{ history: 5 }, /a history other than 1/],
    [{ ttl: 600_000 }, /a TTL/],
  ])('refuses a stream with %j, and leaves it alone', async (options, reason) => {
    await new Kvm(brokers.nats).create(rig.name, options);
    rig.place({ 'o/a': 'x' });
    rig.start();
    expect(await rig.reaches('failing')).toMatch(reason);
    expect(await rig.cells()).toEqual({});
  });

  it('stops confirming while a partition has no leader, without a new pass', async () => {
    await fill(rig, { 'o/a': 'x' });
    rig.sites.barrierError = new MetadError('NO_LEADER', 'partition 2 has no leader');
    expect(await rig.reaches('failing')).toBe('partition 2 has no leader');
    rig.sites.barrierError = null;
    await rig.confirmed();
    expect([...rig.writer.passes]).toEqual([['start', 1]]);
  });

  it('repairs a missed change after its periodic verification', async () => {
    await fill(rig, { 'o/a': 'x' }, {}, { verificationMs: 100 });
    rig.sites.log['stored'].get('site prod o/a').value.cell = 'missed';
    await eventually('a new pass', () => rig.writer.passes.has('verification'));
    await rig.confirmed();
    expect(await rig.cells()).toEqual({ 'o.a': 'missed' });
  });

  it('gives up its index at the limit of keys, and when memory is full', async () => {
    rig.place(sitesUpTo(10_500, 'x'));
    rig.start({}, { keysMax: 300 });
    expect(await rig.reaches('failing')).toMatch(/more than 300 keys/);
    rig.isMemoryFull = true;
    rig.start();
    expect(await rig.reaches('failing')).toMatch(/memory is too full/);
    expect(rig.writer.report().keys).toBeNull();
  });

  it('writes changes while it fills the bucket, and moves no key back', async () => {
    rig.place(sitesUpTo(2_000, 'old'));
    const writing = rig.hold('put');
    rig.start();
    await writing.reached();
    rig.place({ 'o/s1999': 'new', 'o/s1998': null });
    writing.release();
    await rig.confirmed();
    const keys = rig.writes.map(({ key }) => key);
    expect(keys.indexOf('o.s1999')).toBeLessThan(1_000);
    expect(keys).not.toContain('o.s1998');
    const changed = rig.writes.filter(({ key }) => key === 'o.s1999');
    expect([changed, keys.length]).toEqual([[{ key: 'o.s1999', value: { cell: 'new' } }], 1_999]);
  });

  it('repeats a fetch that does not reach its new consumer, but not forever', async () => {
    await fill(rig, { 'o/a': 'x' });
    let stream;
    patch(KvStream, 'read', (self, read, state) => {
      stream = self;
      return read(state);
    });
    await rig.compare();
    // The broker answers a fetch on a subject without subscribers as it does for such a consumer.
    let misses = 0;
    patch(stream.api.connection.protocol.constructor, 'publish', (_, publish, subject, ...rest) =>
      publish(subject.includes('.MSG.NEXT.') && misses-- > 0 ? 'nobody' : subject, ...rest),
    );

    misses = 2;
    expect(await rig.compare()).toMatchObject({ equal: true, matching: 1 });
    misses = 2;
    await expect(stream.checkReadAccess()).resolves.toBeUndefined();
    misses = Infinity;
    await expect(rig.compare()).rejects.toThrow('no responders');
    await expect(stream.checkReadAccess()).rejects.toThrow('no responders');
  });

  it('closes its watch when it stops', async () => {
    await fill(rig, { 'o/a': 'x' });
    expect(rig.sites.openWatches).toBe(1);
    rig.writer.stop();
    expect(rig.sites.openWatches).toBe(0);
  });

  it('reaches the JetStream domain of another server through a leaf node', async () => {
    const port = await testPort();
    const common = { directory: brokers.folder };
    const hub = await NatsServer.start({
      ...common,
      name: 'hub',
      clientPort: port,
      settings: `jetstream { store_dir: "${brokers.folder}/hub", domain: hub }
        leafnodes { listen: "127.0.0.1:${port + 1}" }`,
    });
    const leaf = await NatsServer.start({
      ...common,
      name: 'leaf',
      clientPort: port + 2,
      settings: `leafnodes { remotes: [{ url: "nats://127.0.0.1:${port + 1}" }] }`,
    });
    try {
      rig = new WriterRig(brokers, { METAD_BUCKET_NATS_URL: leaf.url });
      rig.start();
      expect(await rig.reaches('failing')).toMatch(/JetStream is not enabled/);
      rig.close();
      rig = new WriterRig(brokers, { METAD_BUCKET_NATS_URL: leaf.url, METAD_BUCKET_DOMAIN: 'hub' });
      await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
      expect(await rig.compare()).toMatchObject({ equal: true, matching: 2 });
    } finally {
      rig.close();
      await Promise.all([leaf.stop(), hub.stop()]);
    }
  });
});

describeWith(missingNatsServer(), 'a writer on three brokers', () => {
  useBrokers(3);
  testWriter();

  it('purges markers only on a version that can replay the purge', async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y' }, {}, { markerMs: 0 });
    rig.place({ 'o/a': null, 'o/b': 'later' });
    await rig.confirmed();
    await rig.confirmed();
    const isSafe = brokers.nats.info.version.localeCompare('2.9.21', 'en', { numeric: true }) >= 0;
    const keys = (await brokers.entries(rig.name)).map(({ key }) => key);
    expect(keys).toEqual(isSafe ? ['o.b'] : ['o.a', 'o.b']);
  });

  it("continues after the leader of the bucket's stream is killed", async () => {
    await fill(rig, { 'o/a': 'x', 'o/b': 'y' });
    const { cluster } = await brokers.manager.streams.info(`KV_${rig.name}`);
    const restarted = brokers.servers[Number(cluster.leader.slice(2)) - 1].restart(500);
    rig.place({ 'o/a': 'moved', 'o/b': null, 'o/c': 'z' });
    await restarted;
    await rig.confirmed();
    const cells = await eventually('the bucket can be read', () => rig.cells());
    expect(cells).toEqual({ 'o.a': 'moved', 'o.c': 'z' });
  });
});
