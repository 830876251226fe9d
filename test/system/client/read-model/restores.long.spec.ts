import { describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { historyModel, recordsModel, rowsOf, untilState, useModelRig } from './model-rig.js';

const rig = useModelRig({ partitions: 2, now: new Date('2027-01-01T00:00:00Z') });
const minute = (number: number): string => `2027-01-01T00:0${number}:00.000Z`;

async function startReady(model = historyModel()) {
  const handle = await rig.start(model);
  await handle.ready();
  return handle;
}

/** Returns a model that has counted two assignments of `a`, of which the log has only the second. */
async function startOnTrimmedLog(options = {}) {
  const moves = await startReady(historyModel(options));
  await moves.waitFor(await rig.assign('a@1'));
  await rig.memory.trim();
  await moves.waitFor(await rig.assign('a@2'));
  await untilState(moves, 'following');
  return moves;
}

const untilResumable = (handle) =>
  eventually('the model can resume', async () => {
    const status = await handle.status();
    return status.state === 'waiting' && status.gapIfResumed !== null && status;
  });

describe('after a restore that has lost none of its events, a history model', () => {
  it.each([true, false])('keeps its rows and continues (with onBase: %s)', async (hasOnBase) => {
    const moves = await startOnTrimmedLog({ hasOnBase });
    await rig.memory.restore();
    await moves.waitFor(await rig.assign('a@3'));
    expect(await rowsOf(moves)).toEqual(['a@3*3']);
    expect(await untilState(moves, 'following')).toMatchObject({ gap: null, progress: null });
  });

  it('continues although idle entries have carried its checkpoint past the backup', async () => {
    const moves = await startOnTrimmedLog();
    const backup = rig.memory.backup();
    const other = await rig.memory.client('other');
    for (const id of ['a', 'b', 'c', 'd'])
      await other.command('AssignResource', { tenantId: id, resourceId: id, node: '1' });
    await untilState(moves, 'following');
    await rig.memory.restore(backup);
    await moves.waitFor(await rig.assign('a@3'));
    expect(await rowsOf(moves)).toEqual(['a@3*3']);
  });

  it('receives the events of several restores that it has missed', async () => {
    await rig.stop(await startOnTrimmedLog());
    for (const node of [3, 4, 5]) {
      await rig.assign(`a@${node}`);
      await rig.memory.restore();
    }
    const moves = await startReady();
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@5*5']);
  });

  it('continues after a rebuild, and after an earlier continuation', async () => {
    const moves = await startReady();
    await moves.waitFor(await rig.assign('a@1'));
    await moves.rebuild();
    await rig.memory.trim();
    for (const node of [2, 3]) {
      await untilState(moves, 'following');
      await rig.memory.restore();
      await moves.waitFor(await rig.assign(`a@${node}`));
    }
    expect(await rowsOf(moves)).toEqual(['a@3*3']);
  });

  it('ends the job that was waiting', async () => {
    const moves = await startOnTrimmedLog();
    await expect(moves.rebuild()).rejects.toThrow('is waiting');
    await rig.memory.restore();
    await moves.waitFor(await rig.assign('a@3'));
    expect(await untilState(moves, 'following')).toMatchObject({ progress: null });
    expect(await rig.sql(`SELECT FROM pg_namespace WHERE nspname = 'moves_v1_build'`)).toEqual([]);
  });
});

describe('a history model waits after a restore', () => {
  it('that has lost an erasure', async () => {
    const moves = await startOnTrimmedLog();
    await rig.release('a');
    const backup = rig.memory.backup();
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'a/a' });
    await untilState(moves, 'following');
    await rig.memory.restore(backup);
    expect((await untilResumable(moves)).gapIfResumed.hasLostEvents).toBe(true);
  });

  it('that knows nothing of its incarnation, and resumes at that restore', async () => {
    const moves = await startOnTrimmedLog();
    const backup = rig.memory.backup();
    await rig.memory.restore(backup);
    await moves.waitFor(await rig.assign('a@3'));
    await rig.memory.restore(backup);
    await rig.assign('a@4');
    await untilResumable(moves);
    await moves.resume();
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@4*4']);
  });
});

