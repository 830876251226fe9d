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
  memory = new MemoryMetad({ kinds: [note], gathered: 'none' });
  client = await memory.client('prod');
});
afterEach(() => memory.close());

describe('an option with a getter is read each time that it is needed', () => {
  const place = (own, cell) => own.command('PlaceTenant', { tenantId: 't', cell });
  async function connect(options) {
    const { connection, clock } = memory.wire;
    return MetadClient.over(connection, Object.assign(options, { clock, namespace: 'prod' }));
  }

  const users = new WeakMap();
  const getActor = function () {
    return users.get(this);
  };
  it.each([
    ['a getter', () => Object.defineProperty({}, 'actor', { get: getActor, enumerable: true })],
    [
      'a getter that is not enumerable',
      () => Object.defineProperty({}, 'actor', { get: getActor }),
    ],
    [
      'an inherited getter',
      () => Object.create(Object.defineProperty({}, 'actor', { get: getActor })),
    ],
    [
      'a proxy',
      () =>
        new Proxy(
          {},
          { get: (all, name, self) => (name === 'actor' ? users.get(self) : all[name]) },
        ),
    ],
  ])('the actor, from %s', async (_, createOptions) => {
    const options = createOptions();
    const own = await connect(options);
    const watch = client.watch({ kind: 'tenant' }, { from: 'snapshot' })[Symbol.asyncIterator]();
    await watch.next();
    for (const actor of ['first', 'second']) {
      users.set(options, actor);
      await place(own, actor);
      expect((await watch.next()).value).toMatchObject({ actor });
    }
    await own.close();
  });

  it('without exposing the other options to later modifications', async () => {
    const options = {
      get actor() {
        return 'first';
      },
    };
    const own = await connect(options);
    Object.assign(options, { user: 'not a name', timeoutMs: -1 });
    expect(await place(own, 'c')).toMatchObject({ outcome: 'applied' });
    await own.close();
  });

  it('the delay between attempts', async () => {
    let capMs = 100;
    const backoff = {
      baseMs: 20,
      get capMs() {
        return capMs;
      },
    };
    const own = await connect({ backoff });
    [capMs, backoff.baseMs] = [200, 30];
    expect(own.core.backoff).toEqual({ baseMs: 20, capMs: 200 });
    await own.close();
  });

  it("a registration's error handler", async () => {
    const failed = [];
    let onError = () => failed.push('first');
    const instance = { service: 's', instanceId: 'a', address: '10.0.0.1', port: 80 };
    await client.register({
      ...instance,
      get onError() {
        return onError;
      },
    });
    onError = () => failed.push('second');
    await client.command('RegisterInstance', { ...instance, port: 81, ttlMs: 60_000 });
    await memory.advance(20_000);
    expect(failed).toEqual(['second']);
  });

  it("a reconciler's error handler", async () => {
    const failed = [];
    let onError = () => failed.push('first');
    const options = {
      name: 'notes',
      get onError() {
        return onError;
      },
    };
    client.reconcile(note, options, { reconcile: () => Promise.reject(new Error('failed')) });
    onError = () => failed.push('second');
    await client.kind(note).put({ name: 'n', body: 1 });
    await eventually('the error is reported', () => failed.length > 0);
    expect(failed[0]).toBe('second');
  });
});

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
