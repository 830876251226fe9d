import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { createUser } from '@nats-io/nkeys';
import { connect } from '@nats-io/transport-node';
import { findNatsServer } from '../../../tools/dev-cluster/index.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { startGeneratedBroker } from '../../fixtures/secured/generated-broker.js';
import {
  enableUsers,
  OPTIONAL_USERS,
  SAMPLE_PATH,
  sampleVariables,
} from '../../fixtures/secured/sample-configuration.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';

// The broker's files on a real nats-server, without nodes. NATS_SERVER selects the program.

let folder: string;
const cleanups = [];
const patient = { timeout: patienceMs };
const readLog = () => readFileSync(join(folder, 'nats.log'), 'utf8');

beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-broker-files-'))));
afterEach(async () => {
  while (cleanups.length > 0) await cleanups.pop()();
  rmSync(folder, { recursive: true, force: true });
});

describeWith(missingNatsServer(), 'deploy/nats/metad.conf', () => {
  function check(path, users) {
    const env = { PATH: process.env.PATH, ...sampleVariables(createUser().getPublicKey(), users) };
    return spawnSync(findNatsServer(), ['-t', '-c', path], { env, encoding: 'utf8' });
  }

  function checkText(text, users) {
    writeFileSync(join(folder, 'edited.conf'), text);
    return check(join(folder, 'edited.conf'), users);
  }

  const VALID = { status: 0, stderr: expect.stringContaining('is valid') };

  it('is valid as it is', () => {
    expect(check(SAMPLE_PATH, [])).toMatchObject(VALID);
  });

  it.each(OPTIONAL_USERS)('is valid with the user %s', (user) => {
    expect(checkText(enableUsers([user]), [user])).toMatchObject(VALID);
  });

  it('is valid with JetStream, and with its users in an account', () => {
    const text = enableUsers()
      .replace('# jetstream', 'jetstream')
      .replace(/^authorization ({[^]*})/m, 'accounts { METAD: $1 }');
    expect(checkText(text, OPTIONAL_USERS)).toMatchObject(VALID);
  });

  it("lets a bucket's reader answer flow control in the broker's newest format", async () => {
    const [, minor] = execFileSync(findNatsServer(), ['-v'], { encoding: 'utf8' }).split('.');
    const hasV2 = Number(minor) >= 14;
    const edit = (text) => (hasV2 ? `${text}feature_flags { js_ack_fc_v2: true }` : text);
    const broker = await TenantBroker.start(folder, { jetstream: true, edit });
    cleanups.push(() => broker.stop());
    const witness = await broker.connect('witness');
    const answers = [];
    witness.subscribe('$JS.FC.>', { callback: (_, { subject }) => answers.push(subject) });
    const written = await new Kvm(witness).create('sites');
    const keys = 100;
    for (let key = 0; key < keys; key += 1) await written.put(`k${key}`, new Uint8Array(100_000));

    const watch = await (await new Kvm(await broker.connect('sites')).open('sites')).watch();
    cleanups.push(() => watch.stop());
    const received = new Set();
    void (async () => {
      for await (const { key } of watch) received.add(key);
    })();
    await eventually('the watch has all keys or is denied', () => {
      return (received.size === keys && answers.length > 0) || readLog().includes('Violation');
    });
    expect(readLog()).not.toContain('Violation');
    expect(answers[0].split('.').indexOf('KV_sites')).toBe(hasV2 ? 4 : 2);
  });
});

describeWith(missingNatsServer(), "the broker's file of metad init", () => {
  async function start(options = {}) {
    const { server, login } = await startGeneratedBroker(folder, options);
    cleanups.push(() => server.stop());
    const open = async (user) => {
      const connection = await connectTo(server.url, typeof user === 'string' ? login(user) : user);
      cleanups.push(() => connection.close());
      return connection;
    };
    const node = await open('node');
    node.subscribe('metad.v1.cmd.*.*', { callback: (_, message) => message.respond('done') });
    await node.flush();
    return { server, open, node };
  }

  const send = async (connection, subject = 'cmd.prod.PutCell') =>
    (await connection.request(`metad.v1.${subject}`, '', patient)).string();

  it.each([
    [null, false],
    [null, true],
    ['APPS', false],
    ['APPS', true],
    ['include', false],
    ['1k', false],
  ])('serves app (account %s, JetStream %s) after a reload', async (clientAccount, jetstream) => {
    const password = '$HOME "\\n\' # }\né\u0085';
    const { server, open } = await start({ clientAccount, jetstream, password });
    server.signal('SIGHUP');
    await eventually('the broker has reloaded', () => readLog().includes('Reloaded server'));
    expect(await send(await open('app'))).toBe('done');
    expect(readLog()).not.toContain('[ERR]');
    await expect(connect({ servers: server.url })).rejects.toThrow(/Authorization/);
  });

  it.each([
    'accounts { OWN { users: [ { user: own, password: own } ] } }',
    'accounts { SYS { users: [ { user: own, password: own } ] } }\nsystem_account: SYS',
    'authorization { users: [ { user: own, password: own } ] }',
  ])('keeps the users of %j', async (settings) => {
    const { open } = await start({ settings });
    expect(await send(await open('app'))).toBe('done');
    await expect(send(await open({ user: 'own', pass: 'own' }))).rejects.toThrow(/no responders/i);
  });

  it.each(['app', 'admin'])(
    "carries %s's acknowledgements of a watch to the node",
    async (user) => {
      const { open, node } = await start();
      const watcher = await open(user);
      watcher.subscribe('_INBOX.prod.a', { callback: (_, message) => message.respond('received') });
      await watcher.flush();
      expect((await node.request('_INBOX.prod.a', '', patient)).string()).toBe('received');
    },
  );

  it("carries the event feed to the clients' account", async () => {
    const { open, node } = await start();
    const app = await open('app');
    const events = app.subscribe('metad.v1.evt.prod.>')[Symbol.asyncIterator]();
    await app.flush();
    node.publish('metad.v1.evt.prod.cell.eu-1', 'changed');
    expect((await events.next()).value.string()).toBe('changed');
  });

  it.each([null, 'APPS'])('confines each user (account %s)', async (clientAccount) => {
    const { open, node } = await start({ clientAccount });
    const denied = {
      app: ['cmd.other.PutCell', 'reveal.prod.cell', 'admin.n1.node.report'],
      jobs: ['cmd.prod.PutCell', 'reveal.prod.cell', 'admin.n1.member.remove'],
      admin: ['p.n1.member.change', 'p.1.cmd.by.ann'],
    };
    for (const [user, subjects] of Object.entries(denied)) {
      const connection = await open(user);
      for (const subject of [...subjects, 'raft.metad.n1']) {
        await expect(send(connection, subject)).rejects.toThrow(/Permissions Violation/);
      }
    }
    for (const [user, inboxes, hidden] of [
      ['app', '_INBOX.prod.>', '_INBOX.prod.reveal.a'],
      ['admin', '_INBOX.>', '_INBOX.$node.a'],
    ]) {
      const connection = await open(user);
      const messages = connection.subscribe(inboxes)[Symbol.asyncIterator]();
      await connection.flush();
      node.publish(hidden);
      node.publish('_INBOX.prod.a');
      expect((await messages.next()).value.subject).toBe('_INBOX.prod.a');
    }
  });

  it.each(['METAD', '$SYS', 'a b', ''])('rejects the account %j', async (clientAccount) => {
    await expect(start({ clientAccount })).rejects.toThrow(/^the account name/);
  });
});
