import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { parseDocument } from 'yaml';
import { eventually } from '../../fixtures/eventually.js';
import { missingMachines } from '../../fixtures/machines/network.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import {
  clientTarballOfRelease,
  installDependenciesOf,
  installTimeoutMs,
  repository,
  tarballsOfRelease,
} from '../../fixtures/packages.js';
import {
  bridgingReleaseOf,
  buildRelease,
  missingHistory,
  newestRelease,
  releaseNamed,
} from '../../fixtures/releases.js';
import { Authority } from './production/authority.js';
import { commandsOf, Page } from './production/page.js';
import { runAsSuperuser } from './production/prerequisites.js';
import { FIRST_NODES, machineNameOf, Site } from './production/site.js';
import { Traffic } from './production/traffic.js';

// Does every task of the maintenance page with its unedited commands, on machines that boot systemd, while a
// writer and a named reader run. Each test continues where the one before has ended.

jest.setTimeout(installTimeoutMs);

const read = (path) => readFileSync(join(repository, path), 'utf8');
const production = Page.read('docs/operations/production.md');
const page = Page.read('docs/operations/maintenance.md');
const bucketGuide = Page.read('docs/guides/kv-bucket.md');
const missing = missingMachines() ?? missingNatsServer();

const JOBS = ['metad-backup', 'metad-verify', 'metad-verify-full'];
const NODES_AFTER_CHANGES = ['n1', 'n3', 'n4'];
const LOGIN_KIND = `kind: login
about: A login
key: [name]
fields: { password: { type: text, secret: true } }`;

let site: Site;
let traffic: Traffic;

const type = (commands, variables?) => site.type(commands, variables);
const typeAs = (login, command) =>
  type(`set -a; . setup/${login}; NODE_EXTRA_CA_CERTS=ca.pem; ${command}`);
const onEach = (nodes, action) => Promise.all(nodes.map(action));
const readNodeProperty = (node, name) => site.machineOf(node).readProperty(`metad@${node}`, name);
const readPids = (nodes = FIRST_NODES) =>
  onEach(nodes, (node) => readNodeProperty(node, 'MainPID'));

/** Runs the `metad setup` of a section, and the commands that it prints. */
const changeSetUp = (title) => site.changeSetUp(page.commands(title)[0]);

const checkSetUp = () => type(page.commands('Change the set-up')[1]);

async function startTraffic(clientTarball?: string) {
  for (const program of ['login.mjs', 'bucket-reader.mjs'])
    await site.operator.write(program, read(`test/system/deploy/production/${program}`));
  traffic = new Traffic(site);
  await traffic.start(clientTarball);
}

async function restart(node) {
  const [onNode, onOwnMachine] = page.blocks('Restart a node');
  await site.typeOn(node, onNode);
  await type(onOwnMachine.map((command) => command.replace('n1', node)));
}

const tryLogins = async (...files) =>
  (await type(`node login.mjs ${files.join(' ')}`)).split('\n').slice(0, -1);

const fetchFrom = (node, path, tokenFile, flags = '') =>
  type(
    `curl --silent --show-error --cacert ca.pem ${flags} --header "Authorization: Bearer $(cat ${tokenFile})" https://${machineNameOf(node)}.example.org:${path}`,
  );

const nodesServeCertificate = () =>
  onEach(FIRST_NODES, (node) =>
    eventually(`${node} serves metad.crt`, () =>
      type(`openssl s_client -connect ${machineNameOf(node)}.example.org:8080 </dev/null 2>/dev/null |
        openssl x509 | cmp - metad.crt`),
    ),
  );

/** Makes a timer run its job at the next boot, as if the machine had been off for two days. */
const missTimer = (job) =>
  site.typeOn('n1', `touch --date '2 days ago' /var/lib/systemd/timers/stamp-${job}.timer`);

/** Waits until a job has succeeded since the boot, and returns its journal. */
const waitForJob = (job) =>
  eventually(`${job} has succeeded`, async () => {
    const journal = await site.machineOf('n1').readJournal(job);
    expect(journal).toContain(`Finished ${job}.service`);
    return journal;
  });

