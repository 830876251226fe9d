import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, pause } from '../../fixtures/eventually.js';
import { Operator, type Row } from './verbs/operator.js';

// Real nodes, and an operator who takes back what should not have happened while others go on.

let operator: Operator;

beforeAll(async () => {
  operator = await Operator.start();
});
afterAll(() => operator.stop());

type Data = Readonly<Record<string, unknown>>;

const GUIDE = readFileSync(join(import.meta.dirname, '../../../docs/operations/undo.md'), 'utf8');

const send = (actor: string, namespace: string, command: string, data: Data) =>
  operator.cluster.client.in(namespace).command(command, data, { meta: { actor } });
const assign = (actor: string, namespace: string, id: string, node: string) =>
  send(actor, namespace, 'AssignResource', { tenantId: 'acme', resourceId: id, node });

/** A moment after all that was answered, and before all that comes. */
async function moment(): Promise<string> {
  const at = Date.now();
  await eventually('the clock goes on', () => Date.now() > at);
  return new Date(at).toISOString();
}

/** What the records of a namespace hold, by kind and id. */
async function contents(namespace: string): Promise<Data> {
  const lists = ['tenants', 'resources'].map(async (kind) => {
    const rows = (await operator.json('list', kind, '-n', namespace, '--all')) as Row[];
    return rows.map(({ id, data }) => [`${kind} ${String(id)}`, data] as const);
  });
  return Object.fromEntries((await Promise.all(lists)).flat());
}

const undo = (...args: string[]) => operator.metactl('undo', ...args);

describe('metactl undo', () => {
  it('takes back what became of one record, and says before what it would do', async () => {
    await assign('ann', 'one', 'db-1', 'n1');
    await assign('ann', 'one', 'db-2', 'n1');
    const since = await moment();
    await assign('ann', 'one', 'db-1', 'n2');
    await assign('ann', 'one', 'db-2', 'n2');
    const which = ['-n', 'one', '--since', since, '--kind', 'resources', '--id', 'acme/db-1'];
    const shown = await undo(...which);
    expect(shown).toMatchObject({
      code: 0,
      err: expect.stringMatching(/^since .*Z: 1 to change back, 0 in/),
    });
    expect(shown.out).toMatch(/^KIND .*\nresource +one +acme\/db-1 +node=n2 +node=n1$/m);
    expect(await undo(...which, '--apply')).toMatchObject({
      code: 1,
      err: expect.stringMatching(/Revert 1 records\? Pass --yes to confirm/),
    });
    expect(await undo(...which, '--apply', '--yes')).toMatchObject({
      code: 0,
      err: expect.stringMatching(/1 changed back, 0 in conflict/),
    });
    expect(await contents('one')).toMatchObject({
      'resources acme/db-1': { node: 'n1' },
      'resources acme/db-2': { node: 'n2' },
    });
    const story = await operator.json('history', 'resource', 'acme/db-1', '-n', 'one');
    expect((story as Row[]).at(-1)).toMatchObject({
      type: 'ResourceAssigned',
      command: 'SetRecord',
      reason: `undo of changes since ${since}`,
    });
    const audited = (await operator.json('audit', 'list')) as Row[];
    expect(audited).toContainEqual(
      expect.objectContaining({ action: 'record.set', outcome: 'done' }),
    );
    expect(JSON.stringify(audited)).toContain('"changed":["node"]');
    expect(JSON.stringify(audited.map(({ details }) => details))).not.toContain('"node":"n');
    const attribution = ['--as', 'bob', '--reason', 'incident 42'];
    await undo('-n', 'one', '--since', since, '--actor', 'ann', '--apply', '--yes', ...attribution);
    const other = await operator.json('history', 'resource', 'acme/db-2', '-n', 'one');
    expect((other as Row[]).at(-1)).toMatchObject({ actor: 'bob', reason: 'incident 42' });
  });

  it('leaves locks alone, and so does an export', async () => {
    const since = await moment();
    const lock = { group: 'nightly', name: 'lock', owner: 'one', ttlMs: 3_600_000 };
    await send('ann', 'locked', '_AcquireLock', lock);
    await assign('ann', 'locked', 'db-1', 'n1');
    const exported = await operator.metactl('export', '-n', 'locked');
    expect(exported).toMatchObject({ code: 0, out: expect.not.stringContaining('nightly') });
    expect(await undo('-n', 'locked', '--since', since, '--apply', '--yes')).toMatchObject({
      code: 0,
      err: expect.stringMatching(/1 changed back, 0 in conflict/),
    });
    expect(await operator.json('list', '_lock', '-n', 'locked')).toMatchObject([{ owner: 'one' }]);
  });

  it('gives a namespace back, parents first, and has nothing to do the second time', async () => {
    const ids = Array.from({ length: 20 }, (_, at) => `db-${at}`);
    for (const tenantId of ['acme', 'beta']) {
      await send('ann', 'all', 'PlaceTenant', { tenantId, cell: 'eu-1' });
    }
    await Promise.all(ids.map((id) => assign('ann', 'all', id, 'n1')));
    const before = await contents('all');
    const since = await moment();
    await Promise.all(
      ids.map((resourceId) =>
        send('ann', 'all', 'ReleaseResource', { tenantId: 'acme', resourceId }),
      ),
    );
    await send('ann', 'all', 'EvictTenant', { tenantId: 'acme' });
    await send('ann', 'all', 'PlaceTenant', { tenantId: 'new', cell: 'eu-1' });
    await send('ann', 'all', 'AssignResource', { tenantId: 'new', resourceId: 'a', node: 'n1' });
    const which = ['-n', 'all', '--since', since, '--apply', '--yes'];
    const done = (await operator.json('undo', ...which)) as Row;
    expect(done).toMatchObject({ since, isApplied: true, count: ids.length + 3, conflicts: 0 });
    expect(await contents('all')).toEqual(before);
    expect(await operator.json('undo', ...which)).toMatchObject({ count: 0, records: [] });
  });

  it('takes back what one did in an afternoon, and nothing that others did since', async () => {
    const ids = Array.from({ length: 12 }, (_, at) => `db-${at}`);
    await Promise.all(ids.map((id) => assign('bob', 'work', id, 'n1')));
    const owned = { tenantId: 'acme', resourceId: 'db-0', owner: 'eve' };
    const since = await moment();
    let isOver = false;
    const others = (async (): Promise<number> => {
      for (let at = 0; ; at += 1) {
        await assign('bob', 'work', `bobs-${at % 5}`, `n${at}`);
        if (isOver) return at;
        await pause(5);
      }
    })();
    await Promise.all(ids.map((id) => assign('ann', 'work', id, 'n2')));
    await assign('ann', 'work', 'extra', 'n2');
    await assign('bob', 'work', 'db-1', 'n3');
    await send('eve', 'work', 'ClaimOwnership', owned);
    const which = ['-n', 'work', '--since', since, '--actor', 'ann'];
    const run = await undo(...which, '--apply', '--yes', '-o', 'json');
    isOver = true;
    const last = await others;
    expect(run.code).toBe(4);
    const { count, records } = JSON.parse(run.out) as { count: number; records: Row[] };
    expect(count).toBe(ids.length);
    expect(records.filter(({ conflict }) => conflict !== undefined)).toMatchObject([
      { id: 'acme/db-1', conflict: expect.stringMatching(/^bob changed it at .*Z/) },
    ]);
    expect(records).toContainEqual(
      expect.objectContaining({ id: 'acme/db-0', owner: 'eve stays the owner, not nobody' }),
    );
    const now = await contents('work');
    const nodeOf = (id: string): unknown =>
      (now[`resources acme/${id}`] as Data | undefined)?.['node'];
    expect(ids.map(nodeOf)).toEqual(ids.map((id) => (id === 'db-1' ? 'n3' : 'n1')));
    expect([nodeOf('extra'), nodeOf(`bobs-${last % 5}`)]).toEqual([undefined, `n${last}`]);
  });
});

