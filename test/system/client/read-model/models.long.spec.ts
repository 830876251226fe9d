import { getEventListeners } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { TypeOrmModule } from '@nestjs/typeorm';
import { Client } from 'pg';
import { EntitySchema } from 'typeorm';
import {
  EventSubscriptions,
  HistoryLost,
  MemoryCheckpointStore,
  MetadataEventsModule,
  ResourceAssigned,
  RoutePut,
  RouteRemoved,
} from '@metad/client/cqrs';
import { ReadModel, ReadModels } from '@metad/client/read-model';
import { eventually } from '../../../fixtures/eventually.js';
import {
  Assignment,
  historyModel,
  recordsModel,
  RESOURCE_EVENTS,
  rowsOf,
  untilState,
  useModelRig,
} from './model-rig.js';

const rig = useModelRig({ gathered: 'prod' });
const equal = { differingRows: 0, notCompared: null, skippedEntries: 0 };

async function startReady(model, options?) {
  const handle = await rig.start(model, options);
  await handle.ready();
  return handle;
}

/** Returns hooks that hold every event until `open` is called. */
function createGate() {
  const gate: any = { isHolding: false };
  const opened = new Promise((resolve) => (gate.open = resolve));
  gate.before = () => ((gate.isHolding = true), opened);
  return gate;
}

