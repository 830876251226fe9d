import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import {
  generateFieldKey,
  keyFileOf,
  startClusterWithKeys,
  writeKeys,
} from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { filesHolding } from '../../fixtures/marked-value.js';

// The nodes' handling of secret fields and their keys, through the plain protocol. The tests build on
// each other.

const CUSTOMER = {
  kind: 'customer',
  about: 'A customer.',
  key: ['name'],
  fields: {
    plan: { type: 'text', optional: true },
    email: { type: 'text', secret: true, pattern: '@', maxLength: 50_000, optional: true },
  },
};
const MARK = 'marked@example.com';
const [first, second] = [generateFieldKey(), generateFieldKey()];
const KEY_MISSING = { code: 'RULE_VIOLATED', details: { rule: 'secret-key-missing' } };

let cluster: TestCluster;

const command = (name, data, rest = {}) =>
  cluster.request(`cmd.prod.${name}`, { commandId: randomUUID(), data, ...rest });
const read = async (subject, name) => cluster.request(subject, { params: { name } });
const stored = async (name) => (await read('query.prod.GetCustomer', name)).item.data.email;
const reveal = (name) => read('reveal.prod.customer', name);
const status = () => cluster.admin('_any', 'secret.status');
const apply = (written) => cluster.admin('_any', 'kind.apply', { written });

/** Sends a request to one node, which NATS would choose at random. */
async function post(node, path, body) {
  const headers = { 'content-type': 'application/json' };
  const init = { method: 'POST', headers, body: JSON.stringify(body) };
  return (await fetch(`${cluster.httpOf(node)}/api/v1/${path}`, init)).json();
}

beforeAll(async () => {
  cluster = await startClusterWithKeys([first], { nodes: 3, partitions: 4, env: SPREAD });
});

afterAll(() => cluster?.close());

it('declares the first secret field only if all key files end with the same key', async () => {
  writeKeys(cluster, [second], ['n2']);
  const { error } = await apply(CUSTOMER);
  expect(error).toMatchObject(KEY_MISSING);
  expect(error.message).toContain(`n1 has ${first.id}; n2 has ${second.id}; n3 has ${first.id}`);

  writeKeys(cluster, [first]);
  await cluster.admin('_any', 'kind.apply', { written: CUSTOMER, dryRun: true });
  expect(await status()).toMatchObject({ active: null });
  expect(await apply(CUSTOMER)).toMatchObject({ outcome: 'created' });
  expect(await status()).toMatchObject({
    active: first.id,
    members: cluster.nodes.map((node) => ({ node, keys: [first.id] })),
  });
});

it('says that a key on the first line rotates nothing', async () => {
  writeKeys(cluster, [second, first]);
  const out = expect.stringMatching(`^Nothing changed: the key ${first.id} is the last`);
  expect(await cluster.metactl(['secret', 'rotate'])).toMatchObject({ code: 0, out });
  writeKeys(cluster, [first]);
});

it.each([MARK, MARK.repeat(2_000)])(
  'seals value %#, and reveals it on every node',
  async (email) => {
    await command('PutCustomer', { name: 'ann', email });
    expect(await stored('ann')).toMatch(`sealed:${first.id}:`);
    expect(await reveal('ann')).toMatchObject({ item: { id: 'ann', data: { email } } });
    for (const node of cluster.nodes) {
      const { item } = await post(node, 'reveal/prod/customer', { params: { name: 'ann' } });
      expect(item.data.email).toBe(email);
    }
    expect(await command('PutCustomer', { name: 'ann', email })).toMatchObject({ outcome: 'noop' });
    expect((await reveal('nobody')).error.code).toBe('NOT_FOUND');
  },
);

it('recognizes a retry that spans a rotation, and still detects a reused id', async () => {
  const step = (name) => ({ command: 'PutCustomer', data: { name, email: MARK } });
  const setting = { kind: 'customer', id: 'set', data: { name: 'set', email: MARK } };
  const requests = [
    ['cmd.prod.PutCustomer', { data: step('bob').data }],
    ['cmd.prod.Transaction', { data: { commands: [...'abcdef'].map(step) } }],
    ['admin._any.record.set', { namespace: 'prod', data: setting }],
  ].map(([subject, body]) => [subject, { ...body, commandId: randomUUID() }]);
  const sendAll = () => Promise.all(requests.map((request) => cluster.request(...request)));
  expect(await sendAll()).toMatchObject(requests.map(() => ({ outcome: 'applied' })));

  writeKeys(cluster, [first, second]);
  const activation = await cluster.admin('_any', 'secret.activate');
  expect(activation).toMatchObject({ active: second.id });
  expect(await sendAll()).toMatchObject(requests.map(() => ({ outcome: 'duplicate' })));

  const { commandId } = requests[0][1];
  const reused = await command('PutCustomer', { name: 'bob', email: 'other@' }, { commandId });
  expect(reused.error.code).toBe('COMMAND_ID_REUSED');
  await command('PatchCustomer', { name: 'bob', email: await stored('bob') });
  expect(await stored('bob')).toMatch(`sealed:${second.id}:`);
});

