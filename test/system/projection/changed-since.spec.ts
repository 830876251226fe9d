import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import type { AppliedEntry, JsonRecordData } from '@metad/eventsourcing';
import { BUILT_IN_KINDS, toResealingCommandId } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { assigned, placed, released } from '../../fixtures/projection/applied-log.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

type Edit = Parameters<ProjectedNode['log']['append']>[1];

const one = asPartitionId(1);
let database: TestDatabase;
let node: ProjectedNode;

const by = (actor: string, ...edits: Edit[]): AppliedEntry =>
  Object.assign(node.log.append(one, ...edits), { actor });
const owned = (id: string, node: string, owner: string): Edit => ({
  ...assigned('acme', id, node),
  type: 'OwnershipClaimed',
  ownership: { owner, fence: 1, lease: null },
});

/** Returns each changed record by id: its earlier node, its current node and any other actor. */
async function changed(
  since: AppliedEntry,
  params: JsonRecordData = {},
): Promise<Record<string, unknown>> {
  const found: [string, unknown][] = [];
  let cursor: string | undefined;
  do {
    const wanted = { since: new Date(since.time).toISOString(), ...params };
    const page = { params: wanted, limit: 2, ...(cursor !== undefined && { cursor }) };
    const reply = await node.query('ChangedSince', page);
    for (const { id, before, now, other } of (reply.items ?? []) as unknown as readonly Item[]) {
      found.push([id, [nodeOf(before), nodeOf(now), other?.actor ?? null]]);
    }
    ({ cursor } = reply);
  } while (cursor !== undefined);
  return Object.fromEntries(found);
}
interface Item {
  readonly id: string;
  readonly before: { readonly data: JsonRecordData } | null;
  readonly now: { readonly data: JsonRecordData } | null;
  readonly other?: { readonly actor?: string };
}
const nodeOf = (record: Item['now']): unknown => record && record.data['node'];

beforeAll(async () => {
  database = await openTestDatabase();
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const fields = {
    node: { type: 'text' },
    password: { type: 'text', secret: true, optional: true },
  };
  log.kinds({
    type: 'ApplyKind',
    written: { kind: 'login', about: 'Logins', key: ['name'], fields },
  });
  const kinds = new KnownKinds();
  kinds.learn(log.machine);
  node = new ProjectedNode({ url: database.url, kinds });
});
afterAll(async () => {
  await node.dispose();
  await database.close();
});

