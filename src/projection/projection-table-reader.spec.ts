import { describe, expect, it } from '@jest/globals';
import { ProjectionTableReader } from './projection-table-reader.js';

const checkpoints = { '@at': '1:abc.1.9', id: null };
const rows = ['a', 'b'].map((id) => ({ '@at': null, id }));

/** Returns a function that runs a query. Each result arrives in a callback of its own. */
function selecting(found) {
  const reader = new ProjectionTableReader();
  reader.open({
    queries: { run: () => new Promise((resolve) => setImmediate(resolve, { rows: found })) },
    processor: { isLoaded: true, versions: [{ name: 'item', version: 1 }], durable: () => [] },
    incarnation: 'abc',
    link: { silence: null },
    isSettled: () => true,
    definitionIfViewIsBehind: () => null,
  });
  return () => reader.select('item', 'SELECT id FROM item', []);
}

it.each([
  ['first', [checkpoints, ...rows]],
  ['last', [...rows, checkpoints]],
])('separates the checkpoints in the %s row from the result', async (_place, found) => {
  expect(await selecting(found)()).toEqual({ rows, at: new Map([[1, 9]]) });
});

it('returns no checkpoints for a projection that has none', async () => {
  expect(await selecting([{ '@at': '', id: null }])()).toEqual({ rows: [], at: new Map() });
});

it('returns the results of one event loop turn together, so that replies share a write', async () => {
  const select = selecting([checkpoints]);
  const pending = [];
  const writes = [];
  const publish = (reply) => {
    if (pending.push(reply) === 1) queueMicrotask(() => writes.push(pending.splice(0).length));
  };
  for (const count of [4, 2]) {
    await Promise.all(Array.from({ length: count }, () => select().then(publish)));
  }
  expect(writes).toEqual([4, 2]);
});

describe('the first lists of a node', () => {
  /** Returns how long the lists wait. `step` runs whenever the clock has advanced. */
  async function waitedMs(step) {
    const reader = new ProjectionTableReader();
    let now = 0;
    const after = (ms, run) =>
      setImmediate(() => {
        now += ms;
        step(reader, now);
        run();
      });
    reader.beginOpening({ monotonic: () => now, after });
    await reader.waitUntilOpened('cell');
    expect(reader.waitUntilOpened('cell')).toBeUndefined();
    return now;
  }

  it.each([
    ['the checkpoints are loaded', (isDue) => [isDue, 'cell', false]],
    ['the table of a declared kind is open', (isDue) => [true, isDue ? 'cell' : 'tenant', false]],
    ['all existing tables are open', (isDue) => [true, 'tenant', isDue]],
  ])('wait until %s', async (_, stateAt) => {
    const step = (reader, now) => {
      const [isLoaded, name, isSettled] = stateAt(now >= 100);
      const processor = { isLoaded, reason: null, versions: [{ name }] };
      reader.open({ processor, isSettled: () => isSettled });
    };
    expect(await waitedMs(step)).toBe(100);
  });

  it.each([
    ['connecting', (reader) => reader.close('refused')],
    ['loading', (reader) => reader.open({ processor: { isLoaded: false, reason: 'refused' } })],
  ])('wait no longer once %s has failed', async (_, fail) => {
    expect(await waitedMs((reader, now) => now >= 100 && fail(reader))).toBe(100);
  });

  it('wait for a silent database only for a limited time', async () => {
    expect(await waitedMs(() => undefined)).toBe(10_000);
  });
});

describe('a list that needs rows which PostgreSQL refuses', () => {
  function awaitRows({ silence = null, own = null, ofPeer = null }, index = 9) {
    const reader = new ProjectionTableReader();
    const watermark = () => ({ at: () => 5, wait: () => Promise.reject(new Error('it waits')) });
    reader.open({
      processor: { isLoaded: true, versions: [{ name: 'item' }], watermark },
      link: { silence },
      failures: { findOwnFailure: () => own, findPeerFailure: () => ofPeer },
    });
    return reader.awaitAbsorbed('item', 1, index, 5_000);
  }

  it.each([
    [{ silence: 'the cause' }, 'RESTORING'],
    [{ own: { projection: null, reason: 'the cause' } }, 'RESTORING'],
    [{ own: { projection: 'item', reason: 'the cause' } }, 'POSITION_NOT_REACHED'],
    [{ ofPeer: 'the cause' }, 'POSITION_NOT_REACHED'],
  ])('fails without a wait after %j', async (state, code) => {
    const message = expect.stringMatching(/the cause$/);
    await expect(awaitRows(state)).rejects.toMatchObject({ code, message });
  });

  it('is unaffected if its rows were written before', async () => {
    await expect(awaitRows({ ofPeer: 'the cause' }, 5)).resolves.toBeUndefined();
  });
});
