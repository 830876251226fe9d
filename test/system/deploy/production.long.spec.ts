import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv, promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { checkPrometheusConfig, checkRules } from '../../deploy/promtool.js';
import { normalizeOutput } from '../../fixtures/cli/console-session.js';
import { eventually } from '../../fixtures/eventually.js';
import {
  describeWith,
  missingNatsServer,
  missingPostgres,
  missingProgram,
} from '../../fixtures/needs.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { installTimeoutMs, npmInstall, repository, tarballOf } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { currentBuild } from '../../fixtures/releases.js';
import { execute } from '../../fixtures/test-database.js';
import { commandsOf, Page } from './production/page.js';

// Tests the logins that `metad init` generates, with one node that starts directly from its settings. The
// suites that boot machines follow the manual. Each test continues where the one before has ended.

const read = (path) => readFileSync(join(repository, path), 'utf8');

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

/** With an address of its own, the node can use the default ports. */
const host = `127.${randomInt(1, 255)}.${randomInt(255)}.1`;
let home: string;
let broker: NatsServer;
let postgres: OwnPostgres;
let node: ProcessUnderTest;
let application;
let modelService: ProcessUnderTest;
let modelDatabase: string;

/** Runs commands in `home`, and returns their output. Throws if one of them fails. */
async function type(command, variables = {}) {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const env = { PATH: `${home}/bin:${PATH}`, HOME: home, NODE_COMPILE_CACHE, ...variables };
  try {
    const script = `exec 2>&1\n${command}`;
    return (await promisify(execFile)('bash', ['-ec', script], { cwd: home, env })).stdout;
  } catch (error) {
    throw new Error(`${command}\nexited with ${error.code}:\n${error.stdout}`, { cause: error });
  }
}

const readSettings = (path) => parseEnv(readFileSync(join(home, path), 'utf8'));

function writeInHome(name, text) {
  writeFileSync(join(home, name), text);
  return join(home, name);
}

const readBrokerFile = () => readFileSync(join(home, 'setup/broker.conf'), 'utf8');

/** Reloads the broker with a user `gateway`, whose entry is that of `app` after `edit`. */
function setGatewayUser(edit = (entry) => entry) {
  const withGateway = (app) => `${app}\n${edit(app.replace('"app"', '"gateway"'))}`;
  return reloadBroker(readBrokerFile().replace(/\{ user: "app".*?\} \}/s, withGateway));
}

/** Reloads the broker with a user `old-jobs`, which has the permissions of the jobs in release 0.8. */
function addOldJobsUser() {
  const subject = '"metad.v1.admin.*.read-model.list",';
  const text = readBrokerFile();
  const jobs = text.match(/\{ nkey: .*?\} \}/gs).find((entry) => entry.includes(subject));
  const login = 'user: "old-jobs", password: "old-jobs"';
  const oldJobs = jobs.replace(/nkey: "\w+"/, login).replace(subject, '');
  return reloadBroker(text.replace(jobs, `${jobs}\n${oldJobs}`));
}

async function reloadBroker(text) {
  const readLog = () => readFileSync(join(home, 'nats.log'), 'utf8');
  const { length } = readLog();
  writeInHome('metad.conf', text);
  broker.signal('SIGHUP');
  await eventually('the broker has reloaded', () =>
    readLog().includes('Reloaded server configuration', length),
  );
}

/** Replaces the service with read models by one that has this version of `billing`. */
async function deployModels(version) {
  await modelService?.stop();
  const env = { ...application, DATABASE_URL: modelDatabase };
  modelService = new ProcessUnderTest(join(home, 'models.mjs'), [String(version)], env);
  await modelService.says(/the models are ready/);
}

const assign = (resource, node) =>
  type(`metactl cmd AssignResource --set tenantId=acme resourceId=${resource} node=${node}`);

const readTable = async (table) =>
  (await execute(modelDatabase, `SELECT * FROM ${table} ORDER BY id`)).map((row) =>
    Object.values(row).join(' '),
  );

/** Runs a command that must exit with `code`, and returns its output. */
const typeFailing = (code, command, variables) =>
  type(`${command} && exit 1 || test $? = ${code}`, variables);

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

it('has a production page of at most 1,200 words and 12 commands', () => {
  const { text } = Page.read('docs/operations/production.md');
  expect(text.split(/\s+/).length).toBeLessThanOrEqual(1_200);
  expect(commandsOf(text).length).toBeLessThanOrEqual(12);
});

it('has a maintenance page of at most 1,200 words', () => {
  const { text } = Page.read('docs/operations/maintenance.md');
  expect(text.split(/\s+/).length).toBeLessThanOrEqual(1_200);
});

const missing = missingNatsServer() ?? missingProgram('promtool') ?? missingPostgres();

