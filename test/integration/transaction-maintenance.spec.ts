import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import {
  commitPart,
  TRANSACTION_LIMITS,
  encodeJsonLogEntry,
  LEASE_GRACE_MS,
} from '@metad/state-machine';
import { KindChangeJobRunner } from '../../src/consensus/kind-changes/kind-change-job-runner.js';
import { LeaseExpiryProposer } from '../../src/consensus/proposers/lease-expiry-proposer.js';
import { RetentionProposer } from '../../src/consensus/retention/retention-proposer.js';
import { createSinglePartitionDriver } from '../../src/consensus/testing/create-single-partition-driver.js';
import { HOME, PartitionWithParts } from '../fixtures/open-parts.js';

const text = { type: 'text' };
const declare = (fields) => ({
  type: 'ApplyKind',
  written: { kind: 'memo', about: 'Memos', key: ['name'], fields },
});
const put = (body) => ({ command: 'PutMemo', data: { name: 'a', body } });
const remove = { command: 'DeleteMemo', data: { name: 'a' } };
const get = { command: 'get', data: { kind: 'memo', id: 'a' } };
const directory = { known: true, cluster: () => ({ featureLevel: 11 }) };
const logger = { debug: () => undefined, warn: () => undefined };

let log, clock, driver;
const consensus = {
  node: { onLeaderChange: () => undefined, stats: () => ({ peerReturns: 0 }) },
  serves: () => true,
  ledPartitions: () => [1],
  termOf: () => log.term,
  propose: (_partition, entry) => Promise.resolve().then(() => log.commit(entry)),
};
const stored = () => log.machine.records.get('memo', 'prod', 'a')?.value;
const stateOf = (work) =>
  Promise.race([
    work.then(
      () => 'done',
      ({ code }) => code,
    ),
    clock.advance(0).then(() => 'waiting'),
  ]);

beforeEach(() => {
  log = new PartitionWithParts();
  clock = new ManualClock();
  driver = createSinglePartitionDriver(log, log.level, clock);
  log.kinds(declare({ body: text }));
});

describe('a kind change beside a transaction', () => {
  function validate() {
    const propagator = { propagate: () => null };
    const validator = new KindChangeJobRunner(
      consensus,
      log.machines,
      propagator,
      directory,
      clock,
      logger,
      driver,
      { measure: () => 1 },
    );
    const { generation } = log.machine.kinds.find('memo');
    return validator.answer({ kind: 'memo', generation, partitions: [1] });
  }

  it.each([
    ['a stricter declaration', declare({ body: { ...text, maxLength: 2 } })],
    ['a removal', { type: 'RemoveKind', kind: 'memo', withRecords: false }],
  ])('checks a record that was prepared before %s', async (_change, command) => {
    const part = log.prepare(put('too long'));
    log.kinds(command);
    expect(await validate()).toMatchObject({ partitions: [], count: 0 });
    log.commitPart(part);
    log.prepare(get);
    expect(await validate()).toMatchObject({ partitions: [1], count: 1 });
  });

  it('deletes a locked record after the transaction', async () => {
    log.send('PutMemo', put('old').data);
    log.kinds({ type: 'RemoveKind', kind: 'memo', withRecords: true });
    const part = log.prepare(get);
    const answer = validate();
    expect(await stateOf(answer)).toBe('waiting');
    log.commitPart(part);
    await answer;
    expect(stored()).toBeUndefined();
    expect(await validate()).toMatchObject({ partitions: [1] });
  });

  it('is not finished while the rewrite of a locked record has failed', async () => {
    log.send('PutMemo', put('old').data);
    log.kinds(declare({ body: text, color: { ...text, default: 'red' } }));
    log.kinds(declare({ body: text, color: { ...text, default: 'blue' } }));
    const part = log.prepare(get);
    const answer = validate();
    await clock.advance(TRANSACTION_LIMITS.lockWaitMs);
    expect(await answer).toMatchObject({ partitions: [], count: 0 });
    log.commitPart(part);
    expect(await validate()).toMatchObject({ partitions: [1], count: 0 });
    expect(stored()).toMatchObject({ color: 'red' });
  });
});

