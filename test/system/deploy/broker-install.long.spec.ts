// install-broker.sh with a real nats-server. NATS_SERVER selects the program.
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { readOwnBrokerEntries } from '@metad/setup/broker-own-entries.js';
import { findNatsServer } from '../../../tools/dev-cluster/index.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { TestSetup } from '../../fixtures/cli/setup-folder.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { BrokerMachine } from '../../fixtures/secured/broker-machine.js';
import {
  application,
  generateBrokerSetup,
  readBrokerFileOfRelease08,
} from '../../fixtures/secured/generated-broker.js';

const INCLUDE = 'include nats/metad.conf';
const OWN_USERS = 'authorization { users: [ { user: own, password: own } ] }';
const { options, login } = generateBrokerSetup('APPS');
const withBilling = (setup = options) => ({
  ...setup,
  applications: [...setup.applications, application('billing', 'billing', 'APPS')],
});

let machine: BrokerMachine;
const cleanups = [];
const configure = (text) => machine.write('etc/nats-server.conf', `${text}\n`);
const readInstalled = () => readFileSync(machine.installed, 'utf8');
const readCopies = () =>
  readdirSync(dirname(machine.installed))
    .filter((name) => name.startsWith('metad.conf.'))
    .map((name) => readFileSync(join(dirname(machine.installed), name), 'utf8'));
const done = (text = '') => ({ status: 0, stdout: expect.stringContaining(text), stderr: '' });
const refused = (text) => ({ status: 1, stdout: '', stderr: expect.stringContaining(text) });

async function open(credentials) {
  const connection = await connectTo(machine.server.url, { ...credentials, reconnect: false });
  cleanups.push(() => connection.close());
  return connection;
}

async function askNode(credentials) {
  const node = await open(login('node'));
  node.subscribe('metad.v1.cmd.*.*', { callback: (_, message) => message.respond('done') });
  await node.flush();
  const client = await open(credentials);
  return (await client.request('metad.v1.cmd.prod.Put', '', { timeout: patienceMs })).string();
}

