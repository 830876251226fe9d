import { afterEach, describe, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill, sitesUpTo } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// Each limit has room for 1,000 delete markers or for 900 values, but not for both.

const LIMITS = {
  max_bytes: { stream: { max_bytes: 150_000 } },
  "the account's limit": {
    broker: `accounts { A { jetstream { max_file: 150000 }, users: [{ user: a, password: a }] } }
      no_auth_user: a`,
  },
  'the limit of keys': { settings: { keysMax: 950 } },
};
const NEW_SITES = Object.fromEntries(Array.from({ length: 900 }, (_, at) => [`n/s${at}`, 'x']));

let brokers: JetStreamBrokers;
let rig: WriterRig;

async function leaveMarkers({ stream = {}, broker = '' }) {
  brokers = await JetStreamBrokers.start(1, broker);
  rig = new WriterRig(brokers);
  await new Kvm(brokers.nats).create(rig.name, { ...stream });
  await fill(rig, sitesUpTo(1_000, 'x'));
  await fill(rig, sitesUpTo(1_000, null));
  rig.writer.stop();
}

describeWith(missingNatsServer(), 'delete markers', () => {
  afterEach(async () => {
    rig.close();
    await brokers.close();
  });

  describe.each(Object.entries<any>(LIMITS))('that reach %s', (_, limit) => {
    it('are purged in the first pass if they have expired', async () => {
      await leaveMarkers(limit);
      rig.place(NEW_SITES);
      rig.start({}, { ...limit.settings, markerMs: 0 });
      await eventually('a result', () => rig.writer.report().state !== 'filling');
      expect(rig.writer.report()).toMatchObject({ state: 'live', reason: null });
      expect([...rig.writer.passes]).toEqual([['start', 1]]);
      expect(await rig.compare()).toMatchObject({ equal: true, matching: 900 });
    });

    it('are otherwise named, with a command that helps', async () => {
      await leaveMarkers(limit);
      rig.place(NEW_SITES);
      rig.start({}, limit.settings);
      const advice = `delete markers take up room, and metactl bucket rebuild ${rig.name} --purge-markers`;
      expect(await rig.reaches('failing')).toContain(advice);
      await expect(rig.writer.rebuild()).rejects.toThrow(advice);
      expect(rig.purges).toBe(0);
      await rig.writer.rebuild(true);
      expect(await rig.compare()).toMatchObject({ equal: true, matching: 900 });

      const { purges } = rig;
      await rig.writer.rebuild();
      expect(rig.purges).toBe(purges);
    });
  });

  it('that have expired are not written again by a rebuild', async () => {
    await leaveMarkers({});
    rig.start({}, { markerMs: 0 });
    await rig.writer.rebuild();
    expect(rig.writes).toHaveLength(1);
  });
});
