import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '../testing/memory-metad.js';

const names = ['a', 'b', 'c', 'd', 'e', 'f'];
let memory: MemoryMetad;

describe.each([
  ['a spread namespace', 'none', 'prod', () => 'prod'],
  ['_all', '*', '_all', (name) => `customer-${name}`],
])('a watch of %s', (_title, gathered, namespace, namespaceOf) => {
  beforeEach(() => void (memory = new MemoryMetad({ gathered })));
  afterEach(() => memory.close());

  const place = async (tenantId: string) =>
    (await memory.client(namespaceOf(tenantId))).command('PlaceTenant', { tenantId, cell: 'eu' });

  /** Returns the changes and erasures that a new client receives, while `write` runs and before it. */
  async function receive(from: string, write = async () => {}) {
    const watch = (await memory.client(namespace)).watch({}, { from, erasures: true });
    await memory.advance(0);
    await write();
    await memory.advance(0);
    watch.close();
    const messages = [];
    for await (const message of watch) messages.push(message);
    return messages;
  }

  it('resumes from the position of any change or erasure with exactly the later ones', async () => {
    const all = await receive('now', async () => {
      await place('gone');
      const target = { namespace: namespaceOf('gone'), kind: 'tenant', id: 'gone' };
      await (await memory.client(target.namespace)).command('EvictTenant', { tenantId: 'gone' });
      await memory.erase(target);
      for (const name of names) await place(name);
    });
    expect(all.slice(2).map(({ id }) => id)).toEqual(['gone', ...names]);
    for (const [at, { position }] of all.slice(2).entries()) {
      const ids = (await receive(position)).map(({ id }) => id);
      expect(ids.sort()).toEqual(names.slice(at));
    }
  });

  it('starts from the position of a write, with which that of its change begins', async () => {
    const { position } = await place('a');
    let written;
    const changes = await receive(position, async () => void (written = await place('b')));
    expect(changes.map((change) => change.position.split(',')[0])).toEqual([written.position]);
  });
});
