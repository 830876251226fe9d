// `metactl cluster report` on three real nodes, with the administrator's login of `metad init`. Every
// secret and every record's key and value contains MARK. The tests build on each other.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse as parseYaml } from 'yaml';
import { createToken } from '../../../src/auth/tokens/create-token.js';
import { generateFieldKey } from '../../fixtures/cluster/field-keys.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { startGeneratedBroker } from '../../fixtures/secured/generated-broker.js';
import { openTestDatabase } from '../../fixtures/test-database.js';
import { historyModel, untilState, useModelRig } from '../client/read-model/model-rig.js';

const MARK = 'planted';
const ACCOUNT = {
  kind: 'account',
  about: 'An account.',
  key: ['name'],
  fields: {
    plan: { type: 'text', pattern: '^[a-z-]+$' },
    password: { type: 'text', secret: true },
  },
};
const { name: releaseName, commit } = newestRelease;
const missing = missingNatsServer() ?? missingPostgres();

let cluster: TestCluster;
let login = {};

const metactl = (line: string) => cluster.metactl(line.split(' '), login);

async function writeReport(code = 0) {
  const file = join(cluster.folder, 'report.json');
  rmSync(file, { force: true });
  const run = await metactl(`cluster report --file ${file}`);
  expect(run).toMatchObject({ code, out: '' });
  const text = readFileSync(file, 'utf8');
  return { text, err: run.err, report: JSON.parse(text) };
}

