// A broker and a node run with the unedited files of `metad init --all-namespaces`.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { nkeyAuthenticator } from '@nats-io/transport-node';
import { MetadClient } from '@metad/client';
import { createToken } from '../../../src/auth/tokens/create-token.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestSetup } from '../../fixtures/cli/setup-folder.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { openTestDatabase } from '../../fixtures/test-database.js';

const text = { type: 'text', optional: true };
const SITE = {
  kind: 'site',
  about: 'A site',
  key: ['name'],
  fields: { cell: text, password: { ...text, secret: true } },
};
const patient = { timeout: patienceMs };
/** `inner` is in the nodes' account, `outer` and `twin` share another, and `apart` has a third. */
const LOGINS = ['inner', 'outer', 'twin', 'apart'];
const NAMESPACES = ['fleet', 'near', 'far', 'other'];
const writerOf = (name, ...flags) => createToken(['--name', name, '--role', 'writer', ...flags], 0);
const everywhere = writerOf('everywhere', '--all-namespaces');
const customer = writerOf('customer', '--namespace', 'acme');

describeWith(missingNatsServer(), 'logins for all namespaces', () => {
  const cleanups = [];
  let folder, server, node, admin;

  const settingsOf = (name) =>
    folder.readSettings(
      name === 'inner' ? 'setup/application.env' : `setup/applications/${name}.env`,
    );

  async function open(name, namespace = 'fleet') {
    const { username: user, password: pass } = new URL(settingsOf(name).NATS_URL);
    const inboxPrefix = `_INBOX.${namespace}.${name}`;
    const connection = await connectTo(server.url, { user, pass, inboxPrefix });
    cleanups.push(() => connection.close());
    return connection;
  }

  /** Connects as a program does that has the application's file as its environment. */
  async function connectClient(name) {
    const { env } = process;
    process.env = { ...env, ...settingsOf(name) };
    const { NATS_URL: servers, METAD_NAMESPACE: namespace } = process.env;
    const client = await MetadClient.connect({ servers, namespace, timeoutMs: patienceMs }).finally(
      () => (process.env = env),
    );
    cleanups.push(() => client.close());
    return client;
  }

  /** Returns a function that returns the subjects of the messages that have arrived. */
  async function listen(name, subject) {
    const connection = await open(name);
    const subjects = [];
    connection.subscribe(subject, {
      callback: (error, message) => void subjects.push(error ?? message.subject),
    });
    await connection.flush();
    return () => connection.flush().then(() => subjects);
  }

  async function http({ token }, path, body?) {
    const response = await fetch(`${node.http}/api/v1/${path}`, {
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    return { status: response.status, text: await response.text() };
  }

  beforeAll(async () => {
    folder = new TestSetup();
    cleanups.push(() => folder.close());
    const clientPort = await testPort();
    folder.init({
      nodes: 'n1=127.0.0.1',
      broker: `nats://127.0.0.1:${clientPort}`,
      namespace: 'fleet',
      'client-account': null,
      'application-user': 'inner',
      'all-namespaces': true,
    });
    for (const line of [
      'near --namespace near',
      'far --namespace far --client-account APPS',
      'outer twin --namespace fleet --all-namespaces --client-account BACK',
      'apart --namespace far --all-namespaces --client-account APART',
    ])
      folder.run(`add-application ${line}`);
    folder.run('rotate application:twin');
    const tokens = [everywhere, customer].map(({ entry }) => entry.replace('tokens:\n', ''));
    folder.append('setup/nodes/n1/metad/tokens.yml', tokens.join(''));
    folder.run('update');

    const settings = 'include setup/broker.conf';
    server = await NatsServer.start({ name: 'nats', directory: folder.root, clientPort, settings });
    cleanups.push(() => server.stop());
    const database = await openTestDatabase();
    cleanups.push(() => database.close());
    const fileOf = (name) => join(folder.root, 'setup/nodes/n1/metad', name);
    const { NATS_URL, METAD_INBOX_PREFIX } = folder.readSettings('setup/nodes/n1/metad/n1.env');
    node = await TestNode.start(folder.root, {
      NATS_URL,
      METAD_INBOX_PREFIX,
      METAD_GATHERED_NAMESPACES: '*',
      DATABASE_URL: database.url,
      NATS_NKEY: fileOf('node.nk'),
      METAD_FIELD_KEYS_FILE: fileOf('field-keys'),
      METAD_HTTP_TOKENS_FILE: fileOf('tokens.yml'),
    });
    cleanups.push(() => node.stop());
    admin = await connectTo(server.url, {
      authenticator: nkeyAuthenticator(Buffer.from(folder.read('setup/admin/admin.nk').trim())),
      inboxPrefix: '_INBOX._all',
    });
    cleanups.push(() => admin.close());
    const body = JSON.stringify({ written: SITE });
    const reply = await admin.request('metad.v1.admin._any.kind.apply', body, patient);
    expect(reply.json()).toMatchObject({ outcome: 'created' });
  });

  afterAll(async () => {
    while (cleanups.length > 0) await cleanups.pop()();
  });

  it.each(LOGINS)('lets %s write, query and cache in every namespace, and lock', async (name) => {
    const client = await connectClient(name);
    const cache = client.in('_all').cache('site');
    const caches = NAMESPACES.map((namespace) => client.in(namespace).cache('site'));
    await Promise.all([cache, ...caches].map((one) => one.ready()));
    for (const namespace of NAMESPACES) {
      await client.in(namespace).command('PutSite', { name, cell: namespace });
      const { item } = await client.in(namespace).query('GetSite', { name });
      expect(item.data.cell).toBe(namespace);
    }
    const { items } = await client
      .in('_all')
      .query('ListSites', {}, { consistency: 'linearizable' });
    expect(items.filter(({ id }) => id === name)).toHaveLength(NAMESPACES.length);
    await eventually(
      'the caches have the records',
      () => cache.size === items.length && caches.every((one) => one.get(name)),
    );
    const lock = await client.lock('turn');
    await lock.release();
    expect(readFileSync(join(folder.root, 'nats.log'), 'utf8')).not.toMatch(/Violation/);
  });

  it('delivers each message of a watch once, and carries its acknowledgement', async () => {
    const watches = [
      ...LOGINS.flatMap((name) => ['far', '_all'].map((namespace) => [name, namespace])),
      ['far', 'far'],
    ];
    const received = [];
    for (const [name, namespace] of watches) {
      const connection = await open(name, namespace);
      const inbox = `_INBOX.${namespace}.${name}.watch`;
      const ids = [];
      received.push(ids);
      connection.subscribe(inbox, {
        callback: (_, message) => {
          const { event, record } = message.json();
          if (event === 'change') ids.push(record.id);
          message.respond();
        },
      });
      const body = JSON.stringify({ watchId: 'w', inbox, filter: { kind: 'site' } });
      const reply = await connection.request(`metad.v1.watch.${namespace}`, body, patient);
      expect(reply.json()).toMatchObject({ watchId: 'w' });
    }
    // A node sends a watch at most 256 messages without an acknowledgement.
    const names = Array.from({ length: 300 }, (_, at) => `s${at}`).sort();
    const client = await connectClient('far');
    await Promise.all(names.map((name) => client.command('PutSite', { name })));
    await eventually('every watch has all changes', () =>
      received.every((ids) => ids.length >= names.length),
    );
    expect(received.map((ids) => ids.toSorted())).toEqual(watches.map(() => names));
  });

  it('gives each login its own replies and watches, and no others', async () => {
    const names = [...LOGINS, 'near', 'far'];
    const inboxesOf = (name) => (LOGINS.includes(name) ? `_INBOX.*.${name}.>` : `_INBOX.${name}.>`);
    const listeners = await Promise.all(names.map((name) => listen(name, inboxesOf(name))));
    for (const name of names) {
      const client = await connectClient(name);
      for (const namespace of LOGINS.includes(name) ? ['near', 'far', '_all'] : [name]) {
        await client.in(namespace).cache('site').ready();
        await client.in(namespace).query('ListSites', {});
      }
      await client.close();
    }
    const env = { NATS_NKEY: join(folder.root, 'setup/admin/admin.nk') };
    for (const words of [
      'cmd PutSite --set name=locked --set password=hidden -n near',
      'node list',
    ])
      expect(await runMetactl(server.url, words.split(' '), env)).toMatchObject({ code: 0 });
    const revealed = await runMetactl(
      server.url,
      'get site locked --reveal -n near'.split(' '),
      env,
    );
    expect(revealed.out).toContain('hidden');
    for (const [at, name] of names.entries()) {
      const owners = (await listeners[at]()).map((subject) => subject.split('.')[2]);
      const named = owners.filter((owner) => [...LOGINS, 'reveal'].includes(owner));
      expect(owners).not.toEqual([]);
      expect(new Set(LOGINS.includes(name) ? owners : named)).toEqual(
        new Set(LOGINS.includes(name) ? [name] : []),
      );
    }
  });

  it.each(['inner', 'outer'])(
    'denies %s secrets, administration and other inboxes',
    async (name) => {
      const connection = await open(name);
      for (const subject of [
        'reveal.near.site',
        'admin._any.node.report',
        'p.0.query',
        'raft.n1',
        'by.ann.near.PutSite',
      ])
        await expect(connection.request(`metad.v1.${subject}`, '{}', patient)).rejects.toThrow(
          /Violation/,
        );
      const inboxes = [
        '>',
        '*.>',
        '*.*.>',
        'fleet.>',
        '_all.>',
        '$node.>',
        '*.reveal.>',
        '*.twin.>',
      ];
      for (const subject of [...inboxes.map((rest) => `_INBOX.${rest}`), 'metad.v1.audit.>']) {
        const messages = connection.subscribe(subject)[Symbol.asyncIterator]();
        await expect(messages.next()).rejects.toThrow(/Violation/);
      }
    },
  );

  it("lets metactl work with the application's file", async () => {
    const { NATS_URL, ...env } = settingsOf('outer');
    const words = 'cmd PutSite --set name=tool -n other'.split(' ');
    expect(await runMetactl(NATS_URL, words, env)).toMatchObject({ code: 0 });
  });

  describe('over HTTP', () => {
    const commandIds = { ours: randomUUID(), theirs: randomUUID() };

    beforeAll(async () => {
      for (const [namespace, name] of [
        ['acme', 'ours'],
        ['bolt', 'theirs'],
      ]) {
        const body = {
          data: { name, cell: name, password: 'hidden' },
          commandId: commandIds[name],
        };
        const reply = await http(everywhere, `commands/${namespace}/PutSite`, body);
        expect(reply).toEqual({ status: 200, text: expect.stringContaining(name) });
      }
    });

    it('lets a writer of all namespaces read them, but neither reveal nor administer', async () => {
      const params = { kind: 'site' };
      const { text } = await http(everywhere, 'queries/_all/Browse', {
        params,
        limit: 1000,
        consistency: 'linearizable',
      });
      expect(text).toMatch(/"ours".*"theirs"/);
      expect(text).not.toContain('hidden');
      const access = JSON.parse((await http(everywhere, 'access')).text);
      expect(access).toMatchObject({ mayOperate: false, writesIn: null });
      for (const path of ['reveal/acme/site', 'admin/_any/kind/apply', 'admin/_any/audit/list'])
        expect([path, (await http(everywhere, path, {})).status]).toEqual([path, 403]);
    });

    it.each([
      ['Browse', { kind: 'site' }],
      ['ListSites', {}],
      ['GetSite', { name: 'theirs' }],
      ['CountBy', { kind: 'site', field: 'namespace' }],
      ['GetHistory', { kind: 'site', id: 'theirs' }],
      ['GetCommandOutcome', { commandId: commandIds.theirs }],
    ])("shows a customer's token nothing of another through %s", async (query, params) => {
      const ask = (token, namespace, more = {}) =>
        http(token, `queries/${namespace}/${query}`, {
          params,
          consistency: 'linearizable',
          ...more,
        });
      const shown = /"(cell|value|id)":"theirs"|bolt/;
      expect(await ask(everywhere, 'bolt')).toEqual({
        status: 200,
        text: expect.stringMatching(shown),
      });
      expect((await ask(customer, 'acme')).text).not.toMatch(shown);
      for (const namespace of ['bolt', '_all', '*']) {
        expect((await ask(customer, namespace)).status).toBe(403);
        expect((await ask(customer, 'acme', { namespace })).status).toBe(400);
      }
    });

    it("answers a customer's token alike, whether another namespace has records or not", async () => {
      for (const [path, body] of [
        ['watch/$'],
        ['queries/$/ListSites', {}],
        ['commands/$/PutSite', {}],
      ]) {
        const [used, unused, all] = await Promise.all(
          ['bolt', 'void', '_all'].map((namespace) =>
            http(customer, path.replace('$', namespace), body),
          ),
        );
        expect([used.status, all.status]).toEqual([403, 403]);
        expect(used.text.replace('bolt', 'void')).toBe(unused.text);
      }
      expect((await http(customer, 'admin/_any/partition/list', {})).status).toBe(403);
    });
  });
});
