import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { createStreams } from '../../../src/bucket/bucket-setup.js';
import { BucketStatusKey } from '../../../src/bucket/bucket-status-key.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// However a bucket is recreated, its next change has a revision that a running watcher has not passed.
// The records are fake, and JetStream is real. stock-watchers.long.spec.ts has a node and real watchers.

const STATUS = 'metad_status';

let brokers: JetStreamBrokers;
let rig: WriterRig;
/** The writer of a second bucket. */
let other: WriterRig;

const create = (bucket = rig.name) => new Kvm(brokers.nats).create(bucket);
const remove = (bucket = rig.name) => brokers.manager.streams.delete(`KV_${bucket}`);
const lastSequence = async (bucket = rig.name) =>
  (await brokers.manager.streams.info(`KV_${bucket}`)).state.last_seq;

async function createWithKeys(count: number): Promise<void> {
  await create();
  for (let at = 0; at < count; at += 1) await brokers.put(rig.name, `o.x${at}`, { cell: 'theirs' });
}

/** Records that partition 0 has stored so many changes, and now holds so many declarations. */
function setDeclarations(revision: number, count: number): void {
  rig.declared = other.declared = { revision, items: Array(count).fill({}) };
}

/** Sets the bucket for the first time, and returns the last revision that a watcher then receives. */
async function useBucket(): Promise<number> {
  await rig.declare();
  setDeclarations(1, 1);
  await fill(rig, { 'o/a': 'x', 'o/b': 'y', 'o/c': 'z' });
  return lastSequence();
}

async function expectNextChangeAfter(revision: number): Promise<void> {
  await rig.confirmed();
  rig.place({ 'o/next': 'change' });
  await rig.confirmed();
  const entry = (await brokers.entries(rig.name)).find(({ key }) => key === 'o.next');
  expect(entry.revision).toBeGreaterThan(revision);
  expect(await rig.compare(false)).toMatchObject({ equal: true });
}

/** Each function stops the writing, calls `recreate`, and lets the writing continue. */
const INTERRUPTIONS = {
  'under its writer': async (recreate) => {
    const frozen = rig.hold('inspect', 'put');
    await frozen.reached();
    await recreate();
    frozen.release();
  },
  'between two writers': async (recreate) => {
    rig.writer.stop();
    await recreate();
    rig.start();
  },
  'between remove and a set with another filter': async (recreate) => {
    rig.writer.stop();
    setDeclarations(2, 0);
    await recreate();
    await rig.declare();
    setDeclarations(3, 1);
    rig.start({ where: { cell: 'change' } });
  },
  'between a restore and the take-over': async (recreate) => {
    rig.writer.stop();
    await recreate();
    const ports = rig.portsFor({}, 'bb');
    await createStreams({ name: rig.name }, false, ports);
    await (await BucketStatusKey.open(rig.name, ports)).claim(1, true);
    rig.start({}, {}, 'bb');
  },
};

const STATUS_LOSSES = {
  remains: async () => undefined,
  'is deleted': () => remove(STATUS),
  'is created again': () => remove(STATUS).then(() => create(STATUS)),
  'is filled again by the writer of another bucket': async () => {
    await remove(STATUS).then(() => create(STATUS));
    await fill(other, {});
  },
};

const CONTENTS = {
  'no stream': async () => undefined,
  'an empty stream': () => create(),
  'a purged key': () =>
    createWithKeys(1).then(() => brokers.manager.streams.purge(`KV_${rig.name}`)),
  'fewer keys than before': () => createWithKeys(1),
  'more keys than before': () => createWithKeys(10),
  'a key, but no records': () =>
    createWithKeys(1).then(() => rig.place({ 'o/a': null, 'o/b': null, 'o/c': null })),
};