describe('a read model', () => {
  it('is built from the past events, and then follows the log', async () => {
    await rig.assign('a@1', 'a@2', 'b@1');
    const moves = await startReady(historyModel());
    expect(await rowsOf(moves)).toEqual(['a@2*2', 'b@1*1']);
    await moves.waitFor(await rig.assign('b@3'));
    expect(await rowsOf(moves)).toEqual(['a@2*2', 'b@3*2']);
    expect(await untilState(moves, 'following')).toMatchObject({ progress: null, lastError: null });
    expect([moves.isReady(), rig.warnings, rig.errors]).toEqual([true, [], []]);
    expect(await rig.sql(`SELECT 1 FROM pg_namespace WHERE nspname LIKE '%build'`)).toEqual([]);
  });

  it('rejects reads until its first build has ended', async () => {
    await rig.assign('a@1');
    const hooks = createGate();
    const moves = await rig.start(historyModel({ hooks }));
    await eventually('the build has begun', () => hooks.isHolding);
    await expect(rowsOf(moves)).rejects.toMatchObject({
      code: 'RESTORING',
      message: expect.stringContaining('read model moves has no tables yet'),
    });
    const query = moves
      .repository(Assignment)
      .createQueryBuilder('a')
      .where('a.count > :n', { n: 0 });
    for (const method of [
      'getOne',
      'getMany',
      'getCount',
      'getRawMany',
      'getManyAndCount',
      'execute',
    ])
      await expect(query.clone().take(5)[method]()).rejects.toMatchObject({ code: 'RESTORING' });
    expect([moves.isReady(), (await moves.status()).state]).toEqual([false, 'building']);
    await expect(moves.verify()).rejects.toThrow('no tables to verify');
    hooks.open();
    await moves.ready();
    expect(await query.getManyAndCount()).toMatchObject([[{ id: 'a/a' }], 1]);
    await expect(query.innerJoin('absent', 'b', 'true').getRawMany()).rejects.toMatchObject({
      code: '42P01',
    });
    expect(await rowsOf(moves)).toEqual(['a@1*1']);
  });

  it('cannot be written through its query builder', async () => {
    await rig.assign('a@1');
    const moves = await startReady(historyModel());
    const query = () => moves.repository(Assignment).createQueryBuilder('a');
    for (const method of ['insert', 'update', 'delete', 'softDelete', 'restore', 'relation'])
      expect(() => query().clone()[method]()).toThrow(`only reads, so it refuses ${method}`);
    await rig.sql(`CREATE FUNCTION moves_v1.delete_all() RETURNS boolean LANGUAGE sql
      AS 'DELETE FROM moves_v1.assignment RETURNING true'`);
    await expect(query().where('moves_v1.delete_all()').getMany()).rejects.toThrow(
      'read-only transaction',
    );
    const shared = query().take(5);
    expect(await Promise.all([shared.getMany(), shared.getCount()])).toMatchObject([
      [{ id: 'a/a' }],
      1,
    ]);
    // The connections of those reads can write again.
    await moves.waitFor(await rig.assign('a@2'));
    expect([await rowsOf(moves), rig.errors]).toEqual([['a@2*2'], []]);
  });

  it('lets the application serve only once it is ready, and not after a shutdown', async () => {
    await rig.assign('a@1');
    const hooks = createGate();
    const [kept, stopped] = [
      await rig.start(historyModel({ hooks })),
      await rig.start(historyModel({ hooks })),
    ];
    const served = [];
    const [serving, givenUp] = [kept, stopped].map((handle) =>
      handle.app.get(ReadModels).whenReady(async () => served.push(await rowsOf(handle))),
    );
    await eventually('the build has begun', () => hooks.isHolding);
    const stopping = rig.stop(stopped);
    await givenUp;
    expect(served).toEqual([]);
    hooks.open();
    await Promise.all([stopping, serving]);
    expect(served).toEqual([['a@1*1']]);
  });

  it('handles each event once with two instances, each of which can wait for any write', async () => {
    const instances = [await startReady(historyModel()), await startReady(historyModel())];
    for (let count = 1; count <= 10; count += 1) {
      await instances[count % 2].waitFor(await rig.assign(`a@${count}`));
      expect(await rowsOf(instances[count % 2])).toEqual([`a@${count}*${count}`]);
    }
    const ignored = await rig.client.command('PlaceTenant', { tenantId: 't', cell: 'c' });
    for (const instance of instances) await instance.waitFor(ignored.position);
    await rig.stop(instances[0]);
    await instances[1].waitFor(await rig.assign('a@x'));
    expect(await rowsOf(instances[1])).toEqual(['a@x*11']);
  });

  it('ends a wait at its timeout, by its signal and at the shutdown', async () => {
    const moves = await startReady(historyModel());
    const future = (await rig.assign('a@1')).replace(/\d+$/, '999');
    await expect(moves.waitFor(future, { timeoutMs: 20 })).rejects.toMatchObject({
      code: 'DEADLINE_EXCEEDED',
    });
    const signal = AbortSignal.abort(new Error('no longer needed'));
    await expect(moves.waitFor(future, { signal })).rejects.toThrow('no longer needed');
    await expect(moves.waitFor('soon')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    const stopped = expect(moves.waitFor(future)).rejects.toThrow('read model moves has stopped');
    await rig.stop(moves);
    await stopped;
  });

  it('keeps no listener of a wait whose signal was aborted beforehand', async () => {
    const moves = await startReady(historyModel());
    await untilState(moves, 'following');
    const countListeners = () => getEventListeners(moves.stopping.signal, 'abort').length;
    const before = countListeners();
    const signal = AbortSignal.abort(new Error('too late'));
    await expect(moves.ready({ signal })).rejects.toThrow('too late');
    expect(countListeners()).toBeLessThanOrEqual(before);
  });

  it('is ignored by subscriptions', async () => {
    const subscription = {
      name: 'other',
      checkpoints: new MemoryCheckpointStore(),
      from: 'start',
    } as const;
    const moves = await startReady(historyModel(), {
      imports: [MetadataEventsModule.forRoot(subscription)],
    });
    await moves.waitFor(await rig.assign('a@1'));
    await eventually(
      'the subscription has passed the event',
      async () => (await moves.app.get(EventSubscriptions).status('other')).lag === 0,
    );
    expect([await rowsOf(moves), rig.errors]).toEqual([['a@1*1'], []]);
  });
});

describe('a job', () => {
  it('finds and mends damaged rows, and keeps the views on the tables', async () => {
    await rig.assign('a@1', 'b@1', 'c@1');
    const [first, second] = [await startReady(historyModel()), await startReady(historyModel())];
    expect(await first.verify()).toMatchObject(equal);
    await rig.sql(`CREATE VIEW public.busy AS SELECT * FROM moves_v1.assignment;
      DELETE FROM moves_v1.assignment WHERE id = 'a/a';
      UPDATE moves_v1.assignment SET count = 9 WHERE id = 'b/b'`);
    const { differingRows, firstDifferences } = await second.verify();
    expect([differingRows, firstDifferences.map(({ type }) => type).sort()]).toEqual([
      2,
      ['changed', 'missing'],
    ]);
    expect(await rowsOf(first)).toEqual(['b@1*9', 'c@1*1']);
    expect(await first.rebuild()).toMatchObject({ differingRows: 2, notCompared: null });
    await second.waitFor(await rig.assign('b@2'));
    expect(await rowsOf(second)).toEqual(['a@1*1', 'b@2*2', 'c@1*1']);
    expect(await rig.sql('SELECT id FROM public.busy')).toHaveLength(3);
    expect(rig.errors).toEqual([]);
  });

  it('compares at one position while writes go on', async () => {
    const instances = [await startReady(historyModel()), await startReady(historyModel())];
    let isWriting = true;
    const writing = (async () => {
      for (let count = 0; isWriting; count += 1)
        await instances[0].waitFor(await rig.assign(`r${count % 7}@${count}`));
    })();
    try {
      for (const instance of instances) {
        expect(await instance.verify()).toMatchObject(equal);
        expect(await instance.rebuild()).toMatchObject(equal);
      }
    } finally {
      isWriting = false;
      await writing;
    }
  });

  it('is continued by another instance, and can be cancelled', async () => {
    await rig.assign('a@1');
    const hooks: any = {};
    const first = await startReady(historyModel({ hooks }));
    hooks.before = () => Promise.reject(new Error('not now'));
    const cancelled = expect(first.rebuild()).rejects.toThrow('the job was cancelled');
    expect((await untilState(first, 'failing')).progress).toMatchObject({ job: 'rebuild' });
    await expect(first.verify()).rejects.toThrow('already runs a rebuild job');
    await first.cancel();
    await cancelled;
    await untilState(first, 'following');
    await expect(first.cancel()).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
      message: expect.stringContaining('no job to cancel'),
    });

    const stopped = expect(first.verify()).rejects.toThrow('has stopped');
    await untilState(first, 'failing');
    await rig.stop(first);
    await stopped;
    const second = await rig.start(historyModel());
    await untilState(second, 'following');
    expect(await rowsOf(second)).toEqual(['a@1*1']);
  });

  it('fails and changes nothing if a foreign key leads to the tables', async () => {
    await rig.assign('a@1');
    const moves = await startReady(historyModel());
    await rig.sql(`CREATE TABLE public.note (id text REFERENCES moves_v1.assignment ON DELETE CASCADE);
      INSERT INTO public.note VALUES ('a/a'); UPDATE moves_v1.assignment SET count = 9`);
    await expect(moves.rebuild()).rejects.toThrow('note_id_fkey');
    await moves.waitFor(await rig.assign('b@1'));
    expect(await rowsOf(moves)).toEqual(['a@1*9', 'b@1*1']);
    expect(await rig.sql('SELECT * FROM public.note')).toHaveLength(1);
  });
});

