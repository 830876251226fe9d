// @covers src/cli/init
import { appendFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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

let machine: Machine;
let postgres: OwnPostgres;
let localize: (command: string) => string;
let application;
let nodeRouter: ProcessUnderTest;
let goRouter: GoProbe;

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

/** Reloads the broker with a user `gateway`, whose entry is that of `app` after `edit`. */
async function setGatewayUser(edit = (entry) => entry) {
  const generated = readFileSync(join(machine.home, 'setup/broker.conf'), 'utf8');
  const withGateway = (app) => `${app}\n${edit(app.replace('"app"', '"gateway"'))}`;
  writeFileSync(
    localize('/etc/nats/metad.conf'),
    generated.replace(/\{ user: "app".*?\} \}/s, withGateway),
  );
  const broker = machine.services.get('nats-server');
  const { length } = broker.log;
  broker.child.kill('SIGHUP');
  await eventually('the broker has reloaded', () =>
    broker.log.includes('Reloaded server configuration', length),
  );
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
    await Promise.all([nodeRouter?.kill(), goRouter?.kill(), machine?.close()]);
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

  it("restores the timer's backup after the loss of all disks, and both caches follow", async () => {
    await type('systemctl start metad-backup metad-verify');
    await type('metactl cmd PutPlacement --set tenant=after-the-backup cell=large size=1');
    await cachesShow(placementCount + 2, 'eu-2');
    await Promise.all(NODES.map((node) => machine.stop(`metad@${node}`, 'SIGKILL')));
    for (const node of NODES) rmSync(localize(`/var/lib/metad/${node}`), { recursive: true });

    await follow('Restore', { text: backupGuide });
    await nodesAreReady();
    await cachesShow(placementCount + 1, 'eu-2');
    await type('metactl cmd PatchPlacement --set tenant=acme cell=eu-1');
    await cachesShow(placementCount + 1, 'eu-1');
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
