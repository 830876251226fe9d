import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { ManualClock, MemoryMetad } from '../testing/index.js';

const plain = {
  kind: 'app',
  about: 'An application',
  key: ['name'],
  reconciled: true,
  finalizers: ['cloud', 'dns'],
  fields: { cpu: { type: 'integer', default: 1 } },
};
const app = { ...plain, lastError: true };
const fields = { generation: { type: 'integer' }, lastError: { type: 'text' } };
const note = { kind: 'note', about: 'A kind without managed fields', key: ['name'], fields };
const lastError = { message: 'no disk', at: '2026-01-01T00:00:00.000Z', attempts: 2 };

let memory, user, clock, problem;
const send = (verb, data = {}) => user.command(`${verb}App`, { name: 'a', ...data });
const read = async () => (await user.query('GetApp', { name: 'a' })).item;
const stored = async () => (await read()).data.lastError;
const work = () => (problem === null ? undefined : Promise.reject(new Error(problem)));
async function start({ kind = 'app', call = work, ...options }: any = {}) {
  const client = await memory.client({ namespace: 'prod', clock, random: seededRandom(1) });
  const reconcile = jest.fn(call);
  const handler = { reconcile, ...(options.finalizer && { finalize: reconcile }) };
  client.reconcile(kind, { name: 'main', onError() {}, ...options }, handler);
  await clock.advance(0);
  return reconcile;
}

beforeEach(async () => {
  memory = new MemoryMetad({ kinds: [app, note], partitions: 1, gathered: 'none' });
  [user, clock, problem] = [await memory.client('prod'), new ManualClock(), 'boom'];
  await send('Put');
});
afterEach(() => memory.close());

describe('a reconciler', () => {
  it('stores an error every ten seconds at most, wakes nobody, and clears it on success', async () => {
    const map = jest.fn(() => ['a']);
    const reconcile = await start({ watches: [{ kind: 'app', map }] });
    const first = await read();
    expect(first.data.lastError).toEqual({ message: 'boom', at: expect.any(String), attempts: 1 });
    expect(reconcile).toHaveBeenCalledTimes(1);
    await clock.advance(9_999);
    expect(await read()).toEqual(first);
    await clock.advance(1);
    expect((await stored()).attempts).toBe(reconcile.mock.calls.length);
    expect(reconcile.mock.calls.length).toBeLessThanOrEqual(8);
    expect(map).not.toHaveBeenCalled();
    problem = null;
    await clock.advance(30_000);
    const { generation } = first.data;
    expect((await read()).data).toEqual({
      name: 'a',
      cpu: 1,
      generation,
      observedGeneration: generation,
    });
  });

  it('writes 50 errors per second', async () => {
    for (let at = 1; at < 70; at += 1) await send('Put', { name: `a${at}` });
    const count = async () =>
      (await user.query('ListApps', {})).items.filter(({ data }) => data.lastError).length;
    await start();
    await clock.advance(999);
    expect(await count()).toBe(50);
    await clock.advance(1);
    expect(await count()).toBe(70);
  });

  it.each([
    ['an empty', '', 'Error'],
    ['an unprintable', 'a\0\n\ud800b', 'a   b'],
    ['a long', '😀'.repeat(5000), `${'😀'.repeat(511)}…`],
  ])('stores %s message', async (_name, thrown, message) => {
    problem = thrown;
    await start();
    expect(await stored()).toMatchObject({ message });
  });

  it('stores the timeout of a call that hangs', async () => {
    let end;
    await start({ timeoutMs: 50, call: () => new Promise((resolve) => (end = resolve)) });
    await clock.advance(50);
    const error = await stored();
    end();
    expect(error.message).toContain('did not finish within 50 ms');
  });

  it('stores and clears the error of a cleanup', async () => {
    await send('Delete');
    await start({ finalizer: 'cloud' });
    expect(await stored()).toMatchObject({ message: 'boom' });
    problem = null;
    await clock.advance(100);
    expect([(await read()).data.finalizers, await stored()]).toEqual([['dns'], undefined]);
  });

  it("clears its predecessor's error, but not that of another reconciler", async () => {
    await send('Patch', { lastError: { ...lastError, reconciler: 'dns' } });
    problem = null;
    await start();
    expect(await stored()).toMatchObject({ reconciler: 'dns' });
    await start({ name: 'dns', observes: false, statusFields: [] });
    expect(await stored()).toBeUndefined();
  });

  it('stores nothing without the option, and still watches an ordinary field lastError', async () => {
    const map = jest.fn(() => []);
    await start({ kind: plain, watches: [{ kind: 'note', map }] });
    for (const text of ['x', 'y'])
      await user.command('PutNote', { name: 'n', generation: 1, lastError: text });
    await clock.advance(0);
    expect([await stored(), map.mock.calls.length]).toEqual([undefined, 2]);
  });
});

describe('the field lastError', () => {
  beforeEach(() => send('Patch', { lastError: { ...lastError, at: '2026-01-01T01:00:00+01:00' } }));

  it('is replaced whole by a patch, and ignored in a put', async () => {
    for (const invalid of [{ attempts: 3 }, { ...lastError, message: 'x'.repeat(513) }])
      await expect(send('Patch', { lastError: invalid })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
      });
    await send('Put');
    await send('Put', { lastError: { ...lastError, attempts: 9 } });
    expect(await stored()).toEqual(lastError);
  });

  it.each([
    ['null', () => send('Patch', { lastError: null })],
    [
      'an observed generation',
      async () => send('Patch', { observedGeneration: (await read()).data.generation }),
    ],
    ['a new generation', () => send('Put', { cpu: 2 })],
    ['a deletion', () => send('Delete')],
  ])('is cleared by %s', async (_name, act) => {
    await act();
    expect(await stored()).toBeUndefined();
  });

  it('is removed with the option, also during a deletion, without a new generation', async () => {
    const { data } = (await send('Delete')).record;
    await send('Patch', { lastError });
    await memory.applyKind(plain);
    await memory.applyKind(app);
    expect((await read()).data).toEqual(data);
  });

  it('needs a reconciled kind without a time to live', async () => {
    const job = { kind: 'job', about: 'A job', key: ['name'], lastError: true };
    await expect(memory.applyKind(job)).rejects.toThrow('needs reconciled');
    await expect(memory.applyKind({ ...job, reconciled: true, ttl: 'optional' })).rejects.toThrow(
      'would restart',
    );
  });
});