describe('while a long transaction of a job holds the state', () => {
  async function whileLocked(work: () => Promise<unknown>): Promise<void> {
    const connection = new Client(rig.url());
    await connection.connect();
    await connection.query(
      `BEGIN; SELECT FROM moves_v1.metad_state WHERE name = 'model' FOR UPDATE`,
    );
    await work().finally(() => connection.end());
  }

  it('another instance starts and serves', async () => {
    await rig.assign('a@1');
    await startReady(historyModel());
    await whileLocked(async () => {
      expect(await rowsOf(await startReady(historyModel()))).toEqual(['a@1*1']);
    });
  });

  it('a signal ends a request', async () => {
    const moves = await startReady(historyModel());
    await whileLocked(async () => {
      const controller = new AbortController();
      const activating = moves.activate({ signal: controller.signal });
      controller.abort(new Error('no longer needed'));
      await expect(activating).rejects.toThrow('no longer needed');
    });
  });
});

describe('a failing handler', () => {
  it('is reported by every instance, until exactly its entry is skipped', async () => {
    const [first, second] = [await startReady(historyModel()), await startReady(historyModel())];
    await rig.assign('a@1');
    const position = await rig.assign('b@much-too-long');
    const last = await rig.assign('c@1');
    const { lastError } = await untilState(second, 'failing');
    expect(lastError).toMatchObject({
      message: expect.stringContaining('too long'),
      record: { kind: 'resource', id: 'b/b' },
      position,
    });
    expect(await first.status()).toMatchObject({ state: 'failing', lastError, lag: 2 });
    expect(rig.errors[0]).toContain(
      `read model moves, handler Moves, record resource b/b, position ${position}`,
    );
    expect(await rowsOf(first)).toEqual(['a@1*1']);

    await expect(first.skip({ ...lastError, position: last })).rejects.toThrow('does not fail at');
    await first.skip(lastError);
    await second.waitFor(last);
    expect(await rowsOf(second)).toEqual(['a@1*1', 'c@1*1']);
    expect(await second.verify()).toMatchObject({
      differingRows: 0,
      skippedEntries: 1,
      firstSkipped: [{ record: lastError.record, position }],
    });
  });

  it('leaves a verification uncompared, and is passed by a rebuild that does not fail', async () => {
    const before = ({ isReplay }) => (isReplay ? null : Promise.reject(new Error('damaged row')));
    const moves = await startReady(historyModel({ hooks: { before } }));
    await rig.assign('a@1');
    await untilState(moves, 'failing');
    expect(await moves.verify()).toMatchObject({
      differingRows: null,
      notCompared: 'the model is failing',
    });
    expect(await moves.rebuild()).toMatchObject({ differingRows: 1 });
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@1*1']);
  });

  it('can be skipped at a record of a snapshot', async () => {
    await rig.assign('a@1', 'b@much-too-long', 'c@1');
    const current = await rig.start(recordsModel());
    const { lastError } = await untilState(current, 'failing');
    expect([lastError.record.id, current.isReady()]).toEqual(['b/b', false]);
    await current.skip(lastError);
    await current.ready();
    expect(await rowsOf(current)).toEqual(['a@1*1', 'c@1*1']);
  });
});