describe('retention beside a transaction', () => {
  const proposer = () =>
    new RetentionProposer(consensus, log.machines, directory, clock, logger, driver);
  async function snapshotText() {
    const snapshot = log.machine.capture();
    let content = '';
    for await (const chunk of snapshot.chunks()) content += Buffer.from(chunk).toString();
    snapshot.release();
    return content;
  }

  describe.each([{ namespace: 'prod' }, { namespace: 'prod', kind: 'memo', key: 'a' }])(
    'the erasure of %j',
    (scope) => {
      it('follows an abort, and leaves the values neither in the log nor in a snapshot', async () => {
        const part = log.prepare(put('a secret'));
        const erasure = proposer().erase(1, { scope, now: true });
        expect(await stateOf(erasure)).toBe('waiting');
        expect(await snapshotText()).toContain('a secret');
        const aborted = log.abortPart(part);
        expect((await erasure).horizon.index).toBeGreaterThan(aborted);
        expect(await snapshotText()).not.toContain('a secret');
      });

      it.each([
        [put('new'), 1],
        [remove, 0],
      ])('counts the records after the commit of %j', async (step, existingRecords) => {
        if (step === remove) log.send('PutMemo', put('old').data);
        const part = log.prepare(step);
        const erasure = proposer().erase(1, { scope, now: false });
        expect(await stateOf(erasure)).toBe('waiting');
        log.commitPart(part);
        expect(await erasure).toMatchObject({ existingRecords });
      });

      it('fails if the part stays open', async () => {
        log.prepare(put('new'));
        const erasure = proposer().erase(1, { scope, now: true });
        expect(await stateOf(erasure)).toBe('waiting');
        await clock.advance(TRANSACTION_LIMITS.lockWaitMs);
        expect(await stateOf(erasure)).toBe('OVERLOADED');
        expect(log.machine.horizonIndex()).toBe(0);
      });
    },
  );

  it('replays a commit whose prepare is behind the horizon', async () => {
    log.send('PutMemo', put('old').data);
    const part = log.prepare(put('new'), { meta: { actor: 'ann' } });
    const { index } = await proposer().retain(1, { through: 'now' });
    const replayed = [];
    const replay = log.newMachine((entry) => replayed.push(entry));
    await replay.restore({ index, term: log.term }, log.machine.capture().chunks());
    log.commitPart(part);
    replay.apply(log.entries.at(-1), undefined);
    expect(replayed).toEqual([log.applied.at(-1)]);
    expect(replayed).toMatchObject([
      { actor: 'ann', changes: [{ before: { value: { body: 'old' } } }] },
    ]);
  });
});

describe('a lease on a key that transactions lock without a pause', () => {
  it('expires in its turn', async () => {
    log.send('RegisterInstance', { service: 'api', instanceId: 'i', address: 'a:1', ttlMs: 1_000 });
    const instance = () => log.machine.lookup('instance', 'prod', 'api/i');
    const commands = [{ command: 'get', data: { kind: 'instance', id: 'api/other' } }];
    const prepare = (index) => {
      const envelope = { commandId: log.freshId(), namespace: 'prod', command: 'Transaction' };
      const home = { ...HOME, index };
      return driver.partLeader.prepare(1, { ...envelope, home, commands, positions: [0] });
    };
    const machines = { ...log.machines, onRemoved: () => undefined };
    const leases = new LeaseExpiryProposer(consensus, machines, directory, clock, logger, driver);
    leases.start();
    let open = await prepare(100);
    for (let round = 1; round <= 8; round += 1) {
      const next = prepare(100 + round);
      await clock.advance(200);
      log.now = clock.now();
      if (round <= 5) expect(instance()).not.toBeNull();
      await driver.partLeader.resolve(1, commitPart(open.part.index, HOME));
      open = await next;
    }
    expect(instance()).toBeNull();
    expect(leases.expired).toBe(1);
    await leases.stop();
  });
});

describe('a lease that runs out while writes are paused', () => {
  it('fills no log, and expires a grace period after the resume', async () => {
    log.send('RegisterInstance', { service: 'api', instanceId: 'i', address: 'a:1', ttlMs: 1_000 });
    const setPaused = (paused) => log.commit(encodeJsonLogEntry('pause', log.stamp(8), { paused }));
    const machines = { ...log.machines, onRemoved: () => undefined };
    const leases = new LeaseExpiryProposer(consensus, machines, directory, clock, logger, driver);
    leases.start();
    setPaused(true);
    const { length } = log.entries;
    await clock.advance(30_000);
    expect(log.entries).toHaveLength(length);
    setPaused(false);
    await clock.advance(LEASE_GRACE_MS - 200);
    expect(log.machine.records.size).toBe(1);
    await clock.advance(400);
    expect(log.machine.records.size).toBe(0);
    await leases.stop();
  });
});