describe('resume', () => {
  async function loseAnEvent(options = {}) {
    const moves = await startOnTrimmedLog(options);
    const backup = rig.memory.backup();
    await rig.memory.advance(60_000);
    await moves.waitFor(await rig.assign('a@3'));
    await rig.memory.advance(60_000);
    await rig.memory.restore(backup);
    await rig.assign('a@4');
    return moves;
  }

  it('first states the gap, keeps the rows, and leaves the gap in the status', async () => {
    const moves = await loseAnEvent();
    const { gapIfResumed, waitingReason } = await untilResumable(moves);
    expect(waitingReason).toMatch(/activate.*resume.*cancel/);
    expect(gapIfResumed).toEqual({
      since: minute(1),
      until: minute(2),
      hasLostEvents: true,
      message: expect.stringMatching(/00:01:00.*00:02:00.*count twice.*Repeat the erasures/),
    });
    expect(await moves.resume()).toEqual(gapIfResumed);
    const status = await untilState(moves, 'following');
    expect(status).toMatchObject({ gap: gapIfResumed, gapIfResumed: null, progress: null });
    expect(await rowsOf(moves)).toEqual(['a@4*4']);
  });

  it('works after cancel', async () => {
    const moves = await loseAnEvent();
    await untilResumable(moves);
    await moves.cancel();
    expect((await untilResumable(moves)).waitingReason).toMatch(/Use rebuild.*resume/);
    await moves.resume();
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@4*4']);
  });

  it('works without onBase', async () => {
    const moves = await loseAnEvent({ hasOnBase: false });
    expect((await untilResumable(moves)).waitingReason).toMatch(/onBase.*resume/);
    await moves.resume();
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@4*4']);
  });

  it('makes a later rebuild wait, although the log is whole', async () => {
    const moves = await startReady();
    const backup = rig.memory.backup();
    await moves.waitFor(await rig.assign('a@1'));
    await rig.memory.restore(backup);
    await untilResumable(moves);
    await moves.resume();
    await moves.waitFor(await rig.assign('a@2'));
    expect(await moves.verify()).toMatchObject({
      differingRows: null,
      notCompared: expect.stringContaining('resumed'),
    });
    const next = await rig.start(historyModel({ version: 2 }));
    expect((await untilState(next, 'waiting')).waitingReason).toContain('moves_v1');
    await expect(moves.rebuild()).rejects.toThrow(/resumed.*Use activate/);
    expect(await rowsOf(moves)).toEqual(['a@2*2']);
    await moves.activate();
    expect([await rowsOf(moves), (await moves.status()).gap]).toEqual([['a@2*1'], null]);
  });

  it('continues at the horizon after a trim past the checkpoint', async () => {
    await rig.stop(await startOnTrimmedLog());
    await rig.assign('a@3');
    await rig.memory.advance(60_000);
    await rig.memory.trim();
    await rig.assign('a@4');
    const moves = await startReady();
    await untilResumable(moves);
    expect(await moves.resume()).toMatchObject({ until: minute(1), hasLostEvents: false });
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@4*3']);
  });

  async function missAnErasure() {
    const first = await startOnTrimmedLog();
    await first.waitFor(await rig.assign('b@1'));
    await rig.stop(first);
    await rig.release('a');
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'a/a' });
    await rig.memory.trim();
    const moves = await startReady();
    await untilResumable(moves);
    await expect(moves.resume()).rejects.toThrow('its gap has erasures');
    return moves;
  }

  it('refuses until the erasure of a record within the gap has been repeated', async () => {
    const moves = await missAnErasure();
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'a/a' });
    await moves.resume();
    await moves.waitFor(await rig.assign('b@2'));
    expect(await rowsOf(moves)).toEqual(['b@2*2']);
  });

  it('passes an erasure if the operator accepts that', async () => {
    const moves = await missAnErasure();
    await expect(moves.resume({ accept: true })).rejects.toThrow('accept is not an option');
    await moves.resume({ acceptMissedErasures: true });
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@2*2', 'b@1*1']);
  });

  it('refuses if the namespace was erased within the gap', async () => {
    await rig.stop(await startOnTrimmedLog());
    await rig.release('a');
    await rig.memory.erase({ namespace: 'prod' });
    await rig.memory.trim();
    const moves = await startReady();
    expect(await untilState(moves, 'waiting')).toMatchObject({ gapIfResumed: null });
    await expect(moves.resume()).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
      message: expect.stringContaining('its namespace was erased'),
    });
  });

  it('refuses for tables that follow the log, and for a records model', async () => {
    await expect((await startReady()).resume()).rejects.toThrow('follow the log');
    await expect((await startReady(recordsModel())).resume()).rejects.toThrow('only the records');
  });
});