describe('ChangedSince', () => {
  it('returns the state of each changed record at the given time and now', async () => {
    for (const id of ['moved', 'gone', 'left']) by('ann', assigned('acme', id, 'n1'));
    const noon = by('ann', placed('acme', 'eu-1'));
    by('ann', assigned('acme', 'moved', 'n2'));
    by('bob', assigned('acme', 'moved', 'n3'));
    by('ann', released('acme', 'gone'));
    by('ann', assigned('acme', 'new', 'n4'));
    by('ann', { ...assigned('acme', 'far', 'n4'), namespace: 'test' });
    node.catchUp();
    await node.settled();
    expect(await changed(noon)).toEqual({
      'acme/gone': ['n1', null, null],
      'acme/moved': ['n1', 'n3', null],
      'acme/new': [null, 'n4', null],
    });
    const about = { kind: 'resource', id: 'acme/moved' };
    expect(await changed(noon, about)).toEqual({ 'acme/moved': ['n1', 'n3', null] });
    expect(await changed(noon, { kind: 'tenant' })).toEqual({});
  });

  it('returns the changes of one actor, and reports later changes by others', async () => {
    const noon = by('ann', placed('acme', 'eu-2'));
    by('ann', assigned('acme', 'before', 'n1'));
    by('bob', assigned('acme', 'before', 'n2'));
    by('bob', assigned('acme', 'after', 'n1'));
    by('ann', assigned('acme', 'after', 'n2'));
    by('bob', assigned('acme', 'back', 'n1'));
    by('ann', assigned('acme', 'back', 'n2'));
    by('bob', assigned('acme', 'back', 'n1'));
    by('ann', assigned('acme', 'back', 'n3'));
    by('bob', assigned('acme', 'owned', 'n1'));
    by('ann', assigned('acme', 'owned', 'n2'));
    by('bob', owned('owned', 'n2', 'eve'));
    by('bob', assigned('acme', 'other', 'n1'));
    node.catchUp();
    await node.settled();
    expect(await changed(noon, { actor: 'ann' })).toEqual({
      'acme/after': ['n1', 'n2', null],
      'acme/back': ['n1', 'n3', null],
      'acme/before': [null, 'n2', 'bob'],
      'acme/owned': ['n1', 'n2', null],
    });
  });

  it('filters by authenticated identity, whatever actor name was claimed', async () => {
    const noon = by('ann', placed('acme', 'eu-3'));
    const proved = (user: string, id: string, node: string): unknown =>
      Object.assign(by('ann', assigned('acme', id, node)), { provedBy: `nats:${user}` });
    proved('ann', 'hers', 'n1');
    proved('bob', 'hers', 'n2');
    proved('bob', 'his', 'n1');
    node.catchUp();
    await node.settled();
    const own = await changed(noon, { actor: 'ann' });
    expect(own).toEqual({ 'acme/hers': [null, 'n2', null], 'acme/his': [null, 'n1', null] });
    expect(await changed(noon, { actor: 'nats:ann' })).toEqual({
      'acme/hers': [null, 'n2', 'ann'],
    });
  });

  it('names the invalid parameter of a request', async () => {
    const ask = (params: object) => node.query('ChangedSince', { params: { ...params } });
    await expect(ask({ since: 'noon' })).rejects.toThrow(/params.since must be an ISO 8601 time/);
    const since = new Date(0).toISOString();
    await expect(ask({ since, id: 'a' })).rejects.toThrow(/params.kind is required with id/);
  });
});

describe('ChangedSince for a record with a secret', () => {
  const sealed = (key, value) => ({ password: `sealed:0000000${key}:${value.repeat(22)}` });
  const reason = 'metactl secret rotate';
  const commandId = toResealingCommandId(randomUUID());
  const STEPS = {
    exists: ['owner', sealed(1, 'a')],
    creates: ['script', sealed(1, 'a')],
    edits: ['script', { node: 'n2' }],
    deletes: ['script', null],
    replaced: ['owner', sealed(1, 'b')],
    replacedUnderNewKey: ['owner', sealed(2, 'b')],
    replacedWithReason: ['owner', sealed(1, 'b'), { reason }],
    removed: ['owner', { password: undefined }],
    reverted: ['owner', { node: 'n1' }],
    reseals: ['script', sealed(2, 'c'), { commandId }],
    resealed: ['operator', sealed(2, 'c'), { commandId }],
    resealedByRelease7: ['operator', sealed(2, 'c'), { reason }],
  };

  it.each([
    ['exists edits replaced deletes', 'owner'],
    ['exists edits removed deletes', 'owner'],
    ['exists edits replaced resealed deletes', 'owner'],
    ['exists edits replacedUnderNewKey deletes', 'owner'],
    ['exists edits replacedWithReason deletes', 'owner'],
    ['creates replaced', 'owner'],
    ['creates resealed', null],
    ['exists edits replaced', null],
    ['exists edits resealed deletes', null],
    ['exists edits resealedByRelease7 deletes', null],
    ['exists edits resealed reverted deletes', null],
    ['exists reseals replacedUnderNewKey deletes', null],
  ])('reports after "%s" the other actor %s', async (steps, other) => {
    const name = steps.replaceAll(' ', '-');
    const noon = by('ann', placed('acme', name));
    let value = { name, node: 'n1' };
    for (const [actor, patch, cause] of steps.split(' ').map((step) => STEPS[step])) {
      value = patch && JSON.parse(JSON.stringify({ ...value, ...patch }));
      const type = patch ? 'LoginChanged' : 'LoginDeleted';
      Object.assign(by(actor, { type, kind: 'login', namespace: 'prod', key: name, value }), cause);
    }
    node.catchUp();
    await node.settled();
    expect((await changed(noon, { actor: 'script' }))[name][2]).toBe(other);
  });
});