describe('after a trim', () => {
  it('a rebuild of the history waits, while the live tables follow', async () => {
    const moves = await startReady(historyModel());
    await moves.waitFor(await rig.assign('a@1', 'a@2'));
    await rig.memory.trim();
    expect(await moves.verify()).toMatchObject({
      differingRows: null,
      notCompared: expect.stringContaining('trimmed'),
    });
    await expect(moves.rebuild()).rejects.toThrow(/is waiting: the log is trimmed.*activate/);
    await moves.waitFor(await rig.assign('a@3'));
    expect([await rowsOf(moves), (await moves.status()).state]).toEqual([['a@3*3'], 'waiting']);
    await moves.cancel();
    await untilState(moves, 'following');
    await expect(moves.activate()).rejects.toThrow('no result to activate');

    await expect(moves.rebuild()).rejects.toThrow('is waiting');
    expect(await moves.activate()).toMatchObject({ differingRows: 1 });
    expect(await rowsOf(moves)).toEqual(['a@3*1']);
    expect((await untilState(moves, 'following')).historySince).toEqual(expect.any(String));
  });

  it('a job without onBase fails and changes nothing', async () => {
    const moves = await startReady(historyModel({ hasOnBase: false }));
    await moves.waitFor(await rig.assign('a@1'));
    await rig.memory.trim();
    await expect(moves.rebuild()).rejects.toThrow('needs the method onBase');
    await untilState(moves, 'following');
    expect(await rowsOf(moves)).toEqual(['a@1*1']);
  });

  it('a first build without onBase waits until the code has it', async () => {
    await rig.assign('a@1');
    await rig.memory.trim();
    const moves = await rig.start(historyModel({ hasOnBase: false }));
    await untilState(moves, 'waiting');
    await expect(moves.activate()).rejects.toThrow('needs the method onBase');
    await rig.stop(moves);
    expect(await rowsOf(await startReady(historyModel()))).toEqual(['a@1*0']);
  });

  it('a new version waits if an older one has more history', async () => {
    await rig.assign('a@1');
    const old = await startReady(historyModel());
    await rig.memory.trim();
    const next = await rig.start(historyModel({ version: 2 }));
    expect((await untilState(next, 'waiting')).waitingReason).toContain('moves_v1');
    expect(next.isReady()).toBe(false);
    await next.activate();
    expect([await rowsOf(old), await rowsOf(next)]).toEqual([['a@1*1'], ['a@1*0']]);
  });

  it.each([
    ['history', historyModel, 'waiting', ['a@1*1']],
    ['records', recordsModel, 'following', ['a@2*1']],
  ])('a %s model that was stopped meanwhile rebuilds', async (_needs, model, state, rows) => {
    await rig.assign('a@1');
    await rig.stop(await startReady(model()));
    await rig.assign('a@2');
    await rig.memory.trim();
    const handle = await startReady(model());
    await untilState(handle, state);
    expect(await rowsOf(handle)).toEqual(rows);
  });
});

