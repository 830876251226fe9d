import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { batchKeysMax } from '../../../src/bucket/bucket-feed.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill, sitesUpTo } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// A confirmed bucket has no key without a record, whatever the writer was doing when the record was
// removed. The records are fake, and JetStream is real. This suite is short enough for the gate.

let brokers: JetStreamBrokers;
let rig: WriterRig;

const EAST = { where: { cell: 'east' } };
const REMAINING = { 'o.b': 'east' };

/** The ways in which the site `o/a` can lose its key. */
const REMOVALS = {
  'is deleted': () => rig.place({ 'o/a': null }),
  expires: () => rig.sites.write('o/a', null, 'SiteExpired'),
  'leaves the filter': () => rig.place({ 'o/a': 'west' }),
};
const deleteSite = REMOVALS['is deleted'];

async function confirmedCells() {
  await rig.confirmed();
  return rig.cells();
}

/** Calls `begin`, freezes the writer in its next call of `method`, and calls `change` meanwhile. */
async function interrupt(method, begin, change) {
  const frozen = rig.hold(method);
  begin();
  await frozen.reached();
  await change();
  frozen.release();
}

describeWith(missingNatsServer(), 'the writer of a bucket', () => {
  beforeAll(async () => void (brokers = await JetStreamBrokers.start()));
  afterAll(() => brokers.close());
  beforeEach(async () => {
    rig = new WriterRig(brokers);
    await fill(rig, { 'o/a': 'east', 'o/b': 'east' }, EAST);
  });
  afterEach(() => rig.close());

  describe.each(Object.entries(REMOVALS))('deletes the key of a record that %s', (_, remove) => {
    it('while it follows the changes, without a new pass', async () => {
      const watched = await rig.watch();
      remove();
      expect([await confirmedCells(), await watched()]).toEqual([REMAINING, REMAINING]);
      expect([rig.writer.report().keys, ...rig.writer.passes]).toEqual([1, ['start', 1]]);
    });

    it('while it writes the snapshot', async () => {
      await interrupt('put', () => void rig.writer.rebuild(), remove);
      expect(await confirmedCells()).toEqual(REMAINING);
    });
  });

  describe('deletes the key of a record that is deleted', () => {
    it('while no writer runs, which a comparison reports', async () => {
      rig.writer.stop();
      deleteSite();
      expect(await rig.compare(false)).toMatchObject({ equal: false, unexpected: 1 });
      rig.start(EAST);
      expect(await confirmedCells()).toEqual(REMAINING);
      expect(await rig.compare(false)).toMatchObject({ equal: true, matching: 1 });
    });

    it('while it reads the bucket', async () => {
      await interrupt('read', () => rig.writer.restart(), deleteSite);
      expect(await confirmedCells()).toEqual(REMAINING);
    });

    it('while it deletes other keys', async () => {
      rig.writer.stop();
      rig.place({ 'o/b': null });
      await interrupt('put', () => rig.start(EAST), deleteSite);
      expect(await confirmedCells()).toEqual({});
    });

    it('in the same batch as an earlier change', async () => {
      rig.place({ 'o/a': 'east' });
      deleteSite();
      expect(await confirmedCells()).toEqual(REMAINING);
    });

    it('through another node, before its own node has applied that', async () => {
      rig.sites.lags = true;
      deleteSite();
      expect(await confirmedCells()).toEqual(REMAINING);
    });

    it('while a former writer is frozen in the first write of that key', async () => {
      const frozen = rig.hold('put');
      rig.place({ 'o/c': 'east' });
      await frozen.reached();
      frozen.ignoreLaterCalls();
      await fill(rig, { 'o/a': null, 'o/c': null }, EAST);
      frozen.release();
      await eventually('the late write is stored', () => rig.writes.length > 0);
      expect(await confirmedCells()).toEqual(REMAINING);
    });

    it('while JetStream rejects delete markers', async () => {
      const limitMessages = (bytes) =>
        brokers.manager.streams.update(`KV_${rig.name}`, { max_msg_size: bytes });
      await limitMessages(1);
      deleteSite();
      expect(await rig.reaches('failing')).toMatch(/rejects the key o\.a/);
      await limitMessages(-1);
      expect(await confirmedCells()).toEqual(REMAINING);
    });

    it('while the stream is lost, so that a running watcher drops the key', async () => {
      const watched = await rig.watch();
      const loseStream = () => brokers.manager.streams.delete(`KV_${rig.name}`).then(deleteSite);
      await interrupt('inspect', () => undefined, loseStream);
      expect([await confirmedCells(), await watched()]).toEqual([REMAINING, REMAINING]);
    });
  });

  it('repeats a delete marker that was lost before a watcher received it', async () => {
    const watched = await rig.watch();
    deleteSite();
    await rig.confirmed();
    await brokers.manager.streams.purge(`KV_${rig.name}`);
    expect([await confirmedCells(), await watched()]).toEqual([REMAINING, REMAINING]);
  });

  it('does not write a value of the snapshot after the deletion of its record', async () => {
    const count = 3 * batchKeysMax;
    rig.writer.stop();
    rig.place(sitesUpTo(count, 'east'));
    const deleteAll = () => rig.place({ [`o/s${count - 1}`]: null, ...sitesUpTo(count, null) });
    await interrupt('put', () => rig.start(EAST), deleteAll);
    expect(await confirmedCells()).toEqual({ 'o.a': 'east', 'o.b': 'east' });
  });

  it('deletes more than a batch of keys when no record remains', async () => {
    rig.place(sitesUpTo(batchKeysMax, 'east'));
    await rig.confirmed();
    rig.start({ where: { cell: 'west' } });
    expect(await confirmedCells()).toEqual({});
  });

  it('writes the former value again when a deleted record is recreated', async () => {
    deleteSite();
    await rig.confirmed();
    rig.place({ 'o/a': 'east' });
    expect(await confirmedCells()).toEqual({ 'o.a': 'east', 'o.b': 'east' });
  });
});
