// @covers src/compat
import { mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../../fixtures/needs.js';
import { testPort } from '../../../fixtures/ports.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  firstRelease,
  missingHistory,
  type Build,
} from '../../../fixtures/releases.js';
import { Cluster, members, snapshotEntries, type Row } from '../cluster.js';
import { dayMs } from '../data-set.js';
import { differences, sameBehaviour, sameData } from './differences.js';
import { installExample } from './example.js';
import { queries, type Query } from './requests.js';
import { Wire, type SentCommand, type Transcript } from './wire.js';

// Release 0.1 stores data on three nodes. `metad migrate` converts it, and three nodes of the
// current code serve it in the flat form, on the same broker and database. The tests share that
// cluster and run in order: those that compare the stored data come before those that write.

const missing =
  missingHistory(firstRelease.commit) ?? missingNatsServer() ?? (await missingPostgres());

const views = ['tenant', 'resource', 'service_instance', 'shard', 'route', 'history'];
const leased = { tenantId: 'acme', resourceId: 'leased' };

describeWith(missing, 'after a migration from release 0.1', () => {
  let release: Build;
  let cluster: Cluster;
  let wire: Wire;
  /** The release's client. It stays connected during the migration. */
  let oldClient: MetadClient;
  let recent: Transcript;
  let sent: SentCommand[];
  /** The `GetHistory` query of every record that has ever existed, by namespace. */
  const historyQueries = new Map<string, Query[]>();
  let before: { answers: Row; tables: Row; audit: Row[]; position: string };

  const metactl = <Output = Row>(line: string) => cluster.metactl<Output>(currentBuild, line);

  async function readAnswers(): Promise<Row> {
    const answers: Row = {};
    for (const [namespace, histories] of historyQueries) {
      answers[namespace] = await wire.queryAll(namespace, [...queries, ...histories]);
    }
    answers['_all'] = await wire.queryAll('_all', [
      ['ListResources', {}],
      ['CountBy', { kind: 'resource', field: 'namespace' }],
    ]);
    return answers;
  }

  /** Reads every row of a node's views, after waiting for them with the release's `wait_for`. */
  async function readTables(node: string, columnsOf?: Row): Promise<Row> {
    const sql = (statement: string) => cluster.sql(statement, `metad_${node}`);
    const position = await wire.position();
    await eventually(`the tables of ${node} are up to date`, async () => {
      const [row] = await sql(`SELECT wait_for('${position}', '5 s') AS reached`);
      return row?.['reached'] === true;
    });
    const tables: Row = {};
    for (const view of views) {
      const [sample] = (columnsOf?.[view] ?? []) as Row[];
      const columns = Object.keys(sample ?? {}).map((name) => `"${name}"`);
      const rows = await sql(`SELECT ${columns.join(', ') || '*'} FROM ${view}`);
      const key = (row: Row) => JSON.stringify(Object.values(row).filter(isScalar));
      rows.sort((a, b) => key(a).localeCompare(key(b)));
      tables[view] = JSON.parse(JSON.stringify(rows));
    }
    return tables;
  }

  const isScalar = (value: unknown) => typeof value !== 'object';

  async function expectTablesUnchanged(node: string): Promise<void> {
    expect(differences(before.tables, await readTables(node, before.tables), sameData)).toEqual([]);
  }

  async function expireLeases(): Promise<void> {
    const key = { tenantId: 'acme', resourceId: 'expired' };
    const instance = { service: 'api', instanceId: 'expired' };
    await oldClient.command('AssignResource', { ...key, node: 'node-a' });
    await oldClient.command('ClaimOwnership', { ...key, owner: 'worker-1', ttlMs: 100 });
    await oldClient.command('RegisterInstance', { ...instance, address: 'a', port: 1, ttlMs: 100 });
    await eventually('both expiries are in the history', async () => {
      const sql = "SELECT 1 FROM history WHERE type IN ('OwnershipExpired', 'InstanceExpired')";
      return (await cluster.sql(sql, 'metad_n1')).length === 2;
    });
  }

  /** Writes until the beginning of both user partitions is only in snapshots and the archive. */
  async function fillUntilArchived(): Promise<void> {
    const isArchived = (node: string, partition: number) =>
      readdirSync(join(cluster.nodes.disk(node), 'archive')).some((file) =>
        new RegExp(`^p${partition}\\..*\\.arc$`).test(file),
      );
    let round = 0;
    await eventually('the user partitions are archived', async () => {
      round += 1;
      const writes = Array.from({ length: snapshotEntries }, (_, at) =>
        oldClient.command('PlaceTenant', { tenantId: `filler-${at % 10}`, cell: `${round}-${at}` }),
      );
      await Promise.all(writes);
      return members.every((node) => isArchived(node, 1) && isArchived(node, 2));
    });
  }

  beforeAll(async () => {
    release = await buildRelease(firstRelease.commit);
  }, buildTimeoutMs);

  beforeAll(async () => {
    cluster = await Cluster.open();
    wire = new Wire(cluster);
    await cluster.start(release);
    oldClient = (await cluster.connect(release)).in('archived');
    const archived = await wire.transcript('archived');
    await expireLeases();
    await fillUntilArchived();
    // The directory of n3 is left by a crash and lacks the namespace `recent`.
    await cluster.nodes.kill('n3');
    recent = await wire.transcript('recent');
    sent = [...archived.sent, ...recent.sent];
  });

  beforeAll(async () => {
    const tables = await readTables('n1');
    for (const { namespace, kind, record_key: id } of tables['history'] as Row[]) {
      const list = historyQueries.get(String(namespace)) ?? [];
      if (!list.some(([, params]) => params['kind'] === kind && params['id'] === id)) {
        historyQueries.set(String(namespace), [...list, ['GetHistory', { kind, id }]]);
      }
    }
    const answers = await readAnswers();
    const position = await wire.position();
    await cluster.nodes.stop('n1', 'n2');
    before = { answers, tables, position, audit: await readAudit('metad_n1') };
  });

  const readAudit = (schema: string) => cluster.sql('SELECT * FROM audit ORDER BY id', schema);

  beforeAll(async () => {
    mkdirSync(cluster.nodes.disk('old'));
    for (const name of members) {
      renameSync(cluster.nodes.disk(name), cluster.nodes.disk(`old/${name}`));
    }
    const migrate = 'migrate old/n1 old/n2 old/n3 --node n1 --members n1,n2,n3 --data-dir n1';
    expect(await cluster.run(currentBuild.metad, migrate.split(' '))).toMatchObject({ code: 0 });
    await cluster.start(currentBuild, { METAD_FORM: 'flat' });
  });

  afterAll(() => cluster?.close());

  describe('the stored data', () => {
    it('has the same records, versions, fences and lists, and the same history of every record', async () => {
      expect([...historyQueries.keys()].sort()).toEqual(['archived', 'recent']);
      expect(before.tables['history']).toContainEqual(
        expect.objectContaining({ type: 'OwnershipTransferred', actor: expect.any(String) }),
      );
      expect(differences(before.answers, await readAnswers(), sameData)).toEqual([]);
      await eventually('the replicas are equal', () => metactl('check digest'));
    });

    it.each(members)('has the same rows in the views of %s', async (node) => {
      for (const view of views) expect(before.tables[view]).not.toHaveLength(0);
      await expectTablesUnchanged(node);
    });

    it('keeps the audit of release 0.1 in another schema', async () => {
      expect(before.audit).not.toHaveLength(0);
      expect(await readAudit('metad_n1_first_release')).toEqual(before.audit);
    });

    it('has the same rows after every projection is rebuilt from the log', async () => {
      for (const name of views) {
        const { jobId } = await wire.request('admin.n2.projection.rebuild', { name });
        const job = await eventually(`the rebuild of ${name} ends`, async () => {
          const shown = await wire.request('admin.n2.job.show', { jobId });
          return shown['state'] !== 'running' && shown;
        });
        expect(job).toMatchObject({ state: 'done', report: { activated: true, equalsLive: true } });
      }
      await expectTablesUnchanged('n2');
    });

    it('answers every repeated command with its first outcome', async () => {
      const summarize = ({ error, outcome, version, fence }: Row) => {
        const { code, details } = (error ?? {}) as { code?: string; details?: Row };
        return { outcome, version, fence, code, rule: details?.['rule'] };
      };
      for (const { namespace, name, body, reply } of sent) {
        if (body['dryRun'] === true) continue;
        const first = reply['error'] === undefined ? { ...reply, outcome: 'duplicate' } : reply;
        const repeated = await wire.request(`cmd.${namespace}.${name}`, body);
        expect([name, body, summarize(repeated)]).toEqual([name, body, summarize(first)]);
      }
      await expectTablesUnchanged('n1');
    });

    it('rejects an old command id with other content', async () => {
      const { body } = sent.find(({ name }) => name === 'AssignResource') as SentCommand;
      const reused = { ...body, data: { ...(body['data'] as Row), kind: 'cache' } };
      expect(await wire.request('cmd.archived.AssignResource', reused)).toMatchObject({
        error: { code: 'COMMAND_ID_REUSED' },
      });
    });

    it('rejects an old position', async () => {
      const request = { params: leased, consistency: 'session', position: before.position };
      expect(await wire.request('query.recent.GetResource', request)).toMatchObject({
        error: { code: 'INCARNATION_CHANGED' },
      });
    });

    it('lets an owner renew under its old fence, and gives the next owner a higher one', async () => {
      const client = oldClient.in('recent');
      const claims = recent.sent.filter(
        ({ name, reply }) => name === 'ClaimOwnership' && reply['fence'] !== undefined,
      );
      const fence = Number(claims[0]?.reply['fence']);
      const claim = (owner: string, options = {}) =>
        client.command('ClaimOwnership', { ...leased, owner, ttlMs: dayMs }, options);
      await expect(claim('intruder')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
      expect(await claim('worker-1', { expect: { fence } })).toMatchObject({ fence });

      const handOver = { ...leased, from: 'worker-1', to: 'worker-9' };
      const transferred = await client.command('TransferOwnership', handOver);
      expect(transferred.fence).toBeGreaterThan(
        Math.max(...claims.map(({ reply }) => Number(reply['fence']))),
      );
    });
  });

  describe('a program without a client library', () => {
    it('gets the same replies, errors, lists and watch messages', async () => {
      const { answers } = await wire.transcript('fresh');
      expect(differences(recent.answers, answers, sameBehaviour)).toEqual([]);
    });

    it("receives a resource's events on the subject with its short id", async () => {
      const events: Row[] = [];
      const subscription = cluster.nodes.nats.subscribe('metad.v1.evt.feed.resource.db%2E1', {
        callback: (_error, message) => void events.push(message.json()),
      });
      // The event feed may lose an event during a leader change.
      let round = 0;
      await eventually('an event arrives', async () => {
        round += 1;
        const data = { tenantId: 'acme', resourceId: 'db.1', node: `node-${round}`, kind: 'db' };
        await wire.command('feed', ['AssignResource', data]);
        return events.length > 0;
      });
      subscription.unsubscribe();
      expect(events[0]).toMatchObject({
        type: 'ResourceAssigned',
        kind: 'resource',
        id: 'db.1',
        data: { kind: 'db' },
        record: { kind: 'db', id: 'db.1', tenantId: 'acme' },
      });
    });
  });

  describe("the release's client", () => {
    it('reads its own writes to several partitions', async () => {
      const session = oldClient.newSession().in('session');
      const tenantIds = Array.from({ length: 8 }, (_, at) => `tenant-${at}`);
      for (const tenantId of tenantIds)
        await session.command('PlaceTenant', { tenantId, cell: 'a' });
      expect(session.position()).toContain(',');
      const { items } = await session.query('ListTenants', {});
      expect(items).toMatchObject(tenantIds.map((tenantId) => ({ tenantId, cell: 'a' })));
    });

    it('watches from a snapshot and receives later changes', async () => {
      const client = oldClient.in('recent');
      const seen = [];
      for await (const message of client.watch({ id: 'first' }, { from: 'snapshot' })) {
        seen.push(message);
        if (message.event === 'change') break;
        if (message.event !== 'snapshot-end') continue;
        const data = { tenantId: 'zeta', resourceId: 'first', node: 'node-w', kind: 'queue' };
        await client.command('AssignResource', data, { meta: { actor: 'mover' } });
      }
      expect(seen).toMatchObject([
        { event: 'snapshot', record: { id: 'first', kind: 'queue', node: 'node-b' } },
        { event: 'snapshot-end' },
        { actor: 'mover', before: { node: 'node-b' }, record: { node: 'node-w' } },
      ]);
    });

    it('restarts a watch from a snapshot when it resumes at an old position', async () => {
      const events = [];
      for await (const { event } of oldClient.watch({ id: 'leased' }, { from: before.position })) {
        events.push(event);
        if (event === 'snapshot-end') break;
      }
      expect(events).toEqual(expect.arrayContaining(['restart', 'snapshot', 'snapshot-end']));
    });

    // The cache is opened after the migration. After an outage of more than 15 s, the release's
    // client may open a watch twice at the same time, and a second INCARNATION_CHANGED ends it.
    it('keeps a cache up to date', async () => {
      const indexes = { node: (record: Row) => String(record['node']) };
      const cache = oldClient.cache('resource', { indexes });
      await cache.ready();
      expect(cache.get('acme/unowned')).toMatchObject({ node: 'node-c', kind: 'database' });
      await oldClient.command('ReleaseResource', { tenantId: 'acme', resourceId: 'unowned' });
      await oldClient.command('AssignResource', { ...leased, node: 'node-z' });
      await eventually('the cache has the move', () => cache.by('node', 'node-z').length > 0);
      expect(cache.get('acme/leased')).toMatchObject({ node: 'node-z', owner: 'worker-1' });
      expect(cache.get('acme/unowned')).toBeNull();
      const { items } = await oldClient.query('ListResources', {});
      expect([...cache.all()]).toHaveLength(items.length);
      await cache.close();
    });
  });

  describe("the release's example", () => {
    it.each(["the release's", 'the current'])('runs with %s client library', async (which) => {
      const library = which === 'the current' ? currentBuild : release;
      const port = await testPort();
      const example = new ProcessUnderTest(
        installExample(release, library, cluster.nodes.folder),
        [],
        {
          NATS_URL: cluster.nodes.broker.url,
          NAMESPACE: 'recent',
          PORT: String(port),
        },
      );
      const ask = (path: string, method = 'GET') =>
        eventually(`the example answers ${path}`, async () => {
          const response = await fetch(`http://127.0.0.1:${port}${path}`, { method });
          return response.status < 500 && ((await response.json()) as Row);
        });
      try {
        await example.says(/successfully started/);
        expect(await ask('/where/acme/leased')).toMatchObject({ node: 'node-b' });
        expect(await ask('/on/node-c')).toEqual(['acme/unowned']);
        expect(await ask('/where/acme/nothing')).toMatchObject({ statusCode: 404 });

        const path = `/where/acme/port-${port}`;
        expect(await ask(`${path}?node=node-x`, 'PUT')).toEqual({ node: 'node-x' });
        expect(await ask(`${path}?node=node-y`, 'PUT')).toEqual({ node: 'node-x' });
        await eventually('the cache answers', async () => (await ask(path))['from'] === 'cache');
        expect(await ask(path)).toMatchObject({ node: 'node-x' });
      } finally {
        await example.stop();
      }
    });
  });

  describe("the release's README", () => {
    const readme = () => readFileSync(join(release.root, 'README.md'), 'utf8');

    it('has a first session that runs with its own metactl', async () => {
      const runs = [];
      let restarted;
      for (const [, line] of readme().matchAll(/^ {4}(?:npx metactl (.*)|kill -9 .*)$/gm)) {
        if (line === undefined) {
          await cluster.nodes.kill('n1');
          restarted = cluster.restart('n1');
          continue;
        }
        if (line.startsWith('projection')) await restarted;
        const { code, out, err } = await cluster.tryMetactl(release, line.replaceAll(/ +/g, ' '));
        runs.push({ line, code, text: out + err });
      }

      const prints = (pattern: RegExp, code = 0) => ({
        code,
        text: expect.stringMatching(pattern),
      });
      const accepted = prints(/applied|duplicate|noop/);
      // `cluster status` exits with code 7 while a node is down or an election is in progress.
      const status = { text: expect.stringMatching(/n1[^]*n2[^]*n3/) };
      expect(runs).toMatchObject([
        accepted,
        accepted,
        accepted,
        prints(/^node +node-a$/m),
        prints(/db-1 .*node-a/),
        prints(/PRECONDITION_FAILED[^]*node-a/, 4),
        status,
        status,
        accepted,
        prints(/^state machine +equal\nversion before +equal$/m),
        prints(/resource +.*live/),
      ]);
    });

    it('has a NATS request whose result can be read in SQL', async () => {
      const [, subject = '', body = ''] =
        /nats req metad\.v1\.(\S+) \\\n +'(.*)'/.exec(readme()) ?? [];
      const reply = await wire.request(subject, JSON.parse(body) as Row);
      expect(reply).toMatchObject({ record: { id: 'db-3', node: 'node-a' } });
      const { resource } = await readTables('n3');
      expect((resource as Row[]).filter(({ namespace }) => namespace === 'prod')).toMatchObject([
        // Release 0.1 erased `kind` when the session moved db-1 without naming it.
        { resource_id: 'db-1', node: 'node-c', kind: 'db' },
        { resource_id: 'db-2', node: 'node-b', kind: 'db' },
        { resource_id: 'db-3', node: 'node-a', kind: null },
      ]);
    });
  });
});