describeWith(missing, 'the set-up of metad init', () => {
  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'metad-set-up-'));
    mkdirSync(join(home, 'bin'));
    for (const name of ['metad', 'metactl'])
      symlinkSync(currentBuild[name], join(home, 'bin', name));
    npmInstall(home, '--prefix', home, await tarballOf('client'));
    postgres = await OwnPostgres.start();
    const clientPort = await testPort();
    await type(`openssl req -x509 -days 365 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
        -keyout metad.key -out metad.crt -subj /CN=metad -addext subjectAltName=IP:${host}
      metad init setup --root ${home} --namespace prod --client-account APPS --nodes n1=${host} \
        --broker nats://127.0.0.1:${clientPort} --backup ${home}/backup \
        --database 'postgres://nodes@${new URL(postgres.url).host}/nodes?sslmode=disable' \
        --ca metad.crt --https-cert metad.crt --https-key metad.key
      psql ${postgres.url} --file setup/database.sql
      cp setup/broker.conf metad.conf
      install -D -m 600 -t etc/metad setup/nodes/n1/metad/*
      install -D -m 600 -t .config/nats/context setup/admin/*.json
      echo metad >.config/nats/context.txt`);
    const settings = 'include metad.conf';
    broker = await NatsServer.start({ name: 'nats', directory: home, clientPort, settings });
    node = new ProcessUnderTest(currentBuild.metad, ['serve'], readSettings('etc/metad/n1.env'));
    await node.says(/"msg":"ready"/);
    await type('set -a; . etc/metad/jobs.conf; metactl backup create');
    application = readSettings('setup/application.env');
  }, installTimeoutMs);

  afterAll(async () => {
    await Promise.all([modelService?.kill(), node?.kill()]);
    await Promise.all([broker?.stop(), postgres?.close()]);
    rmSync(home, { recursive: true, force: true });
  });

  it('has a configuration and alerts that Prometheus accepts', () => {
    expect(() => {
      checkPrometheusConfig(`${home}/setup/monitoring/prometheus.yml`);
      checkRules(`${home}/setup/monitoring/metad-alerts.yml`);
    }).not.toThrow();
  });

  it('gives the application and the jobs only their own rights', async () => {
    await expect(type('metactl node list', application)).rejects.toThrow('exited with 3');
    expect(await type('metactl check digest --context metad-jobs')).toMatch(/^ok/);
    const asJobs = type('metactl delete placement acme --context metad-jobs');
    await expect(asJobs).rejects.toThrow('exited with 3');
  });

  it('drains a cell, and names the service that has lost its permission', async () => {
    await type(`metactl kind apply -f ${writeInHome('drainable.yaml', DRAINABLE_KINDS)}
      metactl cmd PutCell --set cell=eu-2 slots=10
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

  it('runs two versions of a read model with the permissions of release 0.8', async () => {
    // The broker is reloaded before the service starts, because a reload can deny an acknowledgement.
    await addOldJobsUser();
    const account = readBrokerFile().split('"APPS": {')[1];
    const subjects = new Set(account.match(/(?<=")(metad\.|_INBOX|\$[A-Z])[^"]+/g));
    expect([...subjects].sort()).toEqual(APPLICATION_SUBJECTS);

    await execute(postgres.url, 'CREATE DATABASE shop');
    modelDatabase = new URL('/shop', postgres.url).href;
    // The example of read models installs these packages. Links save that time here.
    for (const name of ['@nestjs', 'pg', 'reflect-metadata', 'rxjs', 'typeorm'])
      symlinkSync(join(repository, 'node_modules', name), join(home, 'node_modules', name));
    writeInHome('models.mjs', read('test/system/deploy/production/model-service.mjs'));
    await assign('db-1', 'n1');
    await deployModels(1);
    await modelsShow(/billing +1 +following/);
    await deployModels(2);
    await assign('db-7', 'much-too-long');
    await assign('db-8', 'n2');
    await modelsShow(/search +1 +failing/);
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
    const metrics = await eventually('the node exports the problem', () =>
      type(
        `curl -s --noproxy '*' --cacert metad.crt -H "Authorization: Bearer $(cat setup/monitoring/metad-token)" https://${host}:9080/metrics | grep ^metad_read_model_problem`,
      ),
    );
    expect(metrics).toMatch(
      /^\w+\{namespace="prod",model="search",version="1",problem="failing".*\} 1\n$/,
    );

    const NATS_URL = application.NATS_URL.replace(/\/\/.*@/, '//old-jobs:old-jobs@');
    const counted = await typeFailing(7, 'metactl check health --strict', { NATS_URL });
    expect(counted).toContain('1 read model has been failing, waiting, behind or missing');
    expect(counted).not.toContain('search');
  });

  it('lets only the operator skip its entry, mend its table and drop an old version', async () => {
    await typeFailing(3, 'metactl read-model skip search -n prod --context metad-jobs');
    await expect(type('metactl read-model skip search', application)).rejects.toThrow(
      'exited with 3',
    );
    expect(await type('metactl read-model skip search')).toMatch(/skipped +resource acme\/db-7/);
    await modelsShow(/search +1 +1 +following +- +-/);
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
    expect(modelService.text).not.toMatch(/administrators cannot see|permission/i);
    expect(audited[0].details.body).toMatchObject({
      namespace: 'prod',
      name: 'search',
      version: 1,
      failure: { record: { kind: 'resource', id: 'acme/db-7' } },
    });
  });
});