describeWith(missingNatsServer(), 'a bucket', () => {
  beforeAll(async () => void (brokers = await JetStreamBrokers.start()));
  afterAll(() => brokers.close());
  beforeEach(() => void ([rig, other] = [new WriterRig(brokers), new WriterRig(brokers)]));
  afterEach(async () => {
    for (const one of [rig, other]) one.close();
    await remove(STATUS);
  });

  describe.each(Object.entries(INTERRUPTIONS))('that is deleted %s', (_, interrupt) => {
    describe.each(Object.entries(STATUS_LOSSES))('while its status %s', (__, loseStatus) => {
      it.each(Object.entries(CONTENTS))('continues with %s', async (___, refill) => {
        const watched = await useBucket();
        await interrupt(() => remove().then(loseStatus).then(refill));
        await expectNextChangeAfter(watched);
      });
    });
  });

  it('that the operator created continues when another program fills its successor', async () => {
    await create();
    const watched = await useBucket();
    await INTERRUPTIONS['under its writer'](() => remove().then(() => createWithKeys(10)));
    await expectNextChangeAfter(watched);
  });

  it('continues after revisions that its former writer had not confirmed', async () => {
    await createWithKeys(1);
    await useBucket();
    rig.writer.stop();
    for (let count = 0; count < 50; count += 1) await brokers.put(rig.name, 'o.a', { count });
    const watched = await lastSequence();
    await remove().then(() => createWithKeys(10));
    rig.start();
    await expectNextChangeAfter(watched);
  });

  it('continues if it was empty at its last confirmation', async () => {
    const watched = await useBucket();
    rig.writer.stop();
    await brokers.manager.streams.purge(`KV_${rig.name}`);
    await fill(rig, { 'o/a': null, 'o/b': null, 'o/c': null });
    await INTERRUPTIONS['between two writers'](() => remove().then(() => createWithKeys(1)));
    await expectNextChangeAfter(watched);
  });

  it('continues when the broker returns with an old copy of it, and without its status', async () => {
    await useBucket();
    const copy = join(brokers.folder, 'copy');
    await brokers.whileStopped((store) => cpSync(store, copy, { recursive: true }));
    rig.place({ 'o/d': 'lost', 'o/e': 'lost', 'o/f': 'lost' });
    await rig.confirmed();
    const watched = await lastSequence();
    rig.writer.stop();
    await brokers.whileStopped((store) => {
      rmSync(store, { recursive: true });
      cpSync(copy, store, { recursive: true });
    });
    await remove(STATUS);
    await fill(rig, { 'o/d': null, 'o/e': null, 'o/f': null });
    await expectNextChangeAfter(watched);
  });

  it('gets delete markers for the keys that a jump removes', async () => {
    await useBucket();
    await INTERRUPTIONS['between two writers'](() => remove().then(() => createWithKeys(1)));
    await rig.confirmed();
    expect((await brokers.entries(rig.name)).at(-1)).toMatchObject({ key: 'o.x0', value: null });
    expect([...rig.writer.passes]).toEqual([['start', 1]]);
  });

  it('has a status that continues when the operator creates it again', async () => {
    await useBucket();
    const watched = await lastSequence(STATUS);
    const interrupt = INTERRUPTIONS['between remove and a set with another filter'];
    await interrupt(STATUS_LOSSES['is created again']);
    await rig.confirmed();
    expect(await lastSequence(STATUS)).toBeGreaterThan(watched);
  });

  describe('that may have a mirror in another domain makes no long jump', () => {
    async function expectLowStart(): Promise<void> {
      await create();
      await rig.declare();
      await fill(rig, { 'o/a': 'x' });
      expect(await lastSequence()).toBe(10_001);
    }

    it('if it is new, and another bucket was removed', async () => {
      await other.declare();
      await fill(other, {});
      other.writer.stop();
      setDeclarations(2, 0);
      await expectLowStart();
    });

    it('if it is new, and the statuses were lost before any removal', async () => {
      setDeclarations(1, 1);
      await fill(other, {});
      setDeclarations(2, 0);
      await expectLowStart();
    });

    it('if it is new, and the operator has deleted the record of lost statuses', async () => {
      setDeclarations(3, 1);
      await fill(other, {});
      await (await new Kvm(brokers.nats).open(STATUS)).delete(STATUS);
      await expectLowStart();
    });

    it('if only its status and its writer are lost', async () => {
      await expectLowStart();
      await INTERRUPTIONS['between two writers'](STATUS_LOSSES['is deleted']);
      await rig.confirmed();
      expect(await lastSequence()).toBe(10_001);
    });
  });
});