describe('docs/operations/undo.md', () => {
  it('shows commands that work as they are written', async () => {
    await send('ann', 'prod', 'PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await assign('ann', 'prod', 'db-1', 'n1');
    const lines = [...GUIDE.matchAll(/^ {4}metactl (undo .*)$/gm)].map(([, line = '']) => line);
    expect(lines).toHaveLength(6);
    for (const line of lines) {
      const run = await operator.metactl(...line.split(' '));
      expect({ line, ...run }).toMatchObject({ line, code: 0 });
    }
    expect(await contents('prod')).toEqual({});
  });
});

describe('SetRecord', () => {
  const data = { kind: 'tenant', id: 'acme', data: null };
  const commandId = '0199d3a0-0000-4000-8000-000000000001';

  it('is no command for clients, alone or in a batch, whatever subject they find', async () => {
    const batch = { commands: [{ command: 'SetRecord', data }] };
    const own = { namespace: 'one', command: 'SetRecord' };
    const replies = await Promise.all([
      operator.cluster.request('cmd.one.SetRecord', { commandId, data }),
      operator.cluster.request('cmd.one.Batch', { commandId, data: batch }),
      operator.cluster.request('p.1.cmd', { ...own, commandId, data }),
    ]);
    expect(replies.map(({ error }) => error?.code)).toEqual(replies.map(() => 'UNKNOWN_COMMAND'));
  });

  it('is checked before it is kept', async () => {
    const ask = (body: Data) => operator.cluster.request('admin._any.record.set', body);
    const faulty = { namespace: '_all', commandId, data: { ...data, kind: 'tenant' } };
    expect((await ask(faulty)).error?.message).toMatch(/namespace must be the record's own/);
    const unknown = { namespace: 'one', commandId, data: { ...data, kind: 'tenent' } };
    expect((await ask(unknown)).error).toMatchObject({ code: 'UNKNOWN_KIND' });
  });
});