describeWith(missing, 'metactl cluster report', () => {
  const rig = useModelRig();
  const fieldKey = generateFieldKey();
  const { token, entry } = createToken(['--role', 'operator'], Date.now());
  let folder, broker, secrets: string[];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-report-'));
    broker = await startGeneratedBroker(folder);
    const { server, seedFile } = broker;
    const database = await openTestDatabase();
    writeFileSync(join(folder, 'keys'), fieldKey.line);
    writeFileSync(join(folder, 'tokens.yaml'), entry);
    const seeds = ['node', 'admin'].map((user) => readFileSync(seedFile(user), 'utf8'));
    const { password } = new URL(database.url);
    secrets = [MARK, fieldKey.line, token, ...seeds, ...(password.length > 8 ? [password] : [])];
    login = { NATS_NKEY: seedFile('admin') };
    cluster = await TestCluster.start({
      nodes: 3,
      broker: { url: server.url, prefix: 'metad.v1', cluster: 'metad', close: () => server.stop() },
      database,
      login: broker.login('admin'),
      env: {
        NATS_NKEY: seedFile('node'),
        DATABASE_URL: `${database.url}${database.url.includes('?') ? '&' : '?'}sslpassword=a'${MARK}`,
        METAD_BUCKET_NATS_URL: `buckets:a@${MARK}@${new URL(server.url).host}`,
        METAD_NODE_SECRET: `a ${MARK} secret of the nodes`,
        METAD_FIELD_KEYS_FILE: join(folder, 'keys'),
        METAD_HTTP_TOKENS_FILE: join(folder, 'tokens.yaml'),
        METAD_INBOX_PREFIX: '_INBOX.{namespace}',
        METAD_TRACING: 'off',
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://traces:a,${MARK}@127.0.0.1:4318`,
      },
    });
  });
  afterAll(async () => {
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  const assign = (name: string) =>
    cluster.client.command('AssignResource', {
      tenantId: MARK,
      resourceId: `${MARK}-${name}`,
      node: MARK,
    });

  function expectNothingPrivate(text: string): void {
    for (const secret of secrets) expect(text).not.toContain(secret);
  }

  it('describes a healthy cluster', async () => {
    const { report, text, err } = await writeReport();
    expect(err).toMatch(/^wrote .*report\.json\n$/);
    expectNothingPrivate(text);
    const version = (await metactl('--version')).out.trim();
    expect(report).toMatchObject({
      metactl: { version },
      missing: [],
      health: { faults: [] },
      members: cluster.nodes.map((node) => ({ node })),
      partitions: [0, 1, 2].map((partition) => ({ partition, voters: cluster.nodes })),
      nodes: cluster.nodes.map((node) => ({
        node,
        state: 'up',
        version,
        featureLevel: expect.any(Number),
        settings: {
          METAD_NODE: node,
          METAD_NODE_SECRET: '***',
          OTEL_EXPORTER_OTLP_ENDPOINT: 'http://traces:***@127.0.0.1:4318',
        },
      })),
      readModels: { items: [] },
    });
    // An omitted text in a healthy cluster would be a name or a state that the list lacks.
    expect(text).not.toContain('(omitted)');
    const printed = parseYaml((await metactl('cluster report -o yaml')).out);
    expect(Object.keys(printed)).toEqual(Object.keys(report));
  });

  it('holds no secret and no record, although the replies and their errors do', async () => {
    await cluster.admin('_any', 'kind.apply', { written: ACCOUNT });
    await cluster.client.command('PutAccount', { name: MARK, plan: MARK, password: MARK });
    await assign('first');
    for (const rejected of [{ plan: `${MARK}!` }, { plan: MARK, [MARK]: MARK }]) {
      const data = { name: MARK, password: MARK, ...rejected };
      await expect(cluster.client.command('PutAccount', data)).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
      });
    }

    // A read model finds a difference, and its handler then fails.
    const hooks = { before: undefined };
    const connection = {
      servers: cluster.broker.url,
      nats: broker.login('app'),
      inboxPrefix: '_INBOX.prod',
    };
    const model = await rig.start(historyModel({ hooks }), { connection });
    await untilState(model, 'following');
    await rig.sql(`UPDATE moves_v1.assignment SET count = 7`);
    expect(JSON.stringify(await model.verify())).toContain(MARK);
    hooks.before = ({ change }) => Promise.reject(new Error(`cannot handle ${change.id}`));
    await assign('second');
    await untilState(model, 'failing');

    // A verification of metad's tables finds a difference. Triggers then fail a rebuild and the live table.
    await cluster.settled();
    await cluster.jobsEnded();
    const [{ name: table }] = await cluster.rows(
      'n1',
      `SELECT tablename AS name FROM pg_tables WHERE schemaname = 'metad' AND tablename ~ '^resource.*v[0-9]+'`,
    );
    await cluster.rows('n1', `UPDATE ${table} SET node = 'other-${MARK}'`);
    expect((await metactl('projection verify resource')).code).toBe(7);
    await cluster.rows(
      'n1',
      `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$
         BEGIN RAISE 'refused %', NEW; END $$;
       CREATE TRIGGER refuse BEFORE INSERT ON ${table} FOR EACH ROW EXECUTE FUNCTION refuse();
       CREATE FUNCTION spread() RETURNS event_trigger LANGUAGE plpgsql AS $$
         DECLARE name text;
         BEGIN
           FOR name IN SELECT object_identity FROM pg_event_trigger_ddl_commands()
             WHERE object_type = 'table' AND object_identity ~ 'resource_v[0-9]+$'
           LOOP EXECUTE format('CREATE OR REPLACE TRIGGER refuse BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION metad.refuse()', name);
           END LOOP;
         END $$;
       CREATE EVENT TRIGGER spread ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION spread()`,
    );
    expect((await metactl('projection rebuild resource')).code).toBe(5);
    await assign('third');

    const sources = {
      'job list': `refused.*${MARK}`,
      'read-model list -n prod': `cannot handle ${MARK}`,
      'check health': `projection resource failed.*${MARK}`,
    };
    for (const [line, pattern] of Object.entries(sources))
      await eventually(`${line} shows a record`, async () =>
        new RegExp(pattern).test((await metactl(`${line} -o json`)).out),
      );
    const { commands } = await cluster.admin<any>('n1', 'node.report');
    expect(JSON.stringify(commands)).toContain(MARK);

    // On a busy machine, the model's instance may not answer in time.
    const { report } = await eventually('the report is complete', async () => {
      const written = await writeReport();
      expectNothingPrivate(written.text);
      return written.report.missing.length === 0 && written;
    });
    expect(report.health.faults).toContainEqual(
      expect.stringMatching(/^n\d: projection resource failed.*: \(omitted\)$/),
    );
    expect(report.jobs).toContainEqual(
      expect.objectContaining({ kind: 'rebuild', state: 'failed' }),
    );
    expect(report.jobs).toContainEqual(
      expect.objectContaining({
        kind: 'verify',
        equal: false,
        firstDifferences: expect.arrayContaining([
          expect.objectContaining({ difference: 'changed' }),
        ]),
      }),
    );
    expect(report.readModels.items).toMatchObject([
      {
        name: 'moves',
        state: 'failing',
        lastError: { message: '(omitted)', record: { kind: 'resource', id: '(omitted)' } },
        latestJob: { report: { firstDifferences: [{ key: '(omitted)', columns: ['count'] }] } },
      },
    ]);
  });

  describe('with nodes down', () => {
    const unreachable = (node) => ({ node, operation: 'node.report', cause: 'not reachable' });

    it('names the node that it could not ask', async () => {
      await cluster.stop('n3');
      const { report, text, err } = await writeReport();
      expectNothingPrivate(text);
      expect(err).toContain('the report lists them under "missing"');
      expect(report.missing).toContainEqual(unreachable('n3'));
      expect(report.nodes[2]).toEqual({ node: 'n3', state: 'not reachable' });
      expect(report.health.faults).toContain('n3 is not reachable');
    });

    it('describes the last node of a cluster without a quorum', async () => {
      await cluster.kill('n2');
      const { report, text } = await writeReport();
      expectNothingPrivate(text);
      expect(report.missing).toEqual(expect.arrayContaining(['n2', 'n3'].map(unreachable)));
      expect(report.health.faults).toContain('only 1 of 3 nodes answered, which is not a majority');
      expect(report.nodes[0].settings).toMatchObject({ METAD_NODE: 'n1' });
      expect(report.jobs).not.toEqual([]);
    });

    it('writes the file and fails if no node answers', async () => {
      await cluster.kill('n1');
      const { report } = await writeReport(2);
      expect(report.missing).toMatchObject([{ node: '_any', cause: 'not reachable' }]);
    });

    it('finds a node that cannot become ready', async () => {
      cluster.launch('n1');
      await eventually('n1 answers', async () => (await metactl('cluster report')).code === 0);
      const { report, text } = await writeReport();
      expectNothingPrivate(text);
      const states = report.nodes.map(({ state }) => state);
      expect(states).toEqual(['starting', 'not reachable', 'not reachable']);
    });
  });
});

describeWith(
  missing ?? missingHistory(commit),
  `metactl cluster report on release ${releaseName}`,
  () => {
    beforeAll(async () => {
      login = {};
      const { node: program } = await buildRelease(commit);
      cluster = await TestCluster.start({ program, database: true });
    }, buildTimeoutMs);
    afterAll(() => cluster.close());

    it('lacks nothing', async () => {
      const { report } = await writeReport();
      expect(report).toMatchObject({
        missing: [],
        health: { faults: [] },
        nodes: [{ node: 'n1', version: `${releaseName}.0` }],
        members: [{ node: 'n1' }],
      });
    });
  },
);
