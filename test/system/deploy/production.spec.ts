// @covers src/cli/init libs/state-machine/src/readers/models
import { appendFileSync, cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { missingGo } from '../../cluster/process/go-build.js';
import { checkPrometheusConfig, checkRules } from '../../deploy/promtool.js';
import { verifyUnits } from '../../deploy/systemd-analyze.js';
import { normalizeOutput, parseGuideCommands } from '../../fixtures/cli/console-session.js';
import { eventually } from '../../fixtures/eventually.js';
import {
  describeWith,
  missingNatsServer,
  missingPostgres,
  missingProgram,
} from '../../fixtures/needs.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { installTimeoutMs, repository } from '../../fixtures/packages.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { execute } from '../../fixtures/test-database.js';
import { GoProbe } from '../go/go-probe.js';
import { Machine } from './production/machine.js';
import { ADMIN_PASSWORD, providePrerequisites } from './production/prerequisites.js';

// Does what an operator does, with the installed packages and the unedited files of `metad init`. The
// commands come from the manual. Each test continues where the one before has ended.

const NODES = ['n1', 'n2', 'n3'];
const placementCount = 40_000;
const read = (path) => readFileSync(join(repository, path), 'utf8');
const page = read('docs/operations/production.md');
const backupGuide = read('docs/operations/backup-and-recovery.md');
const readme = read('README.md');

const sectionOf = (text, title) =>
  text.split(/^#+ /m).find((part) => part.startsWith(`${title}\n`));
const commandsOf = (text) => text.replace(/\\\n +/g, '').match(/(?<=^ {4,})\S.*/gm);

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

const NAMED_SERVICE = `import { MetadClient } from '@metad/client';
const metad = await MetadClient.connect({ servers: process.env.NATS_URL, namespace: 'prod' });
const cache = metad.cache('placement', { ...JSON.parse(process.argv[2]), retryDenied: true });
await cache.ready();
const timer = setInterval(() => console.log('globex:', cache.get('globex').data.cell), 200);
process.once('SIGTERM', () => (clearInterval(timer), metad.close()));`;

const DRAINABLE_KINDS = read('examples/kinds/placement.yaml')
  .replace('indexes:', '  state: { type: enum, values: [active, draining], default: active }\n$&')
  .replace('by: [cell]', `$&, whenSet: { cell-is-open: { rule: "target.state == 'active'" } }`);

/** The subjects that release 0.8 permits an application, and shares with its account. */
const APPLICATION_SUBJECTS = [
  '_INBOX.prod.>',
  '_INBOX.prod.reveal.>',
  'metad.v1.cmd.prod.*',
  'metad.v1.evt.prod.>',
  'metad.v1.query.prod.*',
  'metad.v1.watch.prod',
  'metad.v1.watch.prod.*',
];

let machine: Machine;
let postgres: OwnPostgres;
let localize: (command: string) => string;
let application;
let nodeRouter: ProcessUnderTest;
let goRouter: GoProbe;
let modelService: ProcessUnderTest;
let modelDatabase: string;

const type = (command, variables?) => machine.type(localize(command), variables);

async function follow(title, { text = page, node = 'n1' } = {}) {
  let output = '';
  for (const command of commandsOf(sectionOf(text, title)))
    output += await type(command.replace(/\bn1\b/, node), { PGPASSWORD: ADMIN_PASSWORD });
  return output;
}

async function nodesAreReady() {
  const services = NODES.map((node) => machine.services.get(`metad@${node}`));
  const failed = () =>
    services.filter(({ child }) => child.exitCode !== null).map(({ log }) => log);
  await eventually(
    'the nodes are ready',
    () => failed().length > 0 || services.every(({ log }) => log.includes('"msg":"ready"')),
  );
  expect(failed()).toEqual([]);
}

async function cachesShow(count, cell) {
  await nodeRouter.says(new RegExp(`cache: true ${count} ${cell}\n`), nodeRouter.text.length);
  await eventually(`the Go cache has ${count} placements, and acme in ${cell}`, async () => {
    const { live, records = {} } = await goRouter.read('prod/plain');
    return live && Object.keys(records).length === count && records.acme.data.cell === cell;
  });
}

function writeInHome(name, text) {
  writeFileSync(join(machine.home, name), text);
  return join(machine.home, name);
}

const readBrokerFile = () => readFileSync(join(machine.home, 'setup/broker.conf'), 'utf8');

/** Reloads the broker with a user `gateway`, whose entry is that of `app` after `edit`. */
function setGatewayUser(edit = (entry) => entry) {
  const withGateway = (app) => `${app}\n${edit(app.replace('"app"', '"gateway"'))}`;
  return reloadBroker(readBrokerFile().replace(/\{ user: "app".*?\} \}/s, withGateway));
}

async function reloadBroker(text = readBrokerFile()) {
  writeFileSync(localize('/etc/nats/metad.conf'), text);
  const broker = machine.services.get('nats-server');
  const { length } = broker.log;
  broker.child.kill('SIGHUP');
  await eventually('the broker has reloaded', () =>
    broker.log.includes('Reloaded server configuration', length),
  );
}

/** Replaces the service with read models by one that has this version of `billing`. */
async function deployModels(version) {
  await modelService?.stop();
  const env = { ...application, DATABASE_URL: modelDatabase };
  modelService = new ProcessUnderTest(join(machine.home, 'models.mjs'), [String(version)], env);
  await modelService.says(/the models are ready/);
}

const assign = (resource, node) =>
  type(`metactl cmd AssignResource --set tenantId=acme resourceId=${resource} node=${node}`);

const readTable = async (table) =>
  (await execute(modelDatabase, `SELECT * FROM ${table} ORDER BY id`)).map((row) =>
    Object.values(row).join(' '),
  );

/** Runs a command that must exit with `code`, and returns its output. */
const typeFailing = (code, command) => type(`${command} && exit 1 || test $? = ${code}`);

const modelsShow = (pattern) =>
  eventually(`the list of read models matches ${pattern}`, async () => {
    const list = await type('metactl read-model list');
    expect(list).toMatch(pattern);
    return list;
  });

/** Returns the audited operations on read models, oldest first. */
async function readAuditedModelRequests() {
  const events = JSON.parse(await type('metactl audit list --kind administration -o json'));
  return events.filter(({ action }) => action.startsWith('read-model.')).reverse();
}

const missing =
  missingNatsServer() ??
  missingGo() ??
  missingProgram('promtool') ??
  missingProgram('systemd-analyze') ??
  (await missingPostgres());

describeWith(missing, 'the way to production', () => {
  beforeAll(async () => {
    machine = new Machine();
    postgres = await OwnPostgres.start();
    localize = await providePrerequisites(machine, postgres);
  }, installTimeoutMs);

  afterAll(async () => {
    await Promise.all([
      nodeRouter?.kill(),
      goRouter?.kill(),
      modelService?.kill(),
      machine?.close(),
    ]);
    await postgres?.close();
  });

  it('takes at most 1,200 words and 12 commands', () => {
    expect(page.split(/\s+/).length).toBeLessThanOrEqual(1_200);
    expect(commandsOf(page).length).toBeLessThanOrEqual(12);
  });

  it(
    'leads to a healthy cluster with a verified backup',
    async () => {
      expect(await follow('Write the set-up')).not.toContain('warning:');
      await follow('Prepare the database');
      const [, include] = /add the line `(.+?)`/.exec(page);
      appendFileSync(localize('/etc/nats/nats-server.conf'), `${include}\n`);
      await follow('Prepare the broker');
      // The three nodes share one root directory, so the packages are installed once.
      const [installPackages] = commandsOf(sectionOf(page, 'Start the nodes'));
      await type(installPackages);
      const text = page.replace(`    ${installPackages}\n`, '');
      for (const node of NODES) await follow('Start the nodes', { text, node });
      await nodesAreReady();
      // A node is ready before it has created its tables, which an operator is too slow to notice.
      await eventually('all nodes have their tables', () =>
        type('set -a; . /etc/metad/jobs.conf; metactl projection verify tenant'),
      );
      expect(await follow('Schedule backups and verifications')).not.toMatch(/warning|denied/i);
      expect(machine.enabledTimers).toEqual(['metad-backup.timer', 'metad-verify.timer']);
      expect(await follow('Check the result')).toMatch(/^ok/);
      expect(await type('metactl check tables --max-age 8d --context metad-jobs')).toMatch(/^ok/);
      for (const { log } of machine.services.values())
        expect(log).not.toMatch(/configuration warning|Violation/);
    },
    installTimeoutMs,
  );

  it('has units and alerts that pass the checks of their own programs', () => {
    const setup = join(machine.home, 'setup');
    expect(() => {
      verifyUnits(`${setup}/nodes/n1/systemd`, localize('/opt/metad/node_modules/.bin'));
      checkPrometheusConfig(`${setup}/monitoring/prometheus.yml`);
      checkRules(`${setup}/monitoring/metad-alerts.yml`);
    }).not.toThrow();
  });

  it('serves the metrics and the API over HTTPS, to the generated tokens only', async () => {
    const statusOf = (path, token) =>
      type(
        `curl -s --noproxy '*' -o /dev/null -w '%{http_code}' --cacert setup/monitoring/metad-ca.pem -H "Authorization: Bearer $(cat ${token})" https://metad-2.example.org:${path}`,
      );
    expect(await statusOf('9080/metrics', 'setup/monitoring/metad-token')).toBe('200');
    expect(await statusOf('8080/metrics', 'setup/admin/dashboard-token')).toBe('200');
    expect(await statusOf('9080/metrics', '/dev/null')).toBe('401');
  });

  it("runs the README's example", async () => {
    await type('echo metad > ~/.config/nats/context.txt');
    cpSync(join(repository, 'examples/kinds'), join(machine.home, 'examples/kinds'), {
      recursive: true,
    });
    const comparable = (output) => normalizeOutput(output).replace(/^node n\d/m, 'node');
    for (const { command, output } of parseGuideCommands(readme)) {
      const printed = await type(output.startsWith('metactl: ') ? `! ${command}` : command);
      expect([command, comparable(printed)]).toEqual([command, comparable(output)]);
    }
    const ca = join(machine.home, 'ca.pem');
    const login = parseEnv(await type('cat setup/application.env'));
    application = { ...login, NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca };
    await type('npm install --prefix . ./metad-client-*.tgz');
    const [, reader] = /```js\n([^]*?)```/.exec(readme);
    expect(await type(`node ${writeInHome('reader.mjs', reader)}`, application)).toBe('eu-2\n');
  });

  it('gives the application and the jobs only their own rights', async () => {
    await expect(type('metactl node list', application)).rejects.toThrow('exited with 3');
    expect(await type('metactl check digest --context metad-jobs')).toMatch(/^ok/);
    const asJobs = type('metactl delete placement acme --context metad-jobs');
    await expect(asJobs).rejects.toThrow('exited with 3');
  });

  it('drains a cell, and names the service that has lost its permission', async () => {
    await type(`metactl kind apply -f ${writeInHome('drainable.yaml', DRAINABLE_KINDS)}
      metactl cmd PutCell --set cell=eu-3 slots=10
      metactl cmd PutPlacement --set tenant=globex cell=eu-3 size=1`);
    await setGatewayUser();
    const program = writeInHome('service.mjs', NAMED_SERVICE);
    const start = (user, options) => {
      const NATS_URL = application.NATS_URL.replace('//app:', `//${user}:`);
      return new ProcessUnderTest(program, [JSON.stringify(options)], { ...application, NATS_URL });
    };
    const billing = start('app', { reader: 'billing', maxStaleMs: 600_000 });
    const gateway = start('gateway', { reader: 'gateway', instance: 'pod-7' });
    const cellIn = async (service) =>
      (await service.says(/globex: (.+)\n/, service.text.length))[1];
    const wait = (timeout) =>
      type(
        `metactl reader wait placement --expect billing,gateway --timeout ${timeout}`,
        application,
      );
    try {
      expect(await Promise.all([billing, gateway].map(cellIn))).toEqual(['eu-3', 'eu-3']);
      await wait('2m');
      await setGatewayUser((entry) => entry.replaceAll('.prod', '.other'));

      await type('metactl cmd PatchCell --set cell=eu-3 state=draining');
      const place = type(
        'metactl cmd PutPlacement --set tenant=initech cell=eu-3 size:=1',
        application,
      );
      await expect(place).rejects.toThrow('cell-is-open');
      await type('metactl cmd PatchPlacement --set tenant=globex cell=eu-2', application);
      const failure = await eventually('billing has answered', async () => {
        const output = await wait('2s').catch(String);
        return output.includes('billing: 1 answered') && output;
      });
      expect(failure).toMatch(/exited with 7:.*gateway pod-7\/\w+ is (missing|behind)/s);
      expect(await Promise.all([billing, gateway].map(cellIn))).toEqual(['eu-2', 'eu-3']);
      expect(await type('metactl reader list')).toMatch(
        /gateway +pod-7\S+ +placement +(missing|behind)/,
      );

      await setGatewayUser();
      expect(await wait('2m')).toContain('gateway: 1 answered');
      expect(await cellIn(gateway)).toBe('eu-2');
      await type('metactl delete cell eu-3');
    } finally {
      await Promise.all([billing.stop(), gateway.stop()]);
      await type('metactl delete placement globex');
    }
    expect(await type('metactl reader list')).not.toMatch(/billing|gateway/);
  });

  it('warns of a damaged backup until the next job has repaired it', async () => {
    await type(
      'printf damage | dd conv=notrunc of="$(find /mnt/backups/metad -name "*.arc" -print -quit)"',
    );
    const asJob = 'set -a; . /etc/metad/jobs.conf;';
    await type(`${asJob} ! metactl backup verify`);
    expect(await type(`${asJob} metactl backup status`)).not.toContain('can restore');
    expect(await type('metactl check health')).toContain('failed its verification');
    await expect(type('metactl check health --strict')).rejects.toThrow('exited with 7');
    expect(await type('systemctl start metad-backup')).toContain('now passes');
    await eventually('no warning remains', () => type('metactl check health --strict'));
  });

  // The model fails during the next two tests, because health waits for a minute.
  it('runs two versions of a read model with the permissions of release 0.8', async () => {
    await reloadBroker();
    const account = readBrokerFile().split('"APPS": {')[1];
    const subjects = new Set(account.match(/(?<=")(metad\.|_INBOX|\$[A-Z])[^"]+/g));
    expect([...subjects].sort()).toEqual(APPLICATION_SUBJECTS);

    const server = `postgres://admin:${ADMIN_PASSWORD}@${new URL(postgres.url).host}`;
    await execute(`${server}/postgres`, 'CREATE DATABASE shop');
    modelDatabase = `${server}/shop`;
    // The example of read models installs these packages. Links save that time here.
    for (const name of ['@nestjs', 'pg', 'reflect-metadata', 'rxjs', 'typeorm'])
      symlinkSync(join(repository, 'node_modules', name), join(machine.home, 'node_modules', name));
    writeInHome('models.mjs', read('test/system/deploy/production/model-service.mjs'));
    await assign('db-1', 'n1');
    await deployModels(1);
    await modelsShow(/billing +1 +following/);
    await deployModels(2);
    await assign('db-7', 'much-too-long');
    await assign('db-8', 'n2');
    await modelsShow(/search +1 +failing/);
  });

  it("runs the guide's drill, which reports a missing field key", async () => {
    await type(`metactl kind apply -f ${writeInHome('login.yaml', LOGIN_KIND)}
      metactl cmd PutLogin --set name=a password=sealed-by-the-generated-key`);
    expect(await type('metactl get login a --reveal')).toContain('sealed-by-the-generated-key');
    await type('systemctl start metad-backup');
    await type('openssl rand -base64 32 > another-key');
    const commands = commandsOf(sectionOf(backupGuide, 'Practise a restore')).map(localize);
    commands.splice(-1, 0, `METAD_FIELD_KEYS_FILE=${machine.home}/another-key`);
    const env = { PATH: process.env['PATH'], TMPDIR: machine.home };
    const drill = new ProcessUnderTest(
      '-c',
      [commands.join('\n').replace('&& ', '&& exec ')],
      env,
      'bash',
    );
    try {
      await drill.says(/"msg":"ready"/);
      expect(drill.text).toMatch(/warning: .*key/i);
      const inDrill = { METAD_SUBJECT_PREFIX: 'drill.v1' };
      expect(await type('metactl get placement acme', inDrill)).toContain('eu-2');
      expect(await type('! metactl check health --strict', inDrill)).toMatch(/d1 lacks .*key/);
    } finally {
      await drill.stop();
    }
  });

  it('loads 40,000 placements into a Node and a Go cache in the other account', async () => {
    await Promise.all([
      type(`node ${writeInHome('writer.mjs', WRITER)}`, application),
      GoProbe.build(machine.home),
    ]);
    nodeRouter = new ProcessUnderTest(writeInHome('router.mjs', ROUTER), [], application);
    goRouter = new GoProbe(machine.home, application.NATS_URL, ['prod'], application);
    await cachesShow(placementCount + 1, 'eu-2');
  });

  it('shows the operator a read model that has been failing for a minute', async () => {
    const error = 'resource acme/db-7: value too long for type character varying(8)';
    const health = await eventually('health warns', async () => {
      const output = await typeFailing(7, 'metactl check health --strict');
      return output.includes('read model') && output;
    });
    expect(health).toContain(`version 1 of read model search in prod is failing: ${error}`);
    expect(health).not.toContain('billing');
    expect(await type('metactl check health --context metad-jobs')).toContain(error);
    const list = await modelsShow(/billing +2 +following +- +-/);
    expect(
      normalizeOutput(list)
        .replace(/(\d+ min )?<some time>/g, '<time>')
        .split('\n'),
    ).toEqual([
      'NAME VERSION STATE BEHIND ERROR',
      'billing 1 missing <time> -',
      'billing 2 following - -',
      `search 1 failing <time> ${error}`,
    ]);
    const metrics = await eventually('a leader exports the problem', () =>
      type(
        `for node in metad-1.example.org metad-2.example.org metad-3.example.org; do
        curl -s --noproxy '*' --cacert ca.pem -H "Authorization: Bearer $(cat setup/monitoring/metad-token)" https://$node:9080/metrics
      done | grep ^metad_read_model_problem`,
      ),
    );
    expect(metrics).toMatch(
      /^\w+\{namespace="prod",model="search",version="1",problem="failing".*\} 1\n$/,
    );

    await reloadBroker(readBrokerFile().replace('"metad.v1.admin.*.read-model.list",', ''));
    const counted = await typeFailing(7, 'metactl check health --strict --context metad-jobs');
    expect(counted).toContain('1 read model has been failing, waiting, behind or missing');
    expect(counted).not.toContain('search');
    await reloadBroker();
  });

  it('lets only the operator skip its entry, mend its table and drop an old version', async () => {
    await typeFailing(3, 'metactl read-model skip search -n prod --context metad-jobs');
    await expect(type('metactl read-model skip search', application)).rejects.toThrow(
      'exited with 3',
    );
    expect(await type('metactl read-model skip search')).toMatch(/skipped +resource acme\/db-7/);
    await modelsShow(/search +1 +following +- +-/);
    const rows = ['acme/db-1 n1', 'acme/db-8 n2'];
    expect(await readTable('search_v1.place')).toEqual(rows);
    expect(await type('metactl read-model rebuild search')).toMatch(
      /tables before +equal\nskipped entries +1\nfirst skipped +resource acme\/db-7/,
    );

    await execute(modelDatabase, `UPDATE search_v1.place SET node = 'n9' WHERE node = 'n1'`);
    expect(await typeFailing(7, 'metactl read-model verify search')).toMatch(
      /live tables +DIFFERS\ndiffering rows +1\n.*place +\{"id":"acme\/db-1"\} +changed +node/s,
    );
    expect(await type('metactl read-model list')).toContain('rows that differ from a replay: 1');
    expect(await type('metactl read-model rebuild search')).toMatch(/changed rows +1\n/);
    expect(await readTable('search_v1.place')).toEqual(rows);

    const drop = (version) => `metactl read-model drop billing --model-version ${version}`;
    expect(await typeFailing(4, `${drop(2)} --yes`)).toContain('still runs');
    expect(await typeFailing(1, drop(1))).toContain('Pass --yes to confirm');
    expect(await type(`${drop(1)} --yes`)).toContain('and its schema billing_v1');
    await expect(readTable('billing_v1.bill')).rejects.toThrow('does not exist');
    await eventually('no warning remains', () => type('metactl check health --strict'));

    const audited = await readAuditedModelRequests();
    expect(audited.map(({ action, outcome }) => `${action} ${outcome}`)).toEqual([
      'read-model.skip done',
      'read-model.rebuild done',
      'read-model.verify done',
      'read-model.rebuild done',
      'read-model.drop RULE_VIOLATED',
      'read-model.drop done',
    ]);
    expect(audited[0].details.body).toMatchObject({
      namespace: 'prod',
      name: 'search',
      version: 1,
      failure: { record: { kind: 'resource', id: 'acme/db-7' } },
    });
  });

  it("restores the timer's backup after the loss of all disks, and both caches follow", async () => {
    await type('systemctl start metad-backup metad-verify');
    await type('metactl cmd PutPlacement --set tenant=after-the-backup cell=large size=1');
    await assign('db-1', 'lost');
    await cachesShow(placementCount + 2, 'eu-2');
    await eventually('the bill has the move', async () =>
      (await readTable('billing_v2.bill')).includes('acme/db-1 2'),
    );
    await Promise.all(NODES.map((node) => machine.stop(`metad@${node}`, 'SIGKILL')));
    for (const node of NODES) rmSync(localize(`/var/lib/metad/${node}`), { recursive: true });

    await follow('Restore', { text: backupGuide });
    await nodesAreReady();
    await cachesShow(placementCount + 1, 'eu-2');
    await type('metactl cmd PatchPlacement --set tenant=acme cell=eu-1');
    await cachesShow(placementCount + 1, 'eu-1');
  });

  it('keeps a bill with a lost event until the operator activates its rebuild', async () => {
    await modelsShow(
      /billing +2 +waiting .* the restored cluster lacks events.*\nsearch +1 +following/,
    );
    await eventually('the search has rebuilt itself', async () =>
      (await readTable('search_v1.place')).includes('acme/db-1 n1'),
    );
    expect(await typeFailing(1, 'metactl read-model activate billing')).toContain('Pass --yes');
    expect(await readTable('billing_v2.bill')).toContain('acme/db-1 2');
    expect(await type('metactl read-model activate billing --yes')).toMatch(/changed rows +1\n/);
    expect(await readTable('billing_v2.bill')).toContain('acme/db-1 1');
    await eventually('the activation is audited', async () => {
      const { action, outcome } = (await readAuditedModelRequests()).at(-1);
      return action === 'read-model.activate' && outcome === 'done';
    });
    expect(modelService.text).not.toMatch(/administrators cannot see|permission/i);
  });

  it('then has its tables, its jobs and its health back', async () => {
    const cells = await eventually('the tables are rebuilt', () => type('metactl list cells'));
    expect(cells).toMatch(/large +1,?000,?000 +960,?000/);
    expect(await type('metactl get login a --reveal')).toContain('sealed-by-the-generated-key');
    await eventually('all nodes have joined', () =>
      type('metactl check health && metactl check lag'),
    );
    await type('systemctl start metad-backup metad-verify');
    await eventually('no warning remains', () => type('metactl check health --strict'));
  });
});