describe('after a restore', () => {
  it('of every event, a model goes on by itself, and rejects earlier positions', async () => {
    const moves = await startReady(historyModel());
    const before = await rig.assign('a@1', 'a@2');
    await moves.waitFor(before);
    await rig.memory.restore();
    await moves.waitFor(await rig.assign('a@3'));
    expect(await rowsOf(moves)).toEqual(['a@3*3']);
    await expect(moves.waitFor(before)).rejects.toMatchObject({ code: 'INCARNATION_CHANGED' });
  });

  it('to an earlier time, the history is kept until it is activated', async () => {
    const moves = await startReady(historyModel());
    await rig.assign('a@1');
    const backup = rig.memory.backup();
    await moves.waitFor(await rig.assign('a@2'));
    await rig.memory.restore(backup);
    expect((await untilState(moves, 'waiting')).waitingReason).toContain('lacks events');
    await moves.cancel();
    expect((await untilState(moves, 'waiting')).waitingReason).toContain('Use rebuild');
    await expect(moves.rebuild()).rejects.toThrow('lacks events');
    expect(await rowsOf(moves)).toEqual(['a@2*2']);
    await moves.activate();
    expect(await rowsOf(moves)).toEqual(['a@1*1']);
  });

  it('of an empty cluster, the records are kept until they are activated', async () => {
    const backup = rig.memory.backup();
    await rig.assign('a@1');
    const current = await startReady(recordsModel());
    await rig.memory.restore(backup);
    expect((await untilState(current, 'waiting')).waitingReason).toContain('empty');
    expect(await rowsOf(current)).toEqual(['a@1*1']);
    await current.activate();
    expect(await rowsOf(current)).toEqual([]);
  });
});

