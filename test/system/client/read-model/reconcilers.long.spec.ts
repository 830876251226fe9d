// Reads of a read model within the calls of a reconciler.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { Assignment, historyModel, rowsOf, untilState, useModelRig } from './model-rig.js';
import { siteKind } from './site-model.js';

afterEach(() => void jest.restoreAllMocks());

describe.each(['prod', 'none'])('with the gathered namespaces %s, a read in a call', (gathered) => {
  const rig = useModelRig({ gathered, kinds: [siteKind] });

  /** Returns a ready model whose handler waits for `hooks.held`. */
  async function startModel(settings = {}) {
    const hooks: any = { before: () => hooks.held };
    const moves = await rig.start(historyModel({ hooks }), settings);
    await moves.ready();
    const hold = () => void (hooks.held = new Promise((resolve) => (hooks.release = resolve)));
    return Object.assign(moves, { hooks, hold });
  }

  /** Returns the calls of a reconciler, each with the result or the error of its read. */
  async function reconcile(read, { kind = 'resource', client = rig.client, ...options } = {}) {
    const calls = [];
    const handler = {
      async reconcile(_record, { position }) {
        const call: any = { position };
        calls.push(call);
        call.result = await read().catch((error) => error);
      },
    };
    await client.reconcile(kind, { name: 'push', ...options }, handler).idle();
    return calls;
  }

  const untilResult = (calls, at = 0) => eventually('the read has ended', () => calls[at]?.result);

  it('waits for the change that caused the call, and reads outside the call do not', async () => {
    const moves = await startModel();
    await moves.waitFor(await rig.assign('a@1'));
    const nodeOf = async () =>
      (await moves.repository(Assignment).createQueryBuilder().getOne()).node;
    const calls = await reconcile(() => Promise.all([rowsOf(moves), nodeOf()]));
    moves.hold();
    const position = await rig.assign('a@2');
    await eventually('the call has begun', () => calls.length === 2);
    expect(calls[1].position).toContain(position.split('.').slice(2).join('.'));
    expect(await rowsOf(moves)).toEqual(['a@1*1']);
    moves.hooks.release();
    expect(await untilResult(calls, 1)).toEqual([['a@2*2'], '2']);
  });

  it('waits for the change of a watched kind', async () => {
    const moves = await startModel();
    await rig.client.command('PutSite', { site: 's', domain: 'x', pages: 1 });
    const watches = [{ kind: 'resource', map: () => ['s'] }];
    const calls = await reconcile(() => rowsOf(moves), { kind: 'site', watches });
    moves.hold();
    await rig.assign('a@1');
    await eventually('the call has begun', () => calls.length === 2);
    expect(await rowsOf(moves)).toEqual([]);
    moves.hooks.release();
    expect(await untilResult(calls, 1)).toEqual(['a@1*1']);
  });

  it('fails at once without the cause if the model is failing, unless it follows other records', async () => {
    const moves = await startModel();
    const read = () => rowsOf(moves);
    await rig.assign('a@much-too-long');
    await untilState(moves, 'failing');
    expect(await untilResult(await reconcile(read))).toMatchObject({
      code: 'POSITION_NOT_REACHED',
      message:
        'read model moves is failing, so its tables lack the latest changes. Its status has the cause',
    });

    await rig.client.command('PutSite', { site: 's', domain: 'x', pages: 1 });
    expect(await untilResult(await reconcile(read, { kind: 'site', name: 'sites' }))).toEqual([]);
    const client = await rig.memory.client('other');
    await client.command('AssignResource', { tenantId: 'b', resourceId: 'b', node: '1' });
    expect(await untilResult(await reconcile(read, { client }))).toEqual([]);
  });

  it('fails at once if the model waits, unless its live tables follow the log', async () => {
    const moves = await startModel();
    await moves.waitFor(await rig.assign('a@1'));
    await rig.memory.trim();
    await expect(moves.rebuild()).rejects.toThrow('is waiting');
    const backup = rig.memory.backup();
    await rig.assign('a@2');
    expect(await untilResult(await reconcile(() => rowsOf(moves)))).toEqual(['a@2*2']);

    await rig.memory.restore(backup);
    await eventually('the model can resume', async () => {
      const { state, gapIfResumed } = await moves.status();
      return state === 'waiting' && gapIfResumed;
    });
    const calls = await reconcile(() => rowsOf(moves), { name: 'later' });
    expect((await untilResult(calls)).message).toContain('read model moves is waiting');
  });

  it('fails after 30 s', async () => {
    const moves = await startModel({ options: { timeoutMs: 600_000 } });
    const calls = await reconcile(() => rowsOf(moves));
    const { setTimeout: original } = globalThis;
    jest
      .spyOn(globalThis, 'setTimeout')
      .mockImplementation((work, ms) => original(work, ms === 30_000 ? 0 : ms));
    moves.hold();
    await rig.assign('a@1');
    expect(await untilResult(calls)).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    moves.hooks.release();
  });
});