const readBucket = () => typeAs('buckets/sites.env', 'node bucket-reader.mjs');

async function bucketFollows(cell) {
  await type(`metactl cmd PutSite --set org=acme name=web cell=${cell}`);
  await eventually(`the bucket has ${cell}`, async () => (await readBucket()) === `${cell}\n`);
}

const revealPasswords = () =>
  type('metactl get login before --reveal; metactl get login after --reveal');
const BOTH_PASSWORDS = /sealed-by-the-first-key.*sealed-by-the-second-key/s;

describeWith(missing, 'a cluster of the production page', () => {
  beforeAll(async () => {
    site = new Site();
    await site.open();
    await site.addInclude(production);
    await site.goToProduction(production);
    await startTraffic();
  });
  afterEach(() => traffic.check());
  afterAll(() => site.close());

  it('confines its nodes and jobs', async () => {
    for (const unit of ['metad@n1', ...JOBS]) {
      const report = await site.typeOn('n1', `systemd-analyze security ${unit}`);
      const [, exposure] = /Overall exposure level for \S+ ([\d.]+)/.exec(report);
      expect([unit, Number(exposure) <= 2]).toEqual([unit, true]);
    }
  });

  it("gets a setting of the operator's own", async () => {
    const description = parseDocument(await type('cat setup/setup.yaml'));
    description.set('settings', { METAD_AUDIT_MAX: 54_321 });
    await site.operator.write('setup/setup.yaml', String(description));
    const printed = await type(page.commands('Change the set-up')[0]);
    await site.copyFolderTo('n1');
    await site.typeOn('n1', ['sh setup/nodes/n1/install.sh', 'systemctl reload metad@n1']);
    await expect(checkSetUp()).rejects.toThrow(/n1 is behind[^;]*so restart it; n2 is behind/);
    await site.followPrintedCommands(printed);
    await checkSetUp();
    await onEach(FIRST_NODES, async (node) => {
      const variables = await site.typeOn(
        node,
        `cat /proc/${await readNodeProperty(node, 'MainPID')}/environ`,
      );
      expect(variables.split('\0')).toContain('METAD_AUDIT_MAX=54321');
    });
  });

  it('restarts its nodes one at a time', async () => {
    const before = await readPids();
    for (const node of FIRST_NODES) {
      await restart(node);
      expect(await fetchFrom(node, '9080/readyz', '/dev/null', '--fail')).not.toBe('');
    }
    expect((await readPids()).filter((pid, at) => pid === before[at])).toEqual([]);
  });

  it('has a broker that has denied nothing to the nodes, the writer or the reader', async () => {
    expect(await site.broker.readJournal('nats-server')).not.toContain('Violation');
  });

  it('adds an application without a restart of the broker, and removes it', async () => {
    const [add, remove] = page.commands('Add an application');
    const brokerPid = await site.broker.readProperty('nats-server', 'MainPID');
    await site.changeSetUp(add);
    const asBilling = (command) => typeAs('applications/billing.env', command);
    await asBilling('metactl cmd AssignResource --set tenantId=acme resourceId=db-1 node=a');
    expect(await asBilling('metactl get resource acme/db-1')).toContain('billing');
    await expect(asBilling('metactl get cell large -n prod')).rejects.toThrow('exited with 3');
    await type('cp setup/applications/billing.env .');
    await site.changeSetUp(remove);
    expect(await tryLogins('billing.env')).toEqual(['rejected']);
    expect(await site.broker.readProperty('nats-server', 'MainPID')).toBe(brokerPid);
  });

  it('adds a reader of a bucket', async () => {
    await site.operator.write('site.yaml', /```yaml\n([^]*?)```/.exec(bucketGuide.text)[1]);
    await changeSetUp('Add a reader of a bucket');
    await type(bucketGuide.commands('Declare a bucket'));
    await type('ln -s /opt/node_modules/@nats-io/kv node_modules/@nats-io');
    await bucketFollows('eu-1');
  });

  it('warns of a certificate that is about to expire, and renews it without a restart', async () => {
    const pids = await readPids();
    const hosts = FIRST_NODES.map(machineNameOf);
    await site.authority.issue('metad', hosts, 3);
    await changeSetUp('Renew the certificate');
    await nodesServeCertificate();
    await eventually('health warns', async () => {
      await expect(type('metactl check health --strict --context metad-jobs')).rejects.toThrow(
        /exited with 7:.*certificate.*expire/s,
      );
      return true;
    });

    await site.authority.issue('metad', hosts);
    await changeSetUp('Renew the certificate');
    await nodesServeCertificate();
    await site.waitUntilHealthy();
    expect(await readPids()).toEqual(pids);
  });

  it('changes its authority', async () => {
    const trust = async (...authorities) => {
      await type(`cat ${authorities.map(({ certificate }) => certificate).join(' ')} >ca.pem`);
      await site.changeSetUp('metad setup update --ca ca.pem');
      await traffic.redeploy();
    };
    const next = await Authority.create(site.operator, 'next-authority');
    await trust(site.authority, next);
    site.authority = next;
    await site.certifyServers();
    await site.broker.run('systemctl reload nats-server');
    await site.database.run('systemctl reload postgresql');
    await next.issue('metad', FIRST_NODES.map(machineNameOf));
    await changeSetUp('Renew the certificate');
    await nodesServeCertificate();
    await trust(next);

    // Only new connections show which authority the nodes trust.
    await site.broker.run('systemctl restart nats-server');
    await nodesReconnectToDatabase();
    await site.waitUntilHealthy();
  });

  it("rotates the nodes' key, although another change interrupts the first step", async () => {
    const [first, second] = page.commands('Rotate a secret');
    const keys = ['old', 'setup'].map((folder) => `${folder}/nodes/n1/metad/node.nk`);
    await type('cp -a setup old');
    // Only the broker and n1 get the new key.
    await site.followPrintedCommands(await type(first), 3);
    const other = await type('metad setup add-application audit --namespace audit');
    for (const text of [other, await type('cat setup/next-steps.txt')])
      expect(commandsOf(text)).toContain('sh setup/nodes/n3/install.sh');

    const printed = await type(second);
    await expect(site.followPrintedCommands(printed)).rejects.toThrow(
      /degraded: n2 is behind[^;]*; n3 is behind[^;]*; to revoke anyway/,
    );
    expect(await tryLogins(...keys)).toEqual(['accepted', 'accepted']);

    for (const node of ['n2', 'n3']) {
      await site.copyFolderTo(node);
      await site.typeOn(node, 'sh setup/nodes/n1/install.sh');
    }
    await site.typeOn('n2', 'systemctl reload metad@n2');
    await expect(site.followPrintedCommands(printed)).rejects.toThrow(
      /degraded: n3 is behind[^;]*so reload it; to revoke anyway/,
    );
    await site.typeOn('n3', 'systemctl reload metad@n3');
    await site.followPrintedCommands(printed);
    expect(await tryLogins(...keys)).toEqual(['rejected', 'accepted']);
    await type('test ! -e setup/next-steps.txt');
  });

  it('rotates all other secrets together', async () => {
    const rows = [...page.section('Rotate a secret').matchAll(/^\| (`.+?) +\| (\d) /gm)];
    const secretsWith = (step) =>
      rows
        .filter(([, , steps]) => Number(steps) >= step)
        .flatMap(([, names]) => names.replaceAll('`', '').split(', '))
        .filter((name) => name !== 'node-key')
        .join(' ');
    const logins = ['admin/admin.nk', 'admin/jobs.nk', 'application.env', 'buckets/sites.env'];
    const tokens = ['admin/dashboard-token', 'monitoring/metad-token'];
    const tryToken = async (node, file) => {
      const status = await fetchFrom(
        node,
        '8080/metrics',
        file,
        "--output /dev/null --write-out '%{http_code}'",
      );
      return { 200: 'accepted', 401: 'rejected' }[status] ?? status;
    };
    const secretsOf = (folder, result) =>
      eventually(`the secrets in ${folder} are ${result}`, async () => {
        const results = await tryLogins(...logins.map((file) => `${folder}/${file}`));
        for (const file of tokens)
          results.push(
            ...(await onEach(FIRST_NODES, (node) => tryToken(node, `${folder}/${file}`))),
          );
        expect(results).toEqual(Array(10).fill(result));
        return true;
      });
    await site.operator.write('login.yaml', LOGIN_KIND);
    await type(`metactl kind apply -f login.yaml
      metactl cmd PutLogin --set name=before password=sealed-by-the-first-key`);

    await site.changeSetUp(`metad setup rotate ${secretsWith(1)}`);
    await secretsOf('setup', 'accepted');
    await secretsOf('old', 'accepted');
    await traffic.redeploy();
    for (const step of [2, 3])
      await site.changeSetUp(`metad setup rotate ${secretsWith(step)} --step ${step}`);
    await secretsOf('setup', 'accepted');
    await secretsOf('old', 'rejected');

    const connectWith = (folder) =>
      type(`psql "$(sed s,/etc/metad/,, ${folder}/nodes/n1/metad/database-url)" --command ''`);
    await connectWith('setup');
    await expect(connectWith('old')).rejects.toThrow('password authentication failed');
    await nodesReconnectToDatabase();
    await type('metactl cmd PutLogin --set name=after password=sealed-by-the-second-key');
    expect(await revealPasswords()).toMatch(BOTH_PASSWORDS);
    await type('! cmp {old,setup}/nodes/n1/metad/field-keys');
    await bucketFollows('eu-2');
    await site.typeOn('n1', 'systemctl start metad-backup');
    await site.waitUntilHealthy();
  });

  it('refuses a second copy of the folder that got a change of its own', async () => {
    await type('cp -a setup copy');
    await site.changeSetUp('metad setup rotate field-key');
    await site.changeSetUp('metad setup add-application reports --namespace reports');
    for (const change of ['rotate admin-token', 'add-bucket cells', 'rotate jobs-key'])
      await type(`metad setup ${change} --folder copy`);
    const n1 = site.machineOf('n1');
    await site.operator.copyTo(n1, 'copy/nodes/n1');
    await site.operator.copyTo(site.broker, 'copy/*broker*');

    const refusal = /have forked.*Go on with the copy.*--replace/s;
    await expect(n1.run('sh copy/nodes/n1/install.sh')).rejects.toThrow(refusal);
    await expect(site.broker.run('sh copy/install-broker.sh')).rejects.toThrow(refusal);
    await expect(type('metactl check setup copy')).rejects.toThrow('has forked');
    await n1.run('cmp {setup/nodes/n1,/etc}/metad/field-keys');
    await site.broker.run('cmp setup/broker.conf /etc/nats/metad.conf');

    await site.changeSetUp('metad setup add-bucket cells');
    await n1.run('sh setup/nodes/n1/install.sh');
    expect(await tryLogins('setup/{applications/reports,buckets/cells}.env')).toEqual([
      'accepted',
      'accepted',
    ]);
    expect(await revealPasswords()).toMatch(BOTH_PASSWORDS);
    await checkSetUp();
  });

  it('rejects the traffic of a node with the old node secret', async () => {
    await giveN3('old', 'node-secret');
    await eventually('n1 rejects frames', async () => {
      const metrics = await fetchFrom('n1', '9080/metrics', 'setup/monitoring/metad-token');
      return /reason="signature".*\} [1-9]/.test(metrics);
    });
    await expect(checkSetUp()).rejects.toThrow(/on n3, these files .*: node-secret/);
    await traffic.check();
    await giveN3('setup', 'node-secret');
    await type('metactl node wait n3');
  });

  it('restarts a node whose key the broker rejects, until the key is right', async () => {
    const machine = site.machineOf('n3');
    await machine.run('systemctl stop metad@n3');
    await expect(checkSetUp()).rejects.toThrow('n3 is down');
    await giveN3('old', 'node.nk');
    const [, cursor] = /cursor: (.+)/.exec(await machine.run('journalctl --lines 1 --show-cursor'));
    const readJournal = (flags = '') =>
      machine.readJournal('metad@n3', `--after-cursor '${cursor}' ${flags}`);
    const timesOf = async (word) =>
      (await readJournal(`--output short-unix --grep '^${word} metad@'`))
        .match(/^[\d.]+/gm)
        .map(Number);
    await machine.run('systemctl start metad@n3');
    const started = await eventually('n3 has started six times', async () => {
      const times = await timesOf('Started');
      return times.length >= 6 && times;
    });
    // A slow machine can only lengthen a pause.
    const starting = await timesOf('Starting');
    for (const [start, seconds] of [0, 1, 2, 4, 8, 16].entries())
      expect(started[start] - starting[start]).toBeGreaterThan(seconds * 0.9);
    const journal = await readJournal();
    expect(journal).toMatch(/authoriz/i);
    expect(journal.length).toBeLessThan(20_000);
    await giveN3('setup', 'node.nk');
    await type('metactl node wait n3');
  });

  it('adds a node', async () => {
    await site.bootMachineOf('n4');
    await installPackages('n4');
    await site.authority.issue('metad', [...FIRST_NODES, 'n4'].map(machineNameOf));
    await changeSetUp('Add a node');
    expect(await type('metactl member list')).toMatch(/^n4 +member +- +[1-9]/m);
    expect(await fetchFrom('n4', '9080/readyz', '/dev/null', '--fail')).not.toBe('');
    expect(await readNodeProperty('n4', 'UnitFileState')).toBe('enabled');
  });

  it('removes a node, which stays down', async () => {
    await changeSetUp('Remove a node');
    expect(await type('metactl member list')).not.toMatch(/^n2 +member/m);
    const machine = site.machineOf('n2');
    await machine.reboot();
    expect(await readNodeProperty('n2', 'ActiveState')).toBe('inactive');
    // systemd does not restart the node even if somebody starts it.
    await machine.run('systemctl start metad@n2');
    await eventually('n2 has exited', async () =>
      /^(inactive|failed)$/.test(await readNodeProperty('n2', 'ActiveState')),
    );
    expect(await machine.readJournal('metad@n2')).toContain('removed');
    expect(await readNodeProperty('n2', 'NRestarts')).toBe('0');
    await machine.destroy();
    await site.waitUntilHealthy();
  });

  it('replaces a machine after the rotations', async () => {
    await site.bootMachineOf('n3');
    await replaceNode('n3');
    await type('metactl check digest');
    expect(await readTimerStates('n3')).toEqual(JOBS.map(() => 'inactive'));
  });

  it('replaces the machine with the backups, which go on under another user id', async () => {
    const readOwners = () => site.typeOn('n1', "find /mnt/backups/metad -printf '%U\\n' | sort -u");
    const before = await readOwners();
    await site.bootMachineOf('n1');
    await site.typeOn('n1', 'useradd --system somebody-else');
    await replaceNode('n1');
    expect(await readOwners()).toBe(await site.typeOn('n1', 'id -u metad'));
    expect(await readOwners()).not.toBe(before);
    expect(await readTimerStates('n1')).toEqual(JOBS.map(() => 'active'));
    await site.typeOn('n1', 'systemctl start metad-backup');
    await site.waitUntilHealthy();
    await checkSetUp();
  });

  it('reboots a machine, which then runs a missed verification with short output', async () => {
    await missTimer('metad-verify');
    await site.machineOf('n1').reboot();
    const journal = await waitForJob('metad-verify');
    expect(journal).not.toContain('Failed');
    expect(journal.split('\n').length).toBeLessThan(50);
    await site.waitUntilHealthy();
  });

  it('is restored on new machines', async () => {
    // A restore cannot have the writes that follow the backup.
    await traffic.stopWriter();
    await site.typeOn('n1', 'systemctl start metad-backup');
    expect(await traffic.takeFailures('reader')).toEqual([]);
    // The user `metad` now gets yet another id than the one that owns the backup.
    await onEach(NODES_AFTER_CHANGES, async (node) => {
      await site.bootMachineOf(node);
      await site.typeOn(node, 'useradd --system somebody; useradd --system somebody-else');
    });

    const printed = await type(page.commands('Restore on new machines'));
    const [untilBuckets, afterBuckets] = printed.split(/^For each KV bucket.*/m);
    await site.followPrintedCommands(untilBuckets);
    await type(/metactl bucket set .*--take-over/.exec(await type('metactl bucket list'))[0]);
    await site.followPrintedCommands(afterBuckets);
    const members = await type('metactl member list');
    expect(members.match(/^\w+(?= +member)/gm)).toEqual(NODES_AFTER_CHANGES);
    await checkSetUp();

    // Lookups may have failed while no node ran.
    await traffic.takeFailures('reader');
    await traffic.startWriter();
    expect(await revealPasswords()).toMatch(BOTH_PASSWORDS);
    await bucketFollows('eu-3');
  });

  it('comes back after a reboot of the new machines, and runs a missed backup', async () => {
    await missTimer('metad-backup');
    await onEach(NODES_AFTER_CHANGES, (node) => site.machineOf(node).reboot());
    await site.waitUntilReady(NODES_AFTER_CHANGES);
    await waitForJob('metad-backup');
    expect(await readTimerStates('n1')).toEqual(JOBS.map(() => 'active'));
    expect(
      await site.typeOn(
        'n1',
        '/opt/metad/node_modules/.bin/metactl backup status /mnt/backups/metad-2',
      ),
    ).toContain('can restore');
    await site.waitUntilHealthy();
  });

  it("revokes the login of a bucket's readers", async () => {
    await type('cp setup/buckets/sites.env .');
    await site.changeSetUp(page.quotedCommand('Add a reader of a bucket', 'metad setup remove'));
    expect(await tryLogins('sites.env')).toEqual(['rejected']);
    expect(page.listUnusedSections()).toEqual([]);
  });
});

const packBridgingClient = async (release) =>
  clientTarballOfRelease(await buildRelease(bridgingReleaseOf(release).commit));

async function startReleasedTraffic(release) {
  const tarball = await packBridgingClient(release);
  await site.operator.write('released-client.tgz', readFileSync(tarball));
  await startTraffic('released-client.tgz');
}

async function openSiteWith(release) {
  const build = await buildRelease(release.commit);
  await installDependenciesOf(await packBridgingClient(release));
  site = new Site();
  await site.open(await tarballsOfRelease(build));
  return Page.read('docs/operations/production.md', build.root);
}

async function expectUpgraded() {
  const { version } = JSON.parse(read('package.json'));
  for (const node of FIRST_NODES) expect(await site.readLogOfProcess(node)).toContain(version);
  await site.typeOn('n1', `systemctl start ${JOBS.join(' ')}`);
  await site.waitUntilHealthy();
}

describeWith(
  missing ?? missingHistory(newestRelease.commit),
  `a cluster of release ${newestRelease.name}`,
  () => {
    beforeAll(async () => {
      const oldPage = await openSiteWith(newestRelease);
      await site.addInclude(oldPage);
      await site.goToProduction(oldPage);
      await startReleasedTraffic(newestRelease);
    });
    afterEach(() => traffic.check());
    afterAll(() => site.close());

    it('is upgraded one node at a time', async () => {
      const before = await readPids();
      await type(production.commands('Write the set-up')[0]);
      const printed = await type(page.quotedCommand('Upgrade', 'metad setup update'));
      await onEach(FIRST_NODES, installPackages);
      await site.followPrintedCommands(printed);
      const after = await readPids();
      for (const [at, node] of FIRST_NODES.entries())
        if (after[at] === before[at]) await restart(node);
      await expectUpgraded();
    });
  },
);

const oldRelease = releaseNamed('0.8');

describeWith(missing ?? missingHistory(oldRelease.commit), 'a cluster of release 0.8', () => {
  beforeAll(async () => {
    const oldPage = await openSiteWith(oldRelease);
    // That page expects the broker's configuration in /etc/nats, which Debian does not have.
    const [, include] = /add the line `(.+?)`/.exec(oldPage.text);
    await site.broker.run(`mkdir /etc/nats /etc/systemd/system/nats-server.service.d
      mv /etc/nats-server.conf /etc/nats
      echo '${include}' >>/etc/nats/nats-server.conf
      printf '[Service]\nExecStart=\nExecStart=/usr/sbin/nats-server -c /etc/nats/nats-server.conf\n' >/etc/systemd/system/nats-server.service.d/path.conf
      systemctl daemon-reload`);
    await site.goToProduction(oldPage);
    await startReleasedTraffic(oldRelease);
  });
  afterEach(() => traffic.check());
  afterAll(() => site.close());

  it('is upgraded with all nodes stopped, and its folder is adopted with its secrets', async () => {
    const onEveryNode = (start) =>
      onEach(FIRST_NODES, (node) =>
        site.typeOn(node, page.quotedCommand('Upgrade', start).replace('n1', node)),
      );
    await type(['cp -a setup old', production.commands('Write the set-up')[0]]);
    await onEveryNode('systemctl stop');
    await onEach(FIRST_NODES, installPackages);
    await onEveryNode('systemctl start');
    await site.waitUntilReady(FIRST_NODES);
    const adopt = page.quotedCommand('Upgrade', 'metad setup adopt');
    await site.changeSetUp(`${adopt} --jobs-node n1 --database-admin admin`);

    for (const file of ['node.nk', 'node-secret', 'field-keys', 'database-url'])
      await type(`cmp {old,setup}/nodes/n1/metad/${file}`);
    await expectUpgraded();
  });

  it('can then rotate a secret', async () => {
    for (const command of page.commands('Rotate a secret')) await site.changeSetUp(command);
    expect(await tryLogins('{old,setup}/nodes/n1/metad/node.nk')).toEqual(['rejected', 'accepted']);
  });
});

/** Follows the manual on the new machine of a node. */
async function replaceNode(node) {
  const [onNewMachine, onOwnMachine] = page
    .blocks('Replace a machine or a disk')
    .map((commands) => commands.join('\n').replaceAll('n3', node));
  await site.copyPackagesTo(node);
  await site.copyFolderTo(node);
  await site.typeOn(node, onNewMachine);
  await type(onOwnMachine);
  await site.waitUntilHealthy();
}

const readTimerStates = (node) =>
  onEach(JOBS, (job) => site.machineOf(node).readProperty(`${job}.timer`, 'ActiveState'));

async function installPackages(node) {
  await site.copyPackagesTo(node);
  await site.typeOn(node, production.commands('Start the nodes')[0]);
}

/** Overwrites one of n3's files in /etc/metad with that of a copy of the set-up. */
async function giveN3(folder, file) {
  await site
    .machineOf('n3')
    .write(`/etc/metad/${file}`, await type(`cat ${folder}/nodes/n3/metad/${file}`));
}

/** Closes the nodes' connections to PostgreSQL, and waits until each has opened a new one. */
async function nodesReconnectToDatabase() {
  const query = (columns) =>
    runAsSuperuser(
      site.database,
      `SELECT ${columns} FROM pg_stat_activity WHERE usename = 'metad'`,
    );
  await query('pg_terminate_backend(pid, 200000)');
  await eventually(
    'all nodes have a connection',
    async () => (await query('DISTINCT client_addr')).length === 3,
  );
}
