import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync, appendFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { generateApiToken, hashToken } from '@metad/settings/tokens-file.js';
import { OpenApiValidator } from '../../../src/http/openapi/testing/openapi-validator.js';
import { generateFieldKey } from '../../fixtures/cluster/field-keys.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';

// Who may reveal: the tokens of HTTP, and the roles of deploy/nats/metad.conf on a real nats-server.
// The tests build on each other, and restart one node on the same data.

const MARK = 'marked@example.com';
const SUBJECT = 'metad.v1.reveal.acme.customer';
const CUSTOMER = {
  kind: 'customer',
  about: 'A customer.',
  key: ['name'],
  fields: { email: { type: 'text', secret: true, pattern: '@', maxLength: 30 } },
};
const RIGHTS = {
  mailer: { role: 'reader', namespaces: ['acme'], kinds: ['customer'], reveal: ['customer'] },
  elsewhere: { role: 'reader', namespaces: ['bolt'], reveal: ['customer'] },
  reader: { role: 'reader' },
  writer: { role: 'writer', namespaces: ['acme'] },
  ops: { role: 'operator' },
};
const tokens = Object.fromEntries(Object.keys(RIGHTS).map((name) => [name, generateApiToken()]));
const lookup = { params: { name: 'ann' } };

let folder: string;
let broker: TenantBroker;
let node: TestNode;

async function restart(env = {}) {
  await node?.stop();
  node = await TestNode.start(folder, {
    ...broker.env,
    METAD_HTTP_TOKENS_FILE: join(folder, 'tokens.json'),
    METAD_FIELD_KEYS_FILE: join(folder, 'keys'),
    ...env,
  });
}

async function post(who, route, request) {
  const response = await fetch(`${node.http}/api/v1/${route}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${tokens[who]}`, 'content-type': 'application/json' },
    body: JSON.stringify(request),
  });
  const { status, headers } = response;
  return { route, request, reply: await response.json(), status, headers };
}

const ask = async (connection, subject, body = lookup) =>
  (await connection.request(subject, JSON.stringify(body), { timeout: patienceMs })).json();

const revealAs = (user) =>
  runMetactl(broker.urlOf(user), 'get customer ann --reveal -n acme'.split(' '));

async function discoveredReveal() {
  const { endpoints } = await ask(await broker.connect('ops'), '$SRV.STATS.metad');
  return endpoints.find(({ name }) => name === 'reveal');
}

const readiness = async () => {
  const response = await fetch(`${node.http}/readyz?verbose`);
  return `${response.status} ${await response.text()}`;
};

