import 'reflect-metadata';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../../test/fixtures/eventually.js';
import { handlerStartersOf, OnElected } from './nest/coordination/decorators.js';
import { MemoryMetad } from './testing/index.js';

const note = parseKindDeclaration(
  { kind: 'note', about: 'A note', key: ['name'], fields: { body: { type: 'json' } } },
  [],
);

/** Returns an instance whose getters and methods work only on the instance itself. */
function instanceWith(values) {
  class Options {
    readonly #values = values;
    static {
      for (const [name, value] of Object.entries(values)) {
        const get = function (this: Options) {
          return this.#values[name];
        };
        const method = function (this: Options, ...parts) {
          return this.#values[name](...parts);
        };
        const property = typeof value === 'function' ? { value: method } : { get };
        Object.defineProperty(this.prototype, name, property);
      }
    }
    get unrelated() {
      throw new Error('a getter that is no option was read');
    }
  }
  return new Options();
}

let memory, client, notes;
beforeEach(async () => {
  memory = new MemoryMetad({ kinds: [note], gathered: 'none' });
  client = await memory.client('prod');
  notes = client.kind(note);
  await notes.put({ name: 'n', body: 1 });
});
afterEach(() => memory.close());

describe.each([
  ['inherited', (values) => Object.create(values)],
  ['members of a class', instanceWith],
  [
    'not enumerable',
    (values) =>
      Object.defineProperties(
        {},
        Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value }])),
      ),
  ],
  ['supplied by a proxy', (values) => new Proxy({}, { get: (_, name) => values[name] })],
  ['frozen', Object.freeze],
])('options that are %s', (_, optionsOf) => {
  it("apply to a handle's watch", async () => {
    const watch = notes.watch({}, optionsOf({ from: 'snapshot' }))[Symbol.asyncIterator]();
    expect((await watch.next()).value).toMatchObject({ event: 'snapshot', record: { id: 'n' } });
  });

  it("apply to a handle's cache with a file", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-options-'));
    const changed = [];
    const onChange = (record) => changed.push(record.id);
    const persist = join(folder, 'notes');
    const cache = notes.cache(optionsOf({ persist, filter: { id: 'm' }, onChange }));
    try {
      await cache.ready();
      expect([...cache.all()]).toEqual([]);
      await notes.put({ name: 'm', body: 2 });
      await eventually('the change is reported', () => changed.includes('m'));
    } finally {
      await client.close();
      rmSync(folder, { recursive: true });
    }
  });

  it("apply to a handle's writes", async () => {
    const options = optionsOf({ dryRun: true });
    await notes.put({ name: 'n', body: 2 }, options);
    await notes.update('n', (data) => ({ ...data, body: 3 }), options);
    expect((await notes.get('n')).data.body).toBe(1);
  });

  it('apply to the pages of a list', async () => {
    const options = optionsOf({ signal: AbortSignal.abort() });
    await expect(notes.list({}, options)).rejects.toThrow();
    await expect(client.each('ListNotes', {}, options).next()).rejects.toThrow();
  });

  it('apply to a shard worker', async () => {
    const shards = [{ shardId: 's1', start: '', end: '', node: 'a' }];
    await client.command('CreateShardMap', { map: 'm', keyspace: 'range', shards });
    const worker = client.shards(optionsOf({ map: 'm', service: 's', instance: 'a' }), () => {});
    await eventually('the shard is served', () => worker.shards().length > 0);
  });

  it('apply to an election that a decorator starts', async () => {
    const prototype = {};
    const values = { name: 'job', namespace: 'other', owner: 'ann' };
    OnElected(optionsOf(values))(prototype, 'lead', {});
    const [start] = handlerStartersOf(prototype, 'lead');
    start({ client, provider: {}, handler: () => {}, onError: () => {} });
    const leader = await eventually('a leader', () => client.in('other').leader('job'));
    expect(leader.owner).toContain('ann');
  });

  it('apply to a client of MemoryMetad', async () => {
    const own = await memory.client(optionsOf({ namespace: 'other' }));
    expect(own.namespace).toBe('other');
  });
});

it('a client of MemoryMetad reads a getter each time, and copies the other options', async () => {
  let actor = 'first';
  const options = {
    namespace: 'prod',
    get actor() {
      return actor;
    },
  };
  const own = await memory.client(options);
  actor = 'second';
  Object.assign(options, { user: 'not a name' });
  const watch = notes.watch({}, { from: (await notes.put({ name: 'n', body: 2 })).position });
  await own.kind(note).put({ name: 'n', body: 3 });
  expect((await watch[Symbol.asyncIterator]().next()).value).toMatchObject({ actor });
});
