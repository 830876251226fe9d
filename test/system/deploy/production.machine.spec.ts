import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { missingGo } from '../../cluster/process/go-build.js';
import { normalizeOutput, parseGuideCommands } from '../../fixtures/cli/console-session.js';
import { eventually } from '../../fixtures/eventually.js';
import { missingMachines } from '../../fixtures/machines/network.js';
import { Service } from '../../fixtures/machines/service.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { installTimeoutMs, repository } from '../../fixtures/packages.js';
import { GoProbe } from '../go/go-probe.js';
import { Page } from './production/page.js';
import { DATABASE_ADMIN, runAsSuperuser } from './production/prerequisites.js';
import { FIRST_NODES, Site } from './production/site.js';

// Follows the production page on machines that boot systemd, and then uses the cluster as the README and
// the guide to backups do. Each test continues where the one before has ended.

const placementCount = 40_000;
const read = (path) => readFileSync(join(repository, path), 'utf8');
const page = Page.read('docs/operations/production.md');
const backupGuide = Page.read('docs/operations/backup-and-recovery.md');
const readme = read('README.md');

const LOGIN_KIND = `kind: login
about: A login
key: [name]
fields: { password: { type: text, secret: true } }`;

const WRITER = `import { MetadClient } from '@metad/client';
const metad = await MetadClient.connect({ servers: process.env.NATS_URL, namespace: 'prod', timeoutMs: 240_000 });
await metad.command('PutCell', { cell: 'large', slots: 1_000_000 });
for (let first = 0; first < ${placementCount}; first += 100) {
  const step = (_, at) => ({ command: 'PutPlacement', data: { tenant: 't' + (first + at), cell: 'large', size: 1 } });
  await metad.command('Transaction', { commands: Array.from({ length: 100 }, step) });
}
await metad.close();`;

const ROUTER = `import { MetadClient } from '@metad/client';
const metad = await MetadClient.connect({ servers: process.env.NATS_URL, namespace: 'prod' });
const cache = metad.cache('placement', { retryDenied: true });
await cache.ready();
setInterval(() => console.log('cache:', cache.standing().live, cache.size, cache.get('acme')?.data.cell), 200);`;

const AS_APPLICATION = 'set -a; . setup/application.env; NODE_EXTRA_CA_CERTS=ca.pem;';
const AS_JOB = 'set -a; . /etc/metad/jobs.conf; PATH=$PATH:/opt/metad/node_modules/.bin;';

let site: Site;
let nodeRouter: Service;
let goRouter: Service;
let modelService: Service;

const type = (command, variables?) => site.type(command, variables);
const typeOnN1 = (command) => site.typeOn('n1', command);

async function cachesShow(count, cell) {
  await nodeRouter.saysNext(new RegExp(`cache: true ${count} ${cell}\n`));
  const [, url] = await goRouter.says(/listening on (\S+)\n/);
  await eventually(`the Go cache has ${count} placements, and acme in ${cell}`, async () => {
    const { live, records = {} } = JSON.parse(await type(`curl --silent ${url}/prod/plain`));
    return live && Object.keys(records).length === count && records.acme.data.cell === cell;
  });
}

async function startGoRouter() {
  const folder = mkdtempSync(join(tmpdir(), 'metad-go-'));
  try {
    await GoProbe.build(folder);
    await site.operator.write('probe', readFileSync(join(folder, 'probe')));
  } finally {
    rmSync(folder, { recursive: true });
  }
  await type('chmod +x probe');
  return site.startService('go-router', "/root/probe '-nats=${NATS_URL}' -folder=/root prod");
}

const assign = (resource, node) =>
  type(`metactl cmd AssignResource --set tenantId=acme resourceId=${resource} node=${node}`);

const tableShows = (table, row) =>
  eventually(`${table} has the row ${row}`, async () => (await readTable(table)).includes(row));
const readTable = (table) => runAsSuperuser(site.database, `SELECT * FROM ${table}`, 'shop');