describe('an erasure', () => {
  it('of a record reaches the live tables and every replay', async () => {
    const moves = await startReady(historyModel());
    await rig.assign('a@1', 'b@1');
    await rig.release('a');
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'a/a' });
    await moves.waitFor(await rig.assign('b@2'));
    expect(await rowsOf(moves)).toEqual(['b@2*2']);
    expect(await moves.rebuild()).toMatchObject(equal);
  });

  it('makes a rebuild wait if the tables have kept more than a replay gives', async () => {
    const moves = await startReady(historyModel());
    await rig.assign('a@1', 'b@1');
    await moves.waitFor(await rig.release('a'));
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'a/a' });
    await moves.waitFor(await rig.assign('b@2'));
    await rig.sql('UPDATE moves_v1.assignment SET count = 7');
    expect(await moves.verify()).toMatchObject({ differingRows: 1, notCompared: null });
    await expect(moves.rebuild()).rejects.toThrow('lack the events of erased records');
    expect(await rowsOf(moves)).toEqual(['b@2*7']);
    await moves.activate();
    expect(await rowsOf(moves)).toEqual(['b@2*2']);
  });

  describe('leaves no id in the state', () => {
    const readState = async (schema = 'moves_v1') =>
      JSON.stringify(await rig.sql(`SELECT state FROM ${schema}.metad_state`));
    const untilForgotten = (schema?: string) =>
      eventually('the id is gone', async () => !(await readState(schema)).includes('gone'));
    const eraseRecord = async () => {
      await rig.release('gone');
      await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'gone/gone' });
    };
    const failAt =
      (id) =>
      ({ change }) => {
        if (change.id === id) throw new Error(`cannot handle ${id}`);
      };

    it.each([
      ['history', historyModel, 'moves_v1'],
      ['records', recordsModel, 'current_v1'],
    ])('of a %s model whose jobs have found differences', async (_needs, model, schema) => {
      await rig.assign('gone@1', 'b@1');
      const handle = await startReady(model());
      await rig.sql(`UPDATE ${schema}.assignment SET count = 7`);
      await handle.verify();
      await handle.rebuild();
      expect(await readState(schema)).toContain('gone');
      await eraseRecord();
      await untilForgotten(schema);
      // A later report has its details again.
      await rig.sql(`UPDATE ${schema}.assignment SET count = 7`);
      expect((await handle.verify()).firstDifferences).toMatchObject([{ key: { id: 'b/b' } }]);
    });

    it('after a skip, whose entry a replay omits', async () => {
      const moves = await startReady(historyModel({ hooks: { before: failAt('gone/gone') } }));
      await rig.assign('gone@1');
      await moves.skip((await untilState(moves, 'failing')).lastError);
      expect((await moves.verify()).firstSkipped).toHaveLength(1);
      await eraseRecord();
      await untilForgotten();
      expect(await moves.rebuild()).toMatchObject({ skippedEntries: 0, firstSkipped: [] });
      expect(await readState()).not.toContain('gone');
    });

    it('if only a rebuild has reached it', async () => {
      await rig.assign('gone@1');
      const hooks = { before: (event) => event.isReplay || failAt('b/b')(event) };
      const moves = await startReady(historyModel({ hooks }));
      await rig.assign('b@1');
      await untilState(moves, 'failing');
      await eraseRecord();
      await expect(moves.rebuild()).rejects.toThrow('activate');
      const report = await moves.activate();
      expect(report).toMatchObject({ differingRows: 2, firstDifferences: [{ type: 'missing' }] });
      expect(await readState()).not.toContain('gone');
    });

    it('if the namespace is erased', async () => {
      await rig.assign('gone@1');
      const moves = await startReady(historyModel());
      await moves.waitFor(await rig.release('gone'));
      await rig.memory.erase({ namespace: 'prod' });
      await eventually('the tables are empty', async () => (await rowsOf(moves)).length === 0);
      expect(await readState()).not.toContain('gone');
    });
  });

  it('of the namespace empties the tables unasked, also those of a later version', async () => {
    const moves = await startReady(historyModel());
    await rig.assign('a@1');
    await moves.waitFor(await rig.release('a'));
    await rig.memory.erase({ namespace: 'prod' });
    await eventually('the tables are empty', async () => (await rowsOf(moves)).length === 0);
    await moves.waitFor(await rig.assign('a@2'));
    expect(await rowsOf(moves)).toEqual(['a@2*1']);
    expect(await rowsOf(await startReady(historyModel({ version: 2 })))).toEqual(['a@2*1']);
  });

  it('of the namespace after the horizon lets a model without onBase begin there', async () => {
    await rig.assign('a@1');
    await rig.memory.trim();
    await rig.assign('a@2');
    await rig.release('a');
    await rig.memory.erase({ namespace: 'prod' });
    await rig.assign('b@1');
    const handled = [];
    const hooks = { before: ({ change }) => handled.push(change.id) };
    const moves = await startReady(historyModel({ hasOnBase: false, hooks }));
    expect([handled, await rowsOf(moves)]).toEqual([['b/b'], ['b@1*1']]);
  });
});

