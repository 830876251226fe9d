import { afterEach, describe, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill, sitesUpTo } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// Each limit has room for 900 values, but not beside 1,000 delete markers.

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

/** nats-server 2.9.10 returns the room of purged keys to their account only when it restarts. */
const needsRestart = ({ broker }) => broker && brokers.nats.info.version === '2.9.10';

async function restartAfterPurges() {
  await eventually('the markers are purged', () => rig.purges >= 999);
  await brokers.whileStopped(() => undefined);
  await rig.confirmed();
}

describeWith(missingNatsServer(), 'delete markers', () => {
  afterEach(async () => {
    rig.close();
    await brokers.close();
  });

  describe.each(Object.entries<any>(LIMITS))('that reach %s', (_, limit) => {
    it('are purged if they have expired', async () => {
      await leaveMarkers(limit);
      rig.place(NEW_SITES);
      rig.start({}, { ...limit.settings, markerMs: 0 });
      if (needsRestart(limit)) await restartAfterPurges();
      await eventually('a result', () => rig.writer.report().state !== 'filling');
      expect(rig.writer.report()).toMatchObject({ state: 'live', reason: null });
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
      const rebuilt = rig.writer.rebuild(true);
      await (needsRestart(limit) ? rebuilt.catch(restartAfterPurges) : rebuilt);
      expect(await rig.compare()).toMatchObject({ equal: true, matching: 900 });

      rig.place({ 'n/s0': null, 'n/s1': 'later' });
      await rig.confirmed();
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
