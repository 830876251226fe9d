// Which cluster a schema belongs to, and the option `recreateTables`.
import { afterEach, describe, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import { ResourceAssigned } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';
import { eventually } from '../../../fixtures/eventually.js';
import {
  Assignment,
  historyModel,
  recordsModel,
  rowsOf,
  untilState,
  useModelRig,
} from './model-rig.js';

const rig = useModelRig({ gathered: 'prod' });
const others: MemoryMetad[] = [];
const options = { recreateTables: true };
const { NODE_ENV } = process.env;

afterEach(async () => {
  process.env['NODE_ENV'] = NODE_ENV;
  for (const other of others.splice(0)) await other.close();
});

/** Returns the connection of a second cluster, in which `z` is assigned. */
async function otherCluster() {
  const other = new MemoryMetad({ gathered: 'prod' });
  others.push(other);
  const client = await other.client('prod');
  await client.command('AssignResource', { tenantId: 'z', resourceId: 'z', node: '9' });
  return other.wire;
}

async function startReady(model, settings = {}) {
  const handle = await rig.start(model, settings);
  await handle.ready();
  return handle;
}

@Entity('assignment')
class WiderAssignment {
  @PrimaryColumn('text') id: string;
  @Column('text') node: string;
  @Column('text') tenant: string;
}

/** The model of `historyModel`, after a change of its columns. */
function widerModel(version = 1) {
  @ReadModel({ name: 'moves', version, entities: [WiderAssignment], needs: 'history' })
  @EventsHandler(ResourceAssigned)
  class Moves {
    handle({ change: { id }, data }, tables) {
      tables.put(WiderAssignment, { id, node: data.node, tenant: id.split('/')[0] });
    }

    onErased() {}
  }
  return Moves;
}

const stateOf = (schema: string) => rig.sql(`SELECT * FROM ${schema}.metad_state ORDER BY name`);

/** Writes the lease of an instance of another cluster that has crashed. */
const leaveLease = (schema: string, incarnation: string, expiresInMs: number) =>
  rig.sql(`INSERT INTO ${schema}.metad_state VALUES ('lease-crashed', json_build_object(
    'incarnation', '${incarnation}', 'expiresAt', extract(epoch FROM now()) * 1000 + ${expiresInMs}))`);

async function expectRefusedReads(handle, remedy: RegExp): Promise<void> {
  const query = handle.repository(Assignment).createQueryBuilder();
  for (const read of [() => rowsOf(handle), () => query.getRawMany(), () => query.stream()]) {
    const error = await read().catch((thrown) => thrown);
    expect([error.code, error.message]).toEqual([
      'RESTORING',
      expect.stringContaining("another cluster's"),
    ]);
    expect(error.message).toMatch(remedy);
  }
}

describe('instances of two clusters', () => {
  it("do not serve each other's history, even after the earlier one has stopped", async () => {
    await rig.assign('a@1');
    await rig.stop(await startReady(historyModel()));
    const later = await rig.start(historyModel(), { connection: await otherCluster() });
    await expect(rowsOf(later)).rejects.toMatchObject({ code: 'RESTORING' });
    await untilState(later, 'waiting');
    await expectRefusedReads(later, /Use activate/);
    expect(later.isReady()).toBe(false);
    await later.activate();
    expect(await rowsOf(later)).toEqual(['z@9*1']);
    await later.ready();
  });

  it('make the later one wait until the earlier one stops', async () => {
    await rig.assign('a@1');
    const earlier = await startReady(recordsModel());
    const later = await rig.start(recordsModel(), { connection: await otherCluster() });
    const { waitingReason } = await untilState(later, 'waiting');
    expect(waitingReason).toMatch(/another cluster uses the schema current_v1\. Set schemaPrefix/);
    await expect(later.rebuild()).rejects.toThrow('schemaPrefix');
    await earlier.waitFor(await rig.assign('b@1'));
    expect(await rowsOf(earlier)).toEqual(['a@1*1', 'b@1*1']);
    expect(await earlier.status()).toMatchObject({ state: 'following', progress: null });
    expect(later.isReady()).toBe(false);
    await expectRefusedReads(later, /Set schemaPrefix/);
    expect(rig.warnings).toEqual([`read model current is waiting: ${waitingReason}`]);

    await rig.stop(earlier);
    await later.ready();
    expect([await rowsOf(later), rig.errors]).toEqual([['z@9*1'], []]);
  });

  it('leave a new schema to exactly one if they start together', async () => {
    await rig.assign('a@1');
    const connections = [rig.memory.wire, await otherCluster()];
    const both = await Promise.all(
      connections.map((connection) => rig.start(recordsModel(), { connection })),
    );
    const winner = await Promise.race(both.map((one, at) => one.ready().then(() => at)));
    await untilState(both[1 - winner], 'waiting');
    expect(await rowsOf(both[winner])).toEqual([['a@1*1'], ['z@9*1']][winner]);
  });

  it('take over from a crashed instance when its lease has expired', async () => {
    await rig.assign('a@1');
    await rig.stop(await startReady(recordsModel()));
    await leaveLease('current_v1', '0123abcd', -1);
    const later = await startReady(recordsModel(), { connection: await otherCluster() });
    expect([await rowsOf(later), rig.warnings]).toEqual([['z@9*1'], []]);
    expect(JSON.stringify(await stateOf('current_v1'))).not.toContain('lease-crashed');
  });

  it('do not include one from before a restore', async () => {
    const incarnation = (await rig.assign('a@1')).split('.')[1];
    await rig.stop(await startReady(recordsModel()));
    await leaveLease('current_v1', incarnation, 3_600_000);
    await rig.memory.restore();
    await rig.assign('b@1');
    const restored = await startReady(recordsModel());
    expect([await rowsOf(restored), rig.warnings]).toEqual([['a@1*1', 'b@1*1'], []]);
  });

  it('are kept apart by a lease that a running instance renews without logging', async () => {
    const statements: string[] = [];
    const logger = {
      logQuery: (sql) => statements.push(sql),
      logQueryError() {},
      logSchemaBuild() {},
      log() {},
    };
    await startReady(recordsModel(), { typeOrm: { logging: true, logger } });
    const readLease = async () =>
      (await stateOf('current_v1')).find(({ name }) => name.startsWith('lease-'));
    const first = await readLease();
    await eventually('the lease is renewed', async () => (await readLease()).state !== first.state);
    expect((await readLease()).name).toBe(first.name);
    expect(statements.join()).toContain('CREATE SCHEMA');
    expect(statements.join()).not.toContain('expiresAt');
  });
});

describe('an instance that starts beside a peer while its cluster does not answer', () => {
  /** Starts a model without the cluster. Returns its handle, and a function that ends the outage. */
  async function startInOutage(model) {
    const { wire } = rig.memory;
    const publish = wire.connection.publish.bind(wire.connection);
    let isDown = true;
    wire.connection.publish = (...args) => void (isDown || publish(...args));
    const handle = await rig.start(model, { connection: wire });
    return { handle, endOutage: () => void (isDown = false) };
  }

  const failingHooks = () => ({ before: () => Promise.reject(new Error('not now')) });

  it('is ready if the model has tables and is failing', async () => {
    const peer = await startReady(historyModel({ hooks: failingHooks() }));
    await rig.assign('a@1');
    await untilState(peer, 'failing');
    const { handle, endOutage } = await startInOutage(historyModel({ hooks: failingHooks() }));
    await eventually('the instance is ready', () => handle.isReady());
    expect(rig.warnings).toContainEqual(expect.stringContaining('its cluster does not answer'));
    endOutage();
  });

  it('starts a cancelled job again', async () => {
    await rig.assign('a@1');
    const hooks = failingHooks();
    const peer = await rig.start(historyModel({ hooks }));
    await untilState(peer, 'failing');
    await peer.cancel();
    await untilState(peer, 'waiting');
    hooks.before = undefined;
    const { handle, endOutage } = await startInOutage(historyModel());
    endOutage();
    await untilState(handle, 'following');
    expect(await rowsOf(handle)).toEqual(['a@1*1']);
  });
});

describe('recreateTables', () => {
  it('builds changed tables at each start, and keeps the id of the version', async () => {
    const readId = async () => JSON.parse((await stateOf('moves_v1')).at(-1).state).id;
    await rig.assign('a@1');
    await rig.stop(await startReady(historyModel(), { options }));
    const id = await readId();
    for (const _ of ['changed', 'unchanged']) {
      const wider = await startReady(widerModel(), { options });
      const rows = await rig.sql('SELECT * FROM moves_v1.assignment');
      expect(rows).toEqual([{ id: 'a/a', node: '1', tenant: 'a' }]);
      await rig.stop(wider);
      await rig.sql(`UPDATE moves_v1.assignment SET node = 'outdated'`);
    }
    expect([await readId(), rig.warnings, rig.errors]).toEqual([id, [], []]);
  });

  it.each([
    ['a trim', /the log is trimmed/, () => rig.memory.trim()],
    [
      'a trim and a restore',
      /the log is trimmed/,
      async () => (await rig.memory.trim(), rig.memory.restore()),
    ],
    ['the restore of an earlier backup', /lacks events/, (backup) => rig.memory.restore(backup)],
  ])('keeps the rows that the log cannot reproduce after %s', async (_, reason, lose) => {
    await rig.assign('a@1');
    const backup = rig.memory.backup();
    await rig.assign('a@2');
    await rig.stop(await startReady(historyModel(), { options }));
    await lose(backup);
    await expect(rig.start(widerModel(), { options })).rejects.toThrow(reason);
    expect(await rowsOf(await startReady(historyModel(), { options }))).toEqual(['a@2*2']);
    expect(rig.warnings[0]).toMatch(reason);
  });

  it.each([
    ['history', historyModel, 'moves_v1', 'a@1*0'],
    ['records', recordsModel, 'current_v1', 'a@1*1'],
  ])(
    'drops the rows of a %s model that a trimmed log reproduces',
    async (_, model, schema, row) => {
      await rig.assign('a@1');
      await rig.memory.trim();
      await rig.stop(await startReady(model(), { options }));
      await rig.sql(`UPDATE ${schema}.assignment SET count = 7`);
      expect([await rowsOf(await startReady(model(), { options })), rig.warnings]).toEqual([
        [row],
        [],
      ]);
    },
  );

  it('keeps rows to which an erased record may have contributed, until they are rebuilt', async () => {
    await rig.assign('a@1', 'gone@1');
    await rig.release('gone');
    await rig.stop(await startReady(historyModel(), { options }));
    await rig.memory.erase({ namespace: 'prod', kind: 'resource', id: 'gone/gone' });
    // The erasure is in the log at the first start, and the tables have received it at the second.
    await rig.stop(await startReady(historyModel(), { options }));
    const moves = await startReady(historyModel(), { options });
    await moves.rebuild();
    await rig.stop(moves);
    await startReady(widerModel(), { options });
    expect(rig.warnings).toEqual(Array(2).fill(expect.stringContaining('erased records')));
  });

  it('drops the rows of a cluster that was reset, although its log was trimmed', async () => {
    await rig.assign('a@1');
    await rig.stop(await startReady(historyModel(), { options }));
    await rig.memory.trim();
    const moves = await startReady(historyModel(), { options, connection: await otherCluster() });
    expect([await rowsOf(moves), rig.warnings]).toEqual([['z@9*1'], []]);
  });

  it('is named by the error of a mismatch', async () => {
    await rig.stop(await startReady(historyModel()));
    await expect(rig.start(widerModel())).rejects.toThrow(/Raise the version.*recreateTables/);
  });

  it('refuses to run in production, and must be a boolean', async () => {
    const asText = { options: { recreateTables: 'false' } };
    await expect(rig.start(historyModel(), asText)).rejects.toThrow(
      /recreateTables.*true or false/,
    );
    process.env['NODE_ENV'] = 'production';
    await expect(rig.start(historyModel(), { options })).rejects.toThrow(/NODE_ENV is production/);
    await startReady(historyModel(), { options: { recreateTables: false } });
  });

  it.each([
    ['was created without it', [{}]],
    ['was used without it', [options, {}]],
  ])('keeps a schema that %s', async (_, earlier) => {
    await rig.assign('a@1');
    for (const one of earlier) await rig.stop(await startReady(historyModel(), { options: one }));
    await rig.sql('UPDATE moves_v1.assignment SET count = 7');
    await expect(rig.start(widerModel(), { options })).rejects.toThrow(
      /Raise the version\. The option recreateTables keeps this schema/,
    );
    for (const _start of [1, 2]) {
      const moves = await startReady(historyModel(), { options });
      expect(await rowsOf(moves)).toEqual(['a@1*7']);
      await rig.stop(moves);
    }
    expect(rig.warnings[0]).toMatch(/recreateTables keeps the schema moves_v1/);
    await startReady(widerModel(2), { options });
  });

  it('keeps a schema that the user has created', async () => {
    await rig.sql('CREATE SCHEMA moves_v1; CREATE TABLE moves_v1.notes AS SELECT 1 AS n');
    for (const _ of [1, 2]) await rig.stop(await startReady(historyModel(), { options }));
    expect(await rig.sql('SELECT n FROM moves_v1.notes')).toEqual([{ n: 1 }]);
  });

  it("keeps another namespace's schema, and one that a view needs", async () => {
    await rig.assign('a@1');
    await rig.stop(await startReady(historyModel(), { options }));
    await expect(rig.start(historyModel(), { options, namespace: 'other' })).rejects.toThrow(
      'Set schemaPrefix',
    );
    await rig.sql('CREATE VIEW report AS SELECT id FROM moves_v1.assignment');
    await expect(rig.start(historyModel(), { options })).rejects.toThrow(
      /recreateTables cannot drop the schema moves_v1: view report depends/,
    );
    expect(await rig.sql('SELECT id FROM report')).toEqual([{ id: 'a/a' }]);
  });

  it('stops an instance with the former tables', async () => {
    await rig.assign('a@1');
    const former = await startReady(historyModel(), { options });
    const wider = await startReady(widerModel(), { options });
    expect((await untilState(former, 'waiting')).waitingReason).toMatch(/has recreated the schema/);
    await expect(former.rebuild()).rejects.toThrow('has recreated the schema');
    await wider.waitFor(await rig.assign('b@1'));
    expect(await wider.repository(WiderAssignment).count()).toBe(2);
  });

  it('waits for a running instance of another cluster, and then needs no activate', async () => {
    await rig.assign('a@1');
    const earlier = await startReady(historyModel(), { options });
    const starting = startReady(historyModel(), { options, connection: await otherCluster() });
    await eventually('the later one waits', () => rig.warnings.join().includes('schemaPrefix'));
    expect(await rowsOf(earlier)).toEqual(['a@1*1']);
    await rig.stop(earlier);
    expect(await rowsOf(await starting)).toEqual(['z@9*1']);
  });
});