describeWith(missingMachines() ?? missingNatsServer() ?? missingGo(), 'the production page', () => {
  beforeAll(() => (site = new Site()).open(), installTimeoutMs);
  afterAll(() => site.close());

  it(
    'leads to a healthy cluster with a verified backup',
    async () => {
      await site.addInclude(page);
      const { setUp, check } = await site.goToProduction(page);
      expect(page.listUnusedSections()).toEqual([]);
      expect(setUp).not.toContain('warning:');
      expect(check).toMatch(/^ok/);
      expect(await site.machineOf('n1').readJournal("'metad-*'")).not.toMatch(
        /warning|denied|failed/i,
      );
      expect(await type('metactl check tables --max-age 8d --context metad-jobs')).toMatch(/^ok/);
      for (const node of FIRST_NODES)
        expect(await site.readLogOfProcess(node)).not.toContain('configuration warning');
      expect(await site.broker.readJournal('nats-server')).not.toContain('Violation');
      expect(await typeOnN1('systemd-analyze verify --man=no /etc/systemd/system/metad*')).toBe('');
    },
    installTimeoutMs,
  );

  it('serves the metrics and the API over HTTPS, to the generated tokens only', async () => {
    const statusOf = (path, token) =>
      type(
        `curl -s -o /dev/null -w '%{http_code}' --cacert setup/monitoring/metad-ca.pem -H "Authorization: Bearer $(cat ${token})" https://metad-2.example.org:${path}`,
      );
    expect(await statusOf('9080/metrics', 'setup/monitoring/metad-token')).toBe('200');
    expect(await statusOf('8080/metrics', 'setup/admin/dashboard-token')).toBe('200');
    expect(await statusOf('9080/metrics', '/dev/null')).toBe('401');
  });

  it("runs the README's example", async () => {
    const kinds = 'examples/kinds/placement.yaml';
    await site.operator.write(kinds, read(kinds));
    const comparable = (output) => normalizeOutput(output).replace(/^node n\d/m, 'node');
    for (const { command, output } of parseGuideCommands(readme)) {
      const printed = await type(output.startsWith('metactl: ') ? `! ${command}` : command);
      expect([command, comparable(printed)]).toEqual([command, comparable(output)]);
    }
    await type('npm install --prefix . ./metad-client-*.tgz');
    await site.operator.write('reader.mjs', /```js\n([^]*?)```/.exec(readme)[1]);
    expect(await type(`${AS_APPLICATION} node reader.mjs`)).toBe('eu-2\n');
  });

  it('fails for a damaged backup until the next job has repaired it', async () => {
    await typeOnN1(
      'printf damage | dd conv=notrunc of="$(find /mnt/backups/metad -name "*.arc" -print -quit)"',
    );
    await typeOnN1(`${AS_JOB} ! metactl backup verify`);
    expect(await typeOnN1(`${AS_JOB} ! metactl backup status`)).not.toContain('can restore');
    expect(await type('! metactl check health')).toContain('failed its verification');
    await typeOnN1('systemctl start metad-backup');
    expect(await site.machineOf('n1').readJournal('metad-backup')).toContain('now passes');
    await site.waitUntilHealthy();
  });

  it("runs the guide's drill, which reports a missing field key", async () => {
    await site.operator.write('login.yaml', LOGIN_KIND);
    await type(`metactl kind apply -f login.yaml
      metactl cmd PutLogin --set name=a password=sealed-by-the-generated-key`);
    expect(await type('metactl get login a --reveal')).toContain('sealed-by-the-generated-key');
    await typeOnN1('systemctl start metad-backup; openssl rand -base64 32 > another-key');
    const commands = backupGuide.commands('Practise a restore');
    commands.splice(-1, 0, 'METAD_FIELD_KEYS_FILE=/root/another-key');
    await site.machineOf('n1').write('drill.sh', commands.join('\n'));
    const drill = await Service.start(site.machineOf('n1'), 'drill', 'bash drill.sh');
    try {
      await drill.says(/"msg":"ready"/);
      expect(await drill.readOutput()).toMatch(/warning: .*key/i);
      const inDrill = { METAD_SUBJECT_PREFIX: 'drill.v1' };
      expect(await type('metactl get placement acme', inDrill)).toContain('eu-2');
      expect(await type('! metactl check health --strict', inDrill)).toMatch(/d1 lacks .*key/);
    } finally {
      await drill.stop();
    }
  });

  it('loads 40,000 placements into a Node and a Go cache in the other account', async () => {
    await site.operator.write('writer.mjs', WRITER);
    await type(`${AS_APPLICATION} node writer.mjs`);
    await site.operator.write('router.mjs', ROUTER);
    nodeRouter = await site.startService('node-router', 'node router.mjs');
    goRouter = await startGoRouter();
    await cachesShow(placementCount + 1, 'eu-2');
  });

  it('runs a service with read models', async () => {
    const { PGUSER, PGPASSWORD } = DATABASE_ADMIN;
    await runAsSuperuser(site.database, `CREATE DATABASE shop OWNER ${PGUSER}`);
    // The example of read models installs these packages. Links save that time here.
    await type('ln -s /opt/node_modules/{@nestjs,pg,reflect-metadata,rxjs,typeorm} node_modules');
    await site.operator.write(
      'models.mjs',
      read('test/system/deploy/production/model-service.mjs'),
    );
    await assign('db-1', 'n1');
    const url = `postgres://${PGUSER}:${PGPASSWORD}@db.example.org/shop?sslmode=verify-full`;
    modelService = await site.startService('models', `env DATABASE_URL='${url}' node models.mjs 1`);
    await modelService.says(/the models are ready/);
    await tableShows('billing_v1.bill', 'acme/db-1 1');
  });

  it("restores the timer's backup after the loss of all disks, and both caches follow", async () => {
    await typeOnN1('systemctl start metad-backup metad-verify');
    await type('metactl cmd PutPlacement --set tenant=after-the-backup cell=large size=1');
    await assign('db-1', 'lost');
    await cachesShow(placementCount + 2, 'eu-2');
    await tableShows('billing_v1.bill', 'acme/db-1 2');
    const loseDisk =
      'systemctl kill --signal KILL metad@n1; systemctl stop metad@n1; rm -r /var/lib/metad/n1';
    await Promise.all(FIRST_NODES.map((node) => site.typeOn(node, loseDisk)));

    for (const command of backupGuide.commands('Restore'))
      await site.typeOn(/(?<=metad@)n\d/.exec(command)?.[0] ?? 'n1', command);
    await site.waitUntilReady(FIRST_NODES);
    await cachesShow(placementCount + 1, 'eu-2');
    await type('metactl cmd PatchPlacement --set tenant=acme cell=eu-1');
    await cachesShow(placementCount + 1, 'eu-1');
  });

  it('keeps a bill with a lost event until the operator activates its rebuild', async () => {
    await eventually('the bill waits', async () => {
      expect(await type('metactl read-model list')).toMatch(
        /billing +1 +waiting .* the restored cluster lacks events.*\nsearch +1 +following/,
      );
      return true;
    });
    await tableShows('search_v1.place', 'acme/db-1 n1');
    const activate = 'metactl read-model activate billing';
    await expect(type(activate)).rejects.toThrow(/exited with 1:.*Pass --yes/s);
    expect(await readTable('billing_v1.bill')).toEqual(['acme/db-1 2']);
    expect(await type(`${activate} --yes`)).toMatch(/changed rows +1\n/);
    expect(await readTable('billing_v1.bill')).toEqual(['acme/db-1 1']);
    await eventually('the activation is audited', async () => {
      const events = JSON.parse(await type('metactl audit list --kind administration -o json'));
      const { action, outcome } = events.find((event) => event.action.startsWith('read-model.'));
      return action === 'read-model.activate' && outcome === 'done';
    });
    expect(await modelService.readOutput()).not.toMatch(/administrators cannot see|permission/i);
  });

  it('then has its tables, its jobs and its health back', async () => {
    const cells = await eventually('the tables are rebuilt', () => type('metactl list cells'));
    expect(cells).toMatch(/large +1,?000,?000 +960,?000/);
    expect(await type('metactl get login a --reveal')).toContain('sealed-by-the-generated-key');
    await eventually('all nodes have joined', () =>
      type('metactl check health && metactl check lag'),
    );
    await typeOnN1('systemctl start metad-backup metad-verify');
    await site.waitUntilHealthy();
  });
});