describeWith(missingNatsServer(), 'reveal', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-reveal-'));
    broker = await TenantBroker.start(folder);
    const entries = Object.entries(RIGHTS).map(([name, rights]) => {
      return { name, ...rights, sha256: hashToken(tokens[name]).toString('hex') };
    });
    writeFileSync(join(folder, 'tokens.json'), JSON.stringify({ tokens: entries }));
    writeFileSync(join(folder, 'keys'), generateFieldKey().line);
    await restart();
    const applied = await post('ops', 'admin/_any/kind/apply', { written: CUSTOMER });
    expect(applied.reply).toMatchObject({ outcome: 'created' });
  });

  afterAll(async () => {
    await node?.stop();
    await broker?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('follows the OpenAPI document, as do the writes and reads of a secret', async () => {
    const put = (data, rest = {}) =>
      post('writer', 'commands/acme/PutCustomer', { commandId: randomUUID(), data, ...rest });
    const first = await put({ name: 'ann', email: MARK });
    const { data } = first.reply.record;
    const exchanges = [
      first,
      await put(data, { expect: { email: data.email } }),
      await post('reader', 'queries/acme/GetCustomer', lookup),
      await post('mailer', 'reveal/acme/customer', lookup),
    ];
    expect(exchanges.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
    const validator = new OpenApiValidator(await (await fetch(`${node.http}/openapi.json`)).text());
    expect(exchanges.flatMap((exchange) => validator.mismatches(exchange))).toEqual([]);
  });

  it('answers only the operator and the token that lists the kind, and forbids caching', async () => {
    const allowed = [];
    for (const who of Object.keys(RIGHTS)) {
      const { status, reply, headers } = await post(who, 'reveal/acme/customer', lookup);
      expect(headers.get('cache-control')).toBe('no-store');
      if (status === 200) allowed.push([who, reply.item.data.email]);
      else expect(reply.error.message).toContain('may not reveal customer in acme (that needs');
    }
    expect(allowed).toEqual([
      ['mailer', MARK],
      ['ops', MARK],
    ]);
    const other = await post('elsewhere', 'reveal/bolt/customer', { ...lookup, namespace: 'acme' });
    expect(other.reply.error.code).toBe('INVALID_ARGUMENT');
    expect((await post('ops', 'reveal/_all/customer', lookup)).status).toBe(400);
  });

  it.each(['acme', 'ann', 'router', 'sites', 'ops', 'jobs'])(
    'is denied to the user %s',
    async (user) => {
      await expect(ask(await broker.connect(user), SUBJECT)).rejects.toThrow(
        /Permissions Violation/,
      );
    },
  );

  it("answers the user mailer, whose replies the namespace's service does not receive", async () => {
    const service = await broker.connect('acme');
    const received = [];
    service.subscribe('_INBOX.acme.>', {
      callback: (_, message) => received.push(message.string()),
    });
    await service.flush();
    const { item } = await ask(await broker.connect('mailer'), SUBJECT);
    expect(item.data.email).toBe(MARK);
    await ask(service, 'metad.v1.query.acme.GetCustomer');
    await eventually('the later reply has arrived', () => received.length > 0);
    expect(received).toEqual([expect.stringContaining('"email":"sealed:')]);
    expect(await discoveredReveal()).toMatchObject({
      subject: 'metad.v1.reveal.*.*',
      num_requests: 1,
    });
    expect(node.text).not.toContain('subscription failed');
  });

  it("answers metactl as admin, whose replies the namespace's service does not receive", async () => {
    const service = await broker.connect('acme');
    const received = [];
    service.subscribe('_INBOX.acme.>', {
      callback: (_, message) => received.push(message.string()),
    });
    await service.flush();
    expect(await revealAs('admin')).toEqual({
      code: 0,
      out: expect.stringContaining(MARK),
      err: '',
    });
    await service.flush();
    expect(received).toEqual([]);
  });

  it("keeps a secret out of a bucket's conditions, and out of the audit row of that request", async () => {
    const bucket = { name: 'b', namespace: 'acme', kind: 'customer', where: { email: MARK } };
    const { reply } = await post('ops', 'admin/_any/bucket/set', bucket);
    expect(reply.error.message).toContain('is a secret field');
    const rows = await eventually('the request is audited', async () => {
      const text = JSON.stringify((await post('ops', 'admin/_any/audit/list', {})).reply);
      return text.includes('bucket.set') && text;
    });
    expect(rows).toContain('"where":{"email":"(secret)"}');
    expect(rows).not.toContain(MARK);
  });

  it('lets an operator rotate the key with the permissions that the manual lists', async () => {
    const metactlWith = async (publish, subscribe, verb) => {
      await node.stop();
      await broker.stop();
      const edit = (text) =>
        text
          .replace('"$SRV.>" ]', (own) => `${publish}, ${own}`)
          .replace('subscribe: { allow: [ "_INBOX._all.>"', (own) => {
            return `allow_responses: true\n${[own, ...subscribe].join(', ')}`;
          });
      broker = await TenantBroker.start(folder, { edit });
      await restart();
      return runMetactl(broker.urlOf('ops'), ['secret', verb]);
    };
    const scan = '"metad.v1.watch._all"';
    const service = '"metad.v1.cmd.acme.*", "metad.v1.query.acme.*", "metad.v1.watch.acme"';
    const newKey = generateFieldKey();
    appendFileSync(join(folder, 'keys'), `\n${newKey.line}`);

    const rotated = await metactlWith(`${scan}, ${service}`, ['"_INBOX.acme.>"'], 'rotate');
    expect(rotated).toMatchObject({ code: 0, err: expect.not.stringContaining('warning') });
    const { item } = (await post('reader', 'queries/acme/GetCustomer', lookup)).reply;
    expect(item.data.email).toContain(newKey.id);
    const status = await metactlWith(scan, [], 'status');
    expect(status).toMatchObject({ code: 0, out: expect.stringContaining(newKey.id) });
  });

  it('does not answer metactl if its user is denied the private inboxes', async () => {
    await node.stop();
    await broker.stop();
    const edit = (text) =>
      text.replace('deny: [ "_INBOX.$node.>"', 'deny: [ "_INBOX.acme.reveal.>"');
    broker = await TenantBroker.start(folder, { edit });
    await restart();
    expect(await revealAs('admin')).toEqual({
      code: 3,
      out: '',
      err: expect.stringMatching(/subscribe to _INBOX\.acme\.reveal\.>, and other users/),
    });
  });

  it.each(['acme', 'admin'])(
    'is not needed by an import as %s, which prints no warning',
    async (user) => {
      const file = join(folder, `${user}.csv`);
      writeFileSync(file, `tenantId,resourceId,node\nacme,${user},n1\n`);
      const run = await runMetactl(broker.urlOf(user), [
        'import',
        file,
        '--command',
        'AssignResource',
        '-n',
        'acme',
      ]);
      expect(run).toMatchObject({ code: 0, err: expect.not.stringContaining('warning') });
    },
  );

  it("needs no new permission of the nodes' role on a node without a key file", async () => {
    await node.stop();
    await broker.stop();
    const edit = (text) => text.replace('"metad.v1.reveal.*.*",', '');
    broker = await TenantBroker.start(folder, { edit });
    await restart({ METAD_FIELD_KEYS_FILE: '' });
    expect(await discoveredReveal()).toBeUndefined();
    expect(await readiness()).not.toContain('may not subscribe');
    expect(node.text).not.toContain('subscription failed');
  });

  it('is reported by a node with a key file if the broker denies it, and the node serves', async () => {
    await restart();
    await node.says(/"subject":"metad\.v1\.reveal\.\*\.\*".*"msg":"subscription failed"/);
    expect(await readiness()).toMatch(/^200 [^]*may not subscribe to metad\.v1\.reveal\.\*\.\*/);
    const { item } = await ask(await broker.connect('acme'), 'metad.v1.query.acme.GetCustomer');
    expect(item.id).toBe('ann');
    expect((await post('mailer', 'reveal/acme/customer', lookup)).reply.item.data.email).toBe(MARK);
    await expect(ask(await broker.connect('mailer'), SUBJECT)).rejects.toThrow(/no responders/i);
  });
});
