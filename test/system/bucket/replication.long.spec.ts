import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { JetStreamBrokers } from './jetstream-brokers.js';
import { fill } from './scenarios.js';
import { WriterRig } from './writer-rig.js';

// Each test has its own three brokers, because a long jump under a mirror sends them into a loop.

let brokers: JetStreamBrokers;
let rig: WriterRig;

const create = (bucket, replicas = 3) => new Kvm(brokers.nats).create(bucket, { replicas });
const inspect = (bucket) => brokers.manager.streams.info(`KV_${bucket}`);
const lastSequence = async (bucket) => (await inspect(bucket)).state.last_seq;

const addMirror = (bucket) =>
  brokers.manager.streams.add({
    name: `KV_${bucket}_copy`,
    num_replicas: 3,
    mirror: { name: `KV_${bucket}` },
  });

async function mirrored(bucket) {
  const sequence = await lastSequence(bucket);
  await eventually(
    'the mirror follows',
    async () => (await lastSequence(`${bucket}_copy`)) >= sequence,
  );
}

describeWith(missingNatsServer(), 'a replicated bucket', () => {
  beforeEach(async () => {
    brokers = await JetStreamBrokers.start(3);
    rig = new WriterRig(brokers);
  });
  afterEach(async () => {
    rig.close();
    for (const server of brokers.servers) server.signal('SIGKILL');
    await brokers.close();
  });

  it('that was taken over continues when the broker that leads its status dies', async () => {
    await create(rig.name);
    await brokers.put(rig.name, 'o.a', { cell: 'theirs' });
    await rig.declare();
    await fill(rig, { 'o/a': 'x' }, { replicas: undefined });
    const { config, cluster } = await inspect('metad_status');
    expect([config.num_replicas, rig.writer.report().warning]).toEqual([3, undefined]);
    brokers.servers[Number(cluster.leader.slice(2)) - 1].signal('SIGKILL');
    rig.place({ 'o/a': 'y' });
    await rig.confirmed();
    expect(await eventually('the bucket can be read', () => rig.cells())).toEqual({ 'o.a': 'y' });
  });

  it('has a warning while its status has fewer replicas', async () => {
    await create('metad_status', 1);
    await rig.declare(3);
    await fill(rig, { 'o/a': 'x' });
    expect(rig.writer.report().warning).toMatch(/has 1, .* edit KV_metad_status --replicas 3$/);
    await brokers.manager.streams.update('KV_metad_status', { num_replicas: 3 });
    await rig.confirmed();
    expect(rig.writer.report().warning).toBeUndefined();
  });

  it('and its status are followed by mirrors that they had while they were empty', async () => {
    const buckets = [rig.name, 'metad_status'];
    for (const bucket of buckets) await create(bucket).then(() => addMirror(bucket));
    await rig.declare();
    for (const bucket of buckets) expect(await lastSequence(bucket)).toBe(10_000);
    await fill(rig, { 'o/a': 'x' });
    expect(await lastSequence(rig.name)).toBe(10_001);
    for (const bucket of buckets) await mirrored(bucket);
  });

  it('is followed by its mirror after it was deleted', async () => {
    await create(rig.name);
    await rig.declare();
    await fill(rig, { 'o/a': 'x' });
    await addMirror(rig.name);
    await mirrored(rig.name);
    const before = await lastSequence(rig.name);
    rig.writer.stop();
    await brokers.manager.streams.delete(`KV_${rig.name}`);
    // A mirror on nats-server 2.10.27 would stop at a key that it still has from the lost stream.
    await fill(rig, { 'o/a': null, 'o/b': 'y' });
    expect((await lastSequence(rig.name)) - before).toBe(10_001);
    await mirrored(rig.name);
  });

  it('that is set again with new streams and a mirror makes no long jump', async () => {
    rig.declared = { revision: 2, items: [] };
    await create(rig.name);
    await addMirror(rig.name);
    await rig.declare();
    await fill(rig, { 'o/a': 'x' });
    expect(await lastSequence(rig.name)).toBe(10_001);
    await mirrored(rig.name);
  });

  it('with keys and a mirror keeps its revisions when its status is lost', async () => {
    await create(rig.name);
    await brokers.put(rig.name, 'o.a', { cell: 'x' });
    await addMirror(rig.name);
    await fill(rig, { 'o/a': 'x' });
    expect(await lastSequence(rig.name)).toBe(1);
  });

  it('whose earlier revisions are unknown makes no long jump under a mirror', async () => {
    await create(rig.name);
    await addMirror(rig.name);
    rig.place({ 'o/a': 'x' });
    rig.start();
    await eventually('a result', () => rig.writer.report().state !== 'filling');
    expect(rig.writer.report().reason).toMatch(/the mirror KV_\w+_copy; delete that mirror/);
    expect(await lastSequence(rig.name)).toBe(0);
    await brokers.manager.streams.delete(`KV_${rig.name}_copy`);
    await rig.confirmed();
    expect(await rig.cells()).toEqual({ 'o.a': 'x' });
    if (brokers.nats.info.version.localeCompare('2.10.27', 'en', { numeric: true }) < 0) return;
    await addMirror(rig.name);
    await mirrored(rig.name);
  });
});