describe('the start of an application', () => {
  function modelWith(options, events: any[] = RESOURCE_EVENTS) {
    @ReadModel({ name: 'moves', version: 1, entities: [Assignment], needs: 'records', ...options })
    @EventsHandler(...events)
    class Model {
      handle() {}
    }
    return Model;
  }

  it.each([
    [{ needs: 'history' }, undefined, 'needs the method onErased'],
    [{ name: 'Moves' }, undefined, 'name must be a lower-case letter'],
    [{ name: 'm'.repeat(55) }, undefined, 'needs a shorter name'],
    [{ version: 0 }, undefined, 'version must be an integer'],
    [{}, [HistoryLost], 'cannot handle HistoryLost'],
    [{}, [RoutePut, RouteRemoved], 'needs the method onBase'],
    [{}, [ResourceAssigned], 'must also handle ResourceReleased, OwnershipClaimed'],
    [{ over: '_all' }, undefined, 'the primary key of Assignment has no column namespace'],
    [
      { over: '_all', shared: [Object] },
      undefined,
      'shared must be a list of some of the entities',
    ],
  ])('fails for the options %j and the events %p', async (options, events, message) => {
    await expect(rig.start(modelWith(options, events))).rejects.toThrow(message);
  });

  it('needs namespace in each key with a client of _all too, unless the entity is shared', async () => {
    const settings = { namespace: '_all' };
    await expect(rig.start(modelWith({}), settings)).rejects.toThrow('has no column namespace');
    expect(await rig.sql(`SELECT FROM pg_namespace WHERE nspname = 'moves_v1'`)).toEqual([]);
    await startReady(modelWith({ over: '_all', shared: [Assignment] }));
  });

  it('fails if any data source of the application also has an entity of the model', async () => {
    const entities = [Assignment];
    const other = TypeOrmModule.forRoot({
      name: 'other',
      type: 'postgres',
      url: rig.url(),
      entities,
    });
    for (const settings of [{ typeOrm: { entities } }, { imports: [other] }]) {
      await expect(rig.start(modelWith({}), settings)).rejects.toThrow(
        /also has Assignment of read model moves.*Remove/,
      );
    }
  });

  it('fails for a misspelt backoff', async () => {
    const options = { backoff: { baseMs: 5, maxMs: 500 } };
    await expect(rig.start(modelWith({}), { options })).rejects.toThrow('maxMs is not an option');
  });

  it('fails for a model that is no provider, or that no module lists', async () => {
    const model = modelWith({});
    await expect(rig.start(model, { providers: [] })).rejects.toThrow('add Model to the providers');
    const providers = [model, historyModel()];
    await expect(rig.start(model, { providers })).rejects.toThrow('list Moves in');
  });

  it('fails if the schema belongs to other entities or another namespace', async () => {
    await startReady(modelWith({}));
    const narrow = new EntitySchema({
      name: 'assignment',
      columns: { id: { type: 'text', primary: true } },
    });
    await expect(rig.start(modelWith({ entities: [narrow] }))).rejects.toThrow(
      /node" was removed\. .*"assignment"\. Raise the version/,
    );
    await expect(rig.start(modelWith({}), { namespace: 'test' })).rejects.toThrow(
      'namespace was prod',
    );
    await startReady(modelWith({}), { namespace: 'test', options: { schemaPrefix: 'test_' } });
  });

  it('fails rather than adopt tables that have rows', async () => {
    await rig.sql(
      `CREATE SCHEMA moves_v1; CREATE TABLE moves_v1.assignment AS SELECT 'mine' AS id`,
    );
    await expect(rig.start(modelWith({}))).rejects.toThrow('already has rows');
  });

  it('warns of a history model in a spread namespace', async () => {
    await startReady(historyModel(), { namespace: 'spread' });
    expect(rig.warnings).toEqual([expect.stringContaining('spread namespace')]);
  });
});