it.each([
  ['wrong', [generateFieldKey()], undefined],
  ['missing', null, 'n3.keys'],
  ['empty', [], 'has no key'],
  ['damaged', [first, { line: second.line.slice(1) }], 'line 2 of'],
])(
  'starts a node whose key file is %s, and fails only what needs a key',
  async (_, keys, cause) => {
    if (keys === null) rmSync(keyFileOf(cluster, 'n3'));
    else writeKeys(cluster, keys, ['n3']);
    await cluster.restart('n3');
    await cluster.settled();
    const { members } = await status();
    expect(members[2].keys).not.toContain(second.id);
    expect(members[2].fileError).toEqual(cause && expect.stringContaining(cause));
    expect(cluster.node('n3').text).toContain(cause ?? 'read the field keys');
    expect(cluster.node('n3').text).not.toContain(second.line.slice(1));

    const send = (name, data) =>
      post('n3', `commands/prod/${name}`, { commandId: randomUUID(), data });
    const missing = { error: { ...KEY_MISSING, message: expect.stringContaining(second.id) } };
    expect(await send('PutCustomer', { name: 'eve', email: MARK })).toMatchObject(missing);
    expect(await post('n3', 'reveal/prod/customer', { params: { name: 'bob' } })).toMatchObject(
      missing,
    );
    expect((await cluster.admin('_any', 'secret.activate')).error).toMatchObject(KEY_MISSING);
    const applied = { outcome: 'applied' };
    expect(await send('PatchCustomer', { name: 'bob', plan: randomUUID() })).toMatchObject(applied);
    const placement = { tenantId: randomUUID(), resourceId: 'db', node: 'a' };
    expect(await send('AssignResource', placement)).toMatchObject(applied);
  },
);

it('keeps its keys while the file is damaged', async () => {
  writeKeys(cluster, [first, second]);
  await status();
  writeKeys(cluster, [{ line: 'half a ke' }], ['n1']);
  const [n1] = (await status()).members;
  expect(n1).toMatchObject({
    keys: [first.id, second.id],
    fileError: expect.stringContaining('line 1'),
  });
  writeKeys(cluster, [first, second]);
});

it('keeps the keys in use when the files are overwritten, and fails the health check', async () => {
  writeKeys(cluster, [generateFieldKey()]);
  const { code, out, err } = await cluster.metactl(['check', 'health']);
  expect([code, out + err]).toEqual([7, expect.stringContaining(`active field key ${second.id}`)]);
  expect(await command('PutCustomer', { name: 'kept', email: MARK })).not.toHaveProperty('error');
  for (const node of cluster.nodes) {
    for (const name of ['ann', 'kept']) {
      const { item } = await post(node, 'reveal/prod/customer', { params: { name } });
      expect(item.data.email).toContain(MARK);
    }
  }
  writeKeys(cluster, [first, second]);
});

it('cannot add or remove the option, and still seals a dropped secret', async () => {
  const { plan, email } = CUSTOMER.fields;
  for (const fields of [
    { plan: { ...plan, secret: true }, email },
    { plan, email: { ...email, secret: false } },
  ]) {
    const { error } = await apply({ ...CUSTOMER, fields });
    expect(error.message).toMatch(/secret cannot be (added to|removed from) an existing field/);
  }
  const dropped = { ...CUSTOMER, fields: { plan }, dropped: ['email'] };
  expect(await apply(dropped)).toMatchObject({ outcome: 'changed' });
  expect(await apply({ ...dropped, about: 'A later change.' })).toMatchObject({
    outcome: 'changed',
  });
  const { error } = await command('PutCustomer', { name: 'ann', email: MARK });
  expect(error.details.rule).toBe('dropped-field');
  expect(await filesHolding(cluster.folder, MARK)).toEqual([]);
});

const password = { type: 'text', secret: true, optional: true };
const LOGIN = { kind: 'login', about: 'A login.', key: ['name'], fields: { password } };

it('keeps no value of a replaced clear field in a backup after a trim', async () => {
  const clear = 'formerly clear';
  await apply({ ...LOGIN, fields: { password, clear: { type: 'text', optional: true } } });
  for (const name of 'abcdefgh')
    expect(await command('PutLogin', { name, clear, password: clear })).not.toHaveProperty('error');
  expect(await apply({ ...LOGIN, dropped: ['clear'] })).toMatchObject({ outcome: 'changed' });
  const backup = join(cluster.folder, 'backup');
  for (const args of [
    ['retention', 'trim', '--before', 'now', '--yes', '--wait'],
    ['backup', 'create', backup],
  ])
    expect(await cluster.metactl(args)).toMatchObject({ code: 0 });
  expect(await filesHolding(backup, clear)).toEqual([]);
});

it('rotates a secret that a check protects', async () => {
  const checks = { fixed: { rule: "oldSelf.name == ''" } };
  expect(await apply({ ...LOGIN, dropped: ['clear'], checks })).not.toHaveProperty('warnings');
  const { error } = await command('PatchLogin', { name: 'a', password: 'new' });
  expect(error.details).toMatchObject({ check: 'fixed' });
  const third = generateFieldKey();
  writeKeys(cluster, [first, second, third]);
  expect(await cluster.metactl(['secret', 'rotate'])).toMatchObject({ code: 0 });
  expect((await read('query.prod.GetLogin', 'a')).item.data.password).toContain(third.id);
});

it('rotates away from keys that only the running nodes still have', async () => {
  const fourth = generateFieldKey();
  writeKeys(cluster, [fourth]);
  expect(await cluster.metactl(['secret', 'rotate'])).toMatchObject({ code: 0 });
  expect((await read('query.prod.GetLogin', 'a')).item.data.password).toContain(fourth.id);
});
