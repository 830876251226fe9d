import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../../test/fixtures/eventually.js';
import { MetadClient } from './metad-client.js';
import { MemoryMetad } from './testing/index.js';

/** Empties an object at every depth. */
function wipe(value) {
  if (typeof value !== 'object' || value === null) return;
  for (const name of Object.keys(value)) {
    wipe(value[name]);
    delete value[name];
  }
}

const shard = { shardId: 's1', start: '', end: '', node: 'a' };
let memory, client, note;

beforeEach(async () => {
  const fields = { body: { type: 'json' } };
  note = JSON.parse(
    JSON.stringify(
      parseKindDeclaration({ kind: 'note', about: 'A note', key: ['name'], fields }, []),
    ),
  );
  memory = new MemoryMetad({ kinds: [note] });
  client = await memory.client('prod');
});
afterEach(() => memory.close());

describe('the application may modify', () => {
  it('options, declarations, replies and statistics', async () => {
    const { connection, ...wire } = memory.wire;
    const options = { ...wire, namespace: 'prod' };
    const connecting = MetadClient.over(connection, options);
    options.namespace = 'other';
    const own: any = await connecting;
    const notes = own.kind(note);
    wipe([note, wire.kinds, own.statistics()]);
    wipe(await notes.put({ name: 'n', body: [1] }));
    wipe(await notes.get('n'));
    await own.update('note', 'n', (data) => ({ ...data, body: [...data.body, 2] }));
    expect((await client.query('GetNote', { name: 'n' })).item.data.body).toEqual([1, 2]);
    expect(own.statistics().calls).toBe(4);
    await own.close();
  });

  it('the record of an update', async () => {
    await client.command('PlaceTenant', { tenantId: 't', cell: 'c', tier: 'gold' });
    const reply = await client.update('tenant', 't', (_, record) => {
      delete record.data.tier;
      record.version += 1;
      return record.data;
    });
    expect(reply.record.data).not.toHaveProperty('tier');
  });

  it('the array of a running transaction', async () => {
    const notes = client.kind(note);
    await notes.put({ name: 'n', body: 1 });
    const steps = [notes.steps.update('n', (data) => ({ ...data, body: 2 }))];
    const running = client.transaction(steps);
    steps.length = 0;
    await running;
    expect((await notes.get('n')).data.body).toBe(2);
  });

  it('a lock and an observed leader', async () => {
    const lock = await client.lock('job');
    const { fence } = lock;
    const leaders = client.observeLeader('job');
    wipe([(await leaders.next()).value, lock.held]);
    Object.assign(lock, { owner: 'other', fence: 0 });
    await memory.advance(60_000);
    expect(await client.leader('job')).toMatchObject({ fence });
    await lock.release();
    expect((await leaders.next()).value).toBeNull();
  });

  it("a worker's shard and what a router returns", async () => {
    const router = client.shardRouter('m', { onChange: wipe });
    await router.ready();
    await client.command('CreateShardMap', { map: 'm', keyspace: 'range', shards: [shard] });
    const signals: AbortSignal[] = [];
    const worker = client.shards({ map: 'm', service: 's', instance: 'a' }, (ownership) => {
      signals.push(ownership.signal);
      wipe(ownership.shard);
    });
    await eventually('the shard is served', () => signals.length > 0);
    wipe([worker.shards()[0].shard, router.resolve('k')]);
    client.shards({ map: 'm', service: 's', instance: 'b' }, () => {});
    await memory.advance(20_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    expect(router.resolve('k')).toMatchObject(shard);
  });
});
