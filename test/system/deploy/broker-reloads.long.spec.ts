// Changes of the broker's file are installed and reloaded while a node and its clients are connected.
// The node uses the first broker and the clients use the last one. NATS_SERVER selects the program.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { createUser } from '@nats-io/nkeys';
import { connect, nkeyAuthenticator } from '@nats-io/transport-node';
import { MetadClient } from '@metad/client';
import type { BrokerOptions } from '@metad/setup/broker-file.js';
import { connectTo, DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { BrokerMachine } from '../../fixtures/secured/broker-machine.js';
import { application, generateBrokerSetup } from '../../fixtures/secured/generated-broker.js';
import { GuideReader } from '../bucket/guide-readers.js';

const SITE = { kind: 'site', about: 'A site', key: ['name'], fields: { cell: { type: 'text' } } };
const patient = { timeout: patienceMs };
const loginsOf = (...users) => users.map((user) => ({ user, password: `${user}-password` }));

describeWith(missingNatsServer(), "reloads of the broker's file", () => {
  describe.each([
    ['one broker', 1],
    ['a cluster of brokers', 2],
  ])('with %s', (_, count) => {
    const { options: initial, keys, login } = generateBrokerSetup('APPS');
    const cleanups = [];
    let options: BrokerOptions = {
      ...initial,
      bucketReaders: [{ bucket: 'sites', logins: loginsOf('sites') }],
    };
    let folder: string;
    let machines: BrokerMachine[];
    let cluster: TestCluster;
    let app;
    let reader: GuideReader;
    let writes = 0;

    const clientsUrl = () => machines.at(-1).server.url;
    const passwordOf = (user) => ({ user, pass: `${user}-password` });

    /** The connection stays closed if the broker drops it. */
    async function open(credentials) {
      const connection = await connectTo(clientsUrl(), { ...credentials, reconnect: false });
      cleanups.push(() => connection.close());
      return connection;
    }

    async function openService(user, namespace) {
      const connection = await open({ ...passwordOf(user), inboxPrefix: `_INBOX.${namespace}` });
      const client = await MetadClient.over(connection, { namespace, timeoutMs: patienceMs });
      cleanups.push(() => client.close());
      const cache = client.cache('site');
      await cache.ready();
      return { connection, client, cache };
    }

    async function expectToWork({ client, cache }) {
      const cell = `cell-${(writes += 1)}`;
      await client.command('PutSite', { name: 'web', cell });
      await eventually('the cache has the write', () => cache.get('web')?.data.cell === cell);
      return cell;
    }

    /** Installs a change while `app` writes, and checks that neither it nor the reader is cut off. */
    async function change(changes: Partial<BrokerOptions>) {
      options = { ...options, ...changes };
      for (const machine of machines)
        await Promise.all([expectToWork(app), machine.update(options)]);
      const cell = await expectToWork(app);
      await eventually('the reader has the write', () => reader.cells['web'] === cell);
      expect(app.connection.isClosed()).toBe(false);
    }

    /** Adds applications of which one has a new account. Brokers with routes restart for it. */
    async function addApplications(...added) {
      const applications = [...options.applications, ...added];
      if (count === 1) return change({ applications });
      options = { ...options, applications };
      for (const machine of machines) expect(await machine.update(options)).toBe(true);
      await eventually('the route is back', async () => {
        const probe = await open({ ...passwordOf('app'), inboxPrefix: '_INBOX.prod' });
        // A request gets no reply while the brokers exchange their subscriptions, so it must time out.
        return probe.request('metad.v1.query.prod.GetSite', '{"name":"web"}', { timeout: 1_000 });
      });
      app = await openService('app', 'prod');
    }

    async function expectToBeRevoked(connection, credentials) {
      await eventually('the broker has closed the connection', () => connection.isClosed());
      await expect(connect({ servers: clientsUrl(), ...credentials })).rejects.toThrow(
        /Authorization/,
      );
    }

    async function expectDenials(connection, published, subscribed) {
      for (const subject of published)
        await expect(connection.request(subject, '', patient)).rejects.toThrow(/Violation/);
      for (const subject of subscribed) {
        const messages = connection.subscribe(subject)[Symbol.asyncIterator]();
        await expect(messages.next()).rejects.toThrow(/Violation/);
      }
    }

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'metad-reloads-'));
      machines = Array.from({ length: count }, (_, at) => new BrokerMachine(`${folder}/${at}`));
      const routes = await Promise.all(machines.map(() => testPort()));
      for (const [at, machine] of machines.entries()) {
        machine.write('etc/nats-server.conf', 'include nats/metad.conf');
        expect(machine.install(options)).toMatchObject({ status: 0 });
        await machine.start({
          jetstream: true,
          settings: `server_name: broker-${at}\ninclude nats/metad.conf`,
          ...(count > 1 && { cluster: { name: 'brokers', port: routes[at], routes } }),
        });
      }
      for (const user of ['node', 'admin'])
        writeFileSync(join(folder, `${user}.nk`), keys[user].getSeed(), { mode: 0o600 });
      cluster = await TestCluster.start({
        broker: { url: machines[0].server.url, ...DEFAULT_NAMES, close: async () => undefined },
        login: login('admin'),
        env: { NATS_NKEY: join(folder, 'node.nk'), METAD_INBOX_PREFIX: '_INBOX.{namespace}' },
      });
      await cluster.admin('_any', 'kind.apply', { written: SITE });
      for (const bucket of ['sites', 'other']) {
        const words = ['bucket', 'set', bucket, '--kind', 'site', '-n', 'prod'];
        await eventually('JetStream has a leader', async () => {
          const env = { NATS_NKEY: join(folder, 'admin.nk') };
          return (await runMetactl(machines[0].server.url, words, env)).code === 0;
        });
      }
      app = await openService('app', 'prod');
      reader = GuideReader.javaScript(clientsUrl().replace('//', '//sites:sites-password@'));
      cleanups.push(() => reader.kill());
      await eventually('the reader is current', () => reader.isCurrent);
    });

    afterAll(async () => {
      while (cleanups.length > 0) await cleanups.pop()();
      await cluster?.close();
      for (const machine of machines) await machine.server?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    it("lets a bucket's reader read its bucket and nothing else", async () => {
      const cell = await expectToWork(app);
      await eventually('the reader has the write', () => reader.cells['web'] === cell);
      expect(machines.at(-1).readLog()).not.toMatch(/Violation.*sites/);
      await expectDenials(
        await open({ ...passwordOf('sites'), inboxPrefix: '_INBOX_sites' }),
        [
          '$KV.sites.web',
          '$KV.metad_status.sites',
          ...['STREAM.PURGE', 'STREAM.DELETE'].map((verb) => `$JS.API.${verb}.KV_sites`),
          ...['STREAM.INFO', 'STREAM.MSG.GET', 'CONSUMER.CREATE'].map(
            (verb) => `$JS.API.${verb}.KV_other`,
          ),
          '$JS.API.DIRECT.GET.KV_other.$KV.other.web',
          ...['cmd.prod.PutSite', 'query.prod.GetSite', 'watch.prod', 'admin.n1.node.report'].map(
            (subject) => `metad.v1.${subject}`,
          ),
        ],
        ['$KV.other.>', '_INBOX_other.>', '_INBOX.prod.>', 'metad.v1.evt.prod.>', '>'],
      );
    });

    it('serves a new account, until it is removed', async () => {
      await addApplications(application('billing', 'billing', 'BILLING'));
      const probe = await open({ ...passwordOf('billing'), inboxPrefix: '_INBOX.billing' });
      // After only one reload, the broker answers that there are no responders.
      await probe.request('metad.v1.query.billing.GetSite', '{"name":"web"}', patient);
      const billing = await openService('billing', 'billing');
      await expectToWork(billing);
      await change({ applications: initial.applications });
      await expectToBeRevoked(billing.connection, passwordOf('billing'));
    });

    it('confines applications that share an account or a namespace', async () => {
      const added = [
        application('shop', 'shop', 'APPS'),
        application('twin', 'prod', 'APPS'),
        application('inner', 'shop', null),
        application('apart', 'apart', 'APART'),
      ];
      await addApplications(...added);
      for (const { namespace, logins } of [...initial.applications, ...added]) {
        const service = await openService(logins[0].user, namespace);
        await expectToWork(service);
        const others = ['prod', 'shop', 'apart'].filter((other) => other !== namespace);
        await expectDenials(
          service.connection,
          others.flatMap((other) => [
            ...[`cmd.${other}.PutSite`, `query.${other}.GetSite`, `watch.${other}`].map(
              (subject) => `metad.v1.${subject}`,
            ),
            `_INBOX.${other}.a`,
          ]),
          others.flatMap((other) => [`_INBOX.${other}.>`, `metad.v1.evt.${other}.>`]),
        );
      }
      await change({ applications: initial.applications });
    });

    it('accepts both logins of a rotation, and then only the new ones', async () => {
      const key = createUser();
      const rotate = (suffixes, jobs) => {
        const usersOf = (name) => loginsOf(...suffixes.map((suffix) => name + suffix));
        return change({
          keys: { ...initial.keys, jobs },
          applications: [
            ...initial.applications,
            { namespace: 'prod', account: 'APPS', logins: usersOf('web') },
          ],
          bucketReaders: [options.bucketReaders[0], { bucket: 'other', logins: usersOf('other') }],
        });
      };
      await rotate([''], initial.keys.jobs);
      const old = [passwordOf('web'), passwordOf('other'), login('jobs')];
      const connections = await Promise.all(old.map(open));
      await rotate(['', '-2'], [...initial.keys.jobs, key.getPublicKey()]);
      const web = await openService('web-2', 'prod');
      const other = await open({ ...passwordOf('other-2'), inboxPrefix: '_INBOX_other' });
      const bucket = await new Kvm(other).open('other');
      const jobs = await open({
        authenticator: nkeyAuthenticator(key.getSeed()),
        inboxPrefix: '_INBOX._all',
      });
      for (const connection of connections) await connection.flush();

      await rotate(['-2'], [key.getPublicKey()]);
      for (const [at, credentials] of old.entries())
        await expectToBeRevoked(connections[at], credentials);
      const cell = await expectToWork(web);
      await eventually(
        'the bucket has the write',
        async () => (await bucket.get('web')).json().data.cell === cell,
      );
      const report = await jobs.request('metad.v1.admin.n1.node.report', '{}', patient);
      expect(report.json()).not.toHaveProperty('error');
    });
  });
});