describeWith(missingNatsServer(), 'install-broker.sh', () => {
  beforeEach(() => void (machine = new BrokerMachine(mkdtempSync(join(tmpdir(), 'metad-nats-')))));
  afterEach(async () => {
    while (cleanups.length > 0) await cleanups.pop()();
    await machine.server?.stop();
    rmSync(machine.root, { recursive: true, force: true });
  });

  describe('the first installation', () => {
    it("names the line that Debian's running broker needs, and then serves app", async () => {
      await machine.start({ jetstream: true });
      expect(machine.install(options)).toEqual(
        refused(`Add this line to ${machine.config}, outside of any block`),
      );
      expect(existsSync(dirname(machine.installed))).toBe(false);
      machine.addLine(/^ {4}(.*)$/m.exec(machine.install(options).stderr)[1]);
      await machine.update(options);
      expect(statSync(machine.installed).mode & 0o777).toBe(0o600);
      expect(await askNode(login('app'))).toBe('done');
    });

    it.each([
      ['etc/nats/nats-server.conf', 'include metad.conf'],
      ['opt/nats/a.conf', 'include ../../etc/nats/metad.conf'],
    ])('finds %s through the unit', (path, line) => {
      machine.write(path, `# ${line}\n`);
      machine.writeUnit('', `--config=${join(machine.root, path)}`);
      expect(machine.install(options)).toEqual(refused(`\n    ${line}\n`));
      machine.write(path, line);
      expect(machine.install(options)).toEqual(done());
    });

    it('takes the configuration as an argument, and follows its includes', () => {
      expect(machine.install(options)).toEqual(refused("Cannot find the broker's configuration"));
      machine.write('etc/a.conf', 'include "./nats/b.conf" // Users');
      machine.write('etc/nats/b.conf', "port = 4222; INCLUDE 'metad.conf'");
      expect(machine.install(options, 'etc/a.conf')).toEqual(done());
    });

    it('says which line names the wrong path', () => {
      configure('include metad.conf');
      expect(machine.install(options)).toEqual(
        refused(`the place of the line that includes ${machine.root}/etc/metad.conf`),
      );
    });

    it.each([
      ['authorization { users: [ { user: app, password: a } ] }', '--application-user'],
      ['accounts { APPS { users: [ { user: a, password: a } ] } }', 'these accounts: APPS'],
      ['ACCOUNTS { OWN { users: [ { user: a, password: a } ] } }', 'a block ACCOUNTS too'],
      ['authorization { token: abc }', 'single user or token'],
      ['operator: /etc/nats/operator.jwt', 'has an operator'],
      ['server_name: $NAME', 'environment variables'],
    ])('refuses %j', (settings, reason) => {
      configure(`${settings}\n${INCLUDE}`);
      expect(machine.install(options)).toEqual(refused(reason));
      expect(existsSync(machine.installed)).toBe(false);
    });

    it.each([
      ['', 'cannot reload. Now run: systemctl kill'],
      ['ExecReload=/missing/kill -s HUP $MAINPID', 'cannot reload. Now run: systemctl kill'],
      ['ExecReload=/bin/sh -c true', 'Now run: systemctl reload nats-server'],
    ])('names a reload that works with the unit %j', (line, advice) => {
      configure(INCLUDE);
      machine.writeUnit(line);
      expect(machine.install(options)).toEqual(done('Now run: systemctl restart nats-server'));
      expect(machine.install(withBilling())).toEqual(done(advice));
    });
  });

  describe('an update', () => {
    beforeEach(() => configure(INCLUDE));

    it('keeps the file that it replaces, and can be repeated', () => {
      machine.install(options);
      const former = readInstalled();
      expect(machine.install(withBilling())).toEqual(done('The former file is'));
      expect(machine.install(withBilling())).toEqual(done());
      expect(readInstalled()).toContain('billing');
      expect(readCopies()).toEqual([former]);
    });

    it('puts the former file back if the broker rejects the new one', () => {
      configure(`${OWN_USERS.replace('user: own', 'user: billing')}\n${INCLUDE}`);
      machine.install(options);
      const former = readInstalled();
      expect(machine.install(withBilling())).toEqual(refused('Duplicate user "billing"'));
      expect([readInstalled(), ...readCopies()]).toEqual([former]);
    });

    it.each([
      ['belongs to another set-up', 'fedcba9876543210', ''],
      ['was edited on this machine', options.setupId, 'max_payload: 2MB\n'],
    ])('needs --replace for a file that %s', (reason, setupId, edit) => {
      machine.install({ ...options, setupId });
      appendFileSync(machine.installed, edit);
      const former = readInstalled();
      expect(machine.install(withBilling())).toEqual(refused(reason));
      expect(readInstalled()).toBe(former);
      expect(machine.install(withBilling(), '--replace')).toEqual(done());
      expect(readCopies()).toEqual([former]);
    });

    /** Copies the broker's files as they are now, for a machine whose root is not `/`. */
    function copyFiles(folder: TestSetup, from: string, copy: string) {
      cpSync(join(folder.root, from, 'broker.conf'), join(machine.root, copy, 'broker.conf'));
      const script = folder.read(`${from}/install-broker.sh`);
      machine.write(
        `${copy}/install-broker.sh`,
        script.replace(/^root=.*/m, `root=${machine.root}`),
      );
    }

    function initFolder(kubernetes: boolean) {
      const folder = new TestSetup();
      cleanups.push(() => folder.close());
      folder.init(kubernetes ? { kubernetes, nodes: '3' } : {});
      return folder;
    }

    const TARGETS = [
      ['systemd', false],
      ['Kubernetes', true],
    ] as const;

    it.each(TARGETS)('needs --replace for a forked copy of a set-up for %s', (_, kubernetes) => {
      const folder = initFolder(kubernetes);
      const install = (name, ...flags) => {
        copyFiles(folder, name, name);
        return machine.runScript(name, ...flags);
      };
      folder.copy('copy');
      folder.run('add-application billing --namespace billing');
      expect(install('setup')).toEqual(done());
      for (const bucket of ['sites', 'cells']) {
        folder.run(`add-bucket ${bucket}`, 'copy');
        expect(install('copy')).toEqual(refused('each has its own change as revision 2'));
      }
      expect(readInstalled()).toContain('billing');
      expect(install('copy', '--replace')).toEqual(done());
      expect(install('setup')).toEqual(refused('have forked'));
      // Release 0.9 wrote no ancestors.
      machine.write('etc/nats/metad.conf', readInstalled().replace(/ ancestors \S+/, ''));
      expect(install('setup')).toEqual(refused('older than the installed one'));
      folder.run('add-bucket sites');
      expect(install('setup')).toEqual(done());
    });

    it('warns of a copy that has lost its modes', () => {
      machine.install(options);
      chmodSync(join(machine.root, 'setup/broker.conf'), 0o644);
      expect(machine.runScript('setup').stderr).toMatch(/all users may read.*chmod -R go=/);
    });

    it.each(TARGETS)('needs --replace for an old copy of a set-up for %s', (_, kubernetes) => {
      const folder = initFolder(kubernetes);
      const copyTo = (copy: string) => copyFiles(folder, 'setup', copy);
      copyTo('first');
      folder.run('rotate node-key');
      copyTo('second');
      // The count of changes must outlast the record.
      rmSync(join(folder.root, 'setup/written.json'));
      expect(folder.run('update').changed).toEqual([]);
      folder.run('add-bucket sites');
      copyTo('third');

      for (const copy of ['first', 'second', 'third', 'third'])
        expect(machine.runScript(copy)).toEqual(done());
      for (const copy of ['first', 'second'])
        expect(machine.runScript(copy)).toEqual(refused('older than the installed one'));
      expect(readInstalled()).toBe(folder.read('setup/broker.conf'));
      expect(machine.runScript('first', '--replace')).toEqual(done());
      expect(readInstalled()).toBe(readFileSync(join(machine.root, 'first/broker.conf'), 'utf8'));
    });

    describe('of the file of release 0.8', () => {
      const release = readBrokerFileOfRelease08();
      const spliced = release.text.replace('# app may', '{ user: ann, password: ann }\n# app may');

      it.each(['accounts', 'nested', 'global'])('replaces it with the form %s', (form) => {
        machine.write('etc/nats/metad.conf', release.text);
        if (form === 'nested') configure(`accounts {\n${INCLUDE}\n}`);
        expect(machine.install({ ...withBilling(release.options), form })).toEqual(done());
        expect(readCopies()).toEqual([release.text]);
      });

      it('replaces it if the set-up has adopted its edits', () => {
        machine.write('etc/nats/metad.conf', spliced);
        const ownEntries = readOwnBrokerEntries(spliced, null, release.options);
        expect(machine.install({ ...release.options, ownEntries })).toEqual(done());
      });

      it.each([
        ['belongs to another set-up', release.text, options],
        ['has settings that the new file lacks', spliced, release.options],
        [
          'lacks permissions',
          release.text.replace('"metad.v1.cmd.prod.*", "', '"'),
          release.options,
        ],
      ])('refuses one that %s', (reason, text, setup) => {
        machine.write('etc/nats/metad.conf', text);
        expect(machine.install(setup)).toEqual(refused(reason));
      });
    });
  });

  describe('a broker with streams in the global account', () => {
    const LIMITED_USERS = OWN_USERS.replace(
      ' }',
      ', permissions: { publish: { deny: "metad.>" } } }',
    );
    const own = { user: 'own', pass: 'own' };
    const openBucket = async (credentials) => new Kvm(await open(credentials)).create('own');

    it('keeps them with the form that the script names', async () => {
      await machine.start({ jetstream: true, settings: LIMITED_USERS });
      await (await openBucket(own)).put('key', 'stored');
      machine.addLine();
      expect(machine.install(options)).toEqual(refused('--broker-form global'));
      await machine.update({ ...options, form: 'global' });
      for (const change of [() => undefined, () => machine.restart()]) {
        await change();
        expect((await (await openBucket(own)).get('key')).string()).toBe('stored');
        expect(await askNode(login('app'))).toBe('done');
      }
      expect(machine.install(options)).toEqual(refused('--broker-form global'));
    });

    it('is recognized by its store if it has no users', async () => {
      await machine.start({ jetstream: true });
      await openBucket({});
      machine.addLine();
      expect(machine.install(options)).toEqual(refused('--broker-form global'));

      const release = readBrokerFileOfRelease08();
      machine.write('etc/nats/metad.conf', release.text);
      expect(machine.install(release.options)).toMatchObject({
        status: 0,
        stderr: expect.stringMatching(/^warning: .* turned off.* --broker-form global/),
      });
    });

    it.each([
      ['jetstream: enabled', '', 1],
      ['', '-js', 1],
      ['jetstream {}\naccounts { S { users: [ { user: s } ] } }\nsystem_account: S', '', 1],
      ['', '', 0],
      ['jetstream: false', '', 0],
      ['jetstream {}\naccounts { OWN { jetstream: enabled } }', '', 0],
    ])('with own users, %j and the flags %j gives status %d', (settings, flags, status) => {
      configure(`${OWN_USERS}\n${settings}\n${INCLUDE}`);
      machine.writeUnit('', `${flags} -c ${machine.config}`);
      const stderr = status === 0 ? '' : expect.stringContaining('--broker-form global');
      expect(machine.install(options)).toMatchObject({ status, stderr });
    });

    it('gets a warning for its timeout in the form global', () => {
      configure(`authorization { timeout: 5 }\n${INCLUDE}`);
      expect(machine.install({ ...options, form: 'global' })).toMatchObject({
        status: 0,
        stderr: expect.stringContaining('may ignore the timeout'),
      });
    });

    it('does not open the records to its unlimited users in the form global', () => {
      configure(`${OWN_USERS}\n${INCLUDE}`);
      expect(machine.install({ ...options, form: 'global' })).toEqual(refused('have no limits'));
    });

    it('does not lose its auth_callout to the form global', () => {
      configure(`authorization { auth_callout { issuer: A } }\n${INCLUDE}`);
      expect(machine.install({ ...options, form: 'global' })).toEqual(refused('auth_callout'));
    });
  });

  describe("a broker whose own account imports from metad's", () => {
    const ACCOUNT = `OWN {
      users: [ { user: own, password: own } ]
      imports: [ { service: { account: METAD, subject: "metad.v1.cmd.prod.*" } } ]
    }`;
    const exports = ['{ service: "metad.v1.cmd.prod.*", accounts: [ OWN ] }'];
    const ownEntries = { METAD: { exports, imports: [], users: [], settings: [] } };

    it.each([
      [`accounts { ${ACCOUNT} }`, {}],
      ['accounts { OWN {} }', ownEntries],
    ])('is told to use the form nested (%#)', (settings, entries) => {
      configure(`${settings}\n${INCLUDE}`);
      expect(machine.install({ ...options, ownEntries: entries })).toEqual(
        refused('--broker-form nested'),
      );
    });

    it('starts every time with that form', async () => {
      const nested = { ...options, ownEntries, form: 'nested' };
      configure(`accounts { ${ACCOUNT} }\n${INCLUDE}`);
      expect(machine.install(nested)).toEqual(refused('inside the block "accounts { }"'));
      const settings = `accounts {\n${ACCOUNT}\n${INCLUDE}\n}`;
      configure(settings);
      expect(machine.install(nested)).toEqual(done());
      await machine.start({ settings });
      for (let start = 0; start < 30; start += 1)
        expect(spawnSync(findNatsServer(), ['-t', '-c', machine.config]).status).toBe(0);
      expect(await askNode({ user: 'own', pass: 'own' })).toBe('done');
      expect(await askNode(login('app'))).toBe('done');
    });
  });
});
