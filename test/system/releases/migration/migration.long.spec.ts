import { mkdirSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { toCurrentCommand } from '@metad/backup/migrate/old-commands.js';
import type { MetadClient } from '@metad/client';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  firstRelease,
  missingHistory,
  type Build,
} from '../../../fixtures/releases.js';
import { Cluster, members, snapshotEntries, type Row } from '../cluster.js';
import { differences } from './differences.js';
import { toFirstReleaseRecord, VIEW_QUERIES } from './first-release-form.js';
import { dayMs, lookUps } from './requests.js';
import { Wire, type SentCommand } from './wire.js';

// Release 0.1 stores data on three nodes. `metad migrate` converts it, and three nodes of the
// current code serve it on the same broker and schemas. The tests share that cluster and run in
// order: those that compare the stored data come before those that write.

const missing = missingHistory(firstRelease.commit) ?? missingNatsServer() ?? missingPostgres();

const settings = { METAD_TABLES: 'own' };
const leased = { tenantId: 'acme', resourceId: 'leased' };

describeWith(missing, 'after a migration from release 0.1', () => {
  let release: Build;
  let cluster: Cluster;
  let wire: Wire;
  let oldClient: MetadClient;
  let sent: SentCommand[];
  let before: { records: Row; tables: Row; audit: Row[]; position: string };

  const metactl = <Output = Row>(line: string) => cluster.metactl<Output>(currentBuild, line);

  async function readRecords(): Promise<Row> {
    const records: Row = {};
    for (const namespace of ['archived', 'recent']) {
      for (const [query, reply] of Object.entries(await wire.queryAll(namespace, lookUps)))
        records[`${namespace} ${query}`] = toFirstReleaseRecord(reply as Row);
    }
    return records;
  }

  /** Reads every row of a node's views. The current views are reduced to the columns of `before`. */
  async function readTables(node: string, form: 'first' | 'current'): Promise<Row> {
    const sql = (statement: string) => cluster.sql(statement, `metad_${node}`);
    const position = await wire.position();
    await eventually(`the tables of ${node} are up to date`, async () => {
      const [row] = await sql(`SELECT wait_for('${position}', '5 s') AS reached`);
      return row?.['reached'] === true;
    });
    const tables: Row = {};
    for (const [view, queries] of Object.entries(VIEW_QUERIES)) {
      const [sample] = form === 'first' ? [] : (before.tables[view] as Row[]);
      const columns = Object.keys(sample ?? {}).map((name) => `"${name}"`);
      const rows = await sql(`SELECT ${columns.join(', ') || '*'} FROM (${queries[form]}) shown`);
      const key = (row: Row) => Object.values(row).filter(isScalar).join('\n');
      rows.sort((a, b) => key(a).localeCompare(key(b)));
      tables[view] = JSON.parse(JSON.stringify(rows));
    }
    return tables;
  }

  const isScalar = (value: unknown) => typeof value !== 'object';

  async function expectTablesUnchanged(node: string): Promise<void> {
    expect(differences(before.tables, await readTables(node, 'current'))).toEqual([]);
  }

  /** Moves the data directories into a folder, and lets a command create that of n1 from them. */
  async function replaceDirectories(folder: string, command: string): Promise<void> {
    mkdirSync(cluster.nodes.disk(folder));
    for (const name of members)
      renameSync(cluster.nodes.disk(name), cluster.nodes.disk(`${folder}/${name}`));
    const line = `${command} --node n1 --members n1,n2,n3 --data-dir n1`;
    expect(await cluster.run(currentBuild.metad, line.split(' '))).toMatchObject({ code: 0 });
  }

  async function expectFirstOutcomes(): Promise<void> {
    const summarize = ({ error, outcome, version, fence }: Row) => {
      return { outcome, version, fence, code: (error as Row | undefined)?.['code'] };
    };
    for (const { namespace, name, body, reply } of sent) {
      if (body['dryRun'] === true) continue;
      const first = reply['error'] === undefined ? { ...reply, outcome: 'duplicate' } : reply;
      const repeated = await wire.request(`cmd.${namespace}.${name}`, toCurrentCommand(name, body));
      expect([name, body, summarize(repeated)]).toEqual([name, body, summarize(first)]);
    }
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
    sent = await wire.sendAll('archived');
    await expireLeases();
    await fillUntilArchived();
    // The directory of n3 is left by a crash and lacks the namespace `recent`.
    await cluster.nodes.kill('n3');
    sent.push(...(await wire.sendAll('recent')));
  });

  beforeAll(async () => {
    const [records, tables] = [await readRecords(), await readTables('n1', 'first')];
    const position = await wire.position();
    // Any node may have audited the rejected commands, but only n1 audits this request.
    await wire.request('admin.n1.log-level.set', { level: 'info' });
    await cluster.nodes.stop('n1', 'n2');
    before = { records, tables, position, audit: await readAudit('metad_n1') };
  });

  const readAudit = (schema: string) => cluster.sql('SELECT * FROM audit ORDER BY id', schema);

  beforeAll(async () => {
    await replaceDirectories('old', 'migrate old/n1 old/n2 old/n3');
    await cluster.start(currentBuild, settings);
  });

  afterAll(() => cluster?.close());

  describe('the stored data', () => {
    it('has the same records, versions and fences', async () => {
      expect(Object.values(before.records)).toContainEqual(
        expect.objectContaining({ ...leased, kind: 'database', fence: expect.any(Number) }),
      );
      expect(differences(before.records, await readRecords())).toEqual([]);
      await eventually('the replicas are equal', () => metactl('check digest'));
    });

    it.each(members)('has the same rows and the same history in the views of %s', async (node) => {
      for (const rows of Object.values(before.tables)) expect(rows).not.toHaveLength(0);
      expect(before.tables['history']).toContainEqual(
        expect.objectContaining({ type: 'OwnershipTransferred', actor: expect.any(String) }),
      );
      await expectTablesUnchanged(node);
    });

    it('keeps the audit of release 0.1 in another schema', async () => {
      expect(before.audit).toContainEqual(expect.objectContaining({ kind: 'administration' }));
      expect(await readAudit('metad_n1_first_release')).toEqual(before.audit);
    });

    it('has the same rows after every projection is rebuilt from the log', async () => {
      for (const name of Object.keys(VIEW_QUERIES)) {
        const { jobId } = await wire.request('admin.n2.projection.rebuild', {
          name,
          source: 'log',
        });
        const job = await eventually(`the rebuild of ${name} ends`, async () => {
          const shown = await wire.request('admin.n2.job.show', { jobId });
          return shown['state'] !== 'running' && shown;
        });
        expect(job).toMatchObject({ state: 'done', report: { activated: true, equalsLive: true } });
      }
      await expectTablesUnchanged('n2');
    });

    it('answers every repeated command with its first outcome', async () => {
      await expectFirstOutcomes();
      await expectTablesUnchanged('n1');
    });

    it('rejects an old command id with other content', async () => {
      const { name, body } = sent.find(({ name }) => name === 'AssignResource') as SentCommand;
      const current = toCurrentCommand(name, body);
      const reused = { ...current, data: { ...(current['data'] as Row), type: 'cache' } };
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

    it('is backed up', () => metactl('backup create backup'));

    it('lets an owner renew under its old fence, and gives the next owner a higher one', async () => {
      const client = (await cluster.connect(currentBuild)).in('recent');
      const fences = sent
        .filter(({ namespace, name }) => namespace === 'recent' && name === 'ClaimOwnership')
        .flatMap(({ reply }) => (reply['fence'] as number | undefined) ?? []);
      const [fence] = fences;
      const claim = (owner: string, options = {}) =>
        client.command('ClaimOwnership', { ...leased, owner }, options);
      await expect(claim('intruder')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
      const renewed = await claim('worker-1', { expect: { fence, ttlMs: dayMs } });
      expect(renewed).toMatchObject({ fence, record: { ownedUntil: expect.any(String) } });

      const handOver = { ...leased, from: 'worker-1', to: 'worker-9' };
      const transferred = await client.command('TransferOwnership', handOver);
      expect(transferred.fence).toBeGreaterThan(Math.max(...fences));
    });
  });

  describe('its backup', () => {
    beforeAll(async () => {
      await cluster.nodes.stop(...members);
      for (const name of members) await cluster.sql(`DROP SCHEMA metad_${name} CASCADE`);
      await replaceDirectories('lost', 'restore backup');
      await cluster.start(currentBuild, settings);
    });

    // A restore gives every owner a higher fence, which is a further change of the record.
    const withoutNewFences = (rows: unknown[]) =>
      (rows as Row[]).map((row) => {
        if (!row['owner']) return row;
        return { ...row, fence: 0, version: 0, index: 0, updatedAt: 0, updated_at: 0 };
      });
    const withoutEnd = (row: Row) => ({ ...row, valid_to: 0, valid_to_index: 0 });

    it('restores the records, the history and the outcomes of the commands', async () => {
      const stoppedAt = (before.tables['history'] as Row[])
        .map((row) => String(row['valid_from']))
        .reduce((latest, time) => (time > latest ? time : latest));
      const comparable = (records: Row, { resource, history, ...tables }: Row) => ({
        ...tables,
        records: withoutNewFences(Object.keys(before.records).map((query) => records[query])),
        resource: withoutNewFences(resource as Row[]),
        history: (history as Row[])
          .filter((row) => String(row['valid_from']) <= stoppedAt)
          .map(withoutEnd),
      });
      const restored = comparable(await readRecords(), await readTables('n3', 'current'));
      expect(differences(comparable(before.records, before.tables), restored)).toEqual([]);
      await expectFirstOutcomes();
    });
  });
});
