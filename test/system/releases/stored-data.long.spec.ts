import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient, RecordCache, ResourceRecord } from '@metad/client';
import { FEATURE_LEVELS } from '@metad/state-machine';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { LayoutChange, readHistory } from '../../fixtures/cluster/layout-change.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
  testedReleases,
  type Build,
} from '../../fixtures/releases.js';
import { JetStreamBrokers } from '../bucket/jetstream-brokers.js';
import { Cluster, members, type Row } from './cluster.js';
import {
  accountKind,
  certificate,
  dayMs,
  heldLock,
  prepareSettings,
  resend,
  storeDataSet,
  type DataSet,
} from './data-set.js';
import {
  expectUnchanged,
  observeMetactl,
  observeOutputFields,
  observeQueries,
  observeSql,
  readUntil,
  withoutNewFences,
  type Observations,
} from './observations.js';
import { describeReleasedPrograms } from './released-programs.suite.js';

// A release stores a data set on three nodes, which all stop. The current code then opens the same data
// directories and SQL schema. The tests share that cluster and run in order: those that only read come
// first, and the restores come last.

const missingServers = missingNatsServer() ?? missingPostgres();
const acme = { kind: 'tenant', id: 'acme' };
const leased = { tenantId: 'acme', resourceId: 'leased' };
const transferred = { tenantId: 'acme', resourceId: 'transferred' };

for (const { name: releaseName, commit, featureLevel } of testedReleases) {
  const hasLevel3 = Number(featureLevel) >= 3;
  const hasLevel4 = Number(featureLevel) >= 4;
  const hasLevel5 = Number(featureLevel) >= 5;
  const hasLevel7 = Number(featureLevel) >= 7;
  const hasLevel8 = Number(featureLevel) >= 8;
  const hasLevel11 = Number(featureLevel) >= 11;
  const hasLevel12 = Number(featureLevel) >= 12;
  const isNewest = releaseName === newestRelease.name;
  const missing = missingHistory(commit) ?? missingServers;

  describeWith(missing, `after an upgrade from release ${releaseName}`, () => {
    let release: Build;
    let brokers: JetStreamBrokers;
    let cluster: Cluster;
    let settings: NodeJS.ProcessEnv;
    /** The release's client. That of the newest release stays connected during the upgrade, with its cache. */
    let oldClient: MetadClient;
    let oldCache: RecordCache<ResourceRecord>;
    let client: MetadClient;
    let data: DataSet;
    let firstPage;
    let before: Record<'queries' | 'sql' | 'metactl' | 'outputFields', Observations> & {
      audit: Row[];
    };

    const metactl = <Output = Row>(line: string) => cluster.metactl<Output>(currentBuild, line);
    const listAudit = (build: Build) => cluster.metactl<Row[]>(build, 'audit list --limit 1000');
    const waitForTables = (position: string) =>
      eventually('the tables are up to date', async () => {
        const [row] = await cluster.sql(`SELECT wait_for('${position}', '5 seconds') AS reached`);
        return row?.['reached'] === true;
      });
    const replicasAreEqual = () =>
      eventually('the replicas are equal', () => metactl('check digest'));

    const waitForBucket = (reader = client) =>
      eventually('the bucket equals the records', async () => {
        const { items } = await reader.in('gathered').query('ListAccounts', {});
        const records = Object.fromEntries(items.map((record) => [record.id, record]));
        expect(await brokers.values('accounts')).toEqual(records);
        return Object.keys(records);
      });

    async function expectCommandsRemembered(): Promise<void> {
      for (const { reply, ...command } of data.accepted) {
        const { version, fence } = reply;
        const repeated = await resend(client, command);
        expect([command.name, repeated.outcome, repeated.version, repeated.fence]).toEqual([
          command.name,
          'duplicate',
          version,
          fence,
        ]);
      }
      await expect(resend(client, data.rejected)).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
    }

    beforeAll(async () => {
      release = await buildRelease(commit);
    }, buildTimeoutMs);

    beforeAll(async () => {
      brokers = await JetStreamBrokers.start();
      const broker = { ...DEFAULT_NAMES, url: brokers.url, close: () => brokers.close() };
      cluster = await Cluster.open(members, broker);
      settings = prepareSettings(cluster, Number(featureLevel));
      await cluster.start(release, settings);
      oldClient = await cluster.connect(release);
      data = await storeDataSet(cluster, release, oldClient, Number(featureLevel));
    });

    beforeAll(async () => {
      oldCache = oldClient.cache('resource', {
        indexes: { node: ({ data }) => data.node },
        ...(hasLevel8 && { reader: 'owners' }),
      });
      await oldCache.ready();
      await waitForTables(data.position);
      if (hasLevel7) expect(await waitForBucket(oldClient)).toEqual(['ann', 'bob']);
      await cluster.sql('CREATE VIEW public.owners AS SELECT resource_id, owner FROM resource');
      firstPage = await oldClient.query('GetHistory', acme, { limit: 1 });
      before = {
        queries: await observeQueries(oldClient, data),
        sql: await observeSql(cluster, data),
        metactl: await observeMetactl(cluster, release, data),
        outputFields: isNewest ? await observeOutputFields(cluster, release) : {},
        audit: await listAudit(release),
      };
    });

    beforeAll(async () => {
      // One node crashes, so the current code also opens a log that was not closed.
      await cluster.nodes.kill('n3');
      await cluster.nodes.stop('n1', 'n2');
      if (!isNewest) await oldClient.close();
      await cluster.start(currentBuild, settings);
      client = await cluster.connect(currentBuild);
    });

    afterAll(() => cluster?.close());

    describe('the stored data', () => {
      it('has the feature level of the newest release', async () => {
        for (const node of members)
          expect(await cluster.levelOn(node)).toBe(newestRelease.featureLevel);
      });

      it('gives the same records, versions, fences, history and lists', async () => {
        expect(before.queries[`prod GetResource ${JSON.stringify(transferred)}`]).toMatchObject({
          item: { owner: 'worker-2', fence: expect.any(Number) },
        });
        expectUnchanged(await observeQueries(client, data), before.queries);
        await replicasAreEqual();
      });

      it('gives the same rows and column types in SQL', async () => {
        for (const rows of Object.values(before.sql)) {
          expect(Object.keys(rows as object)).not.toHaveLength(0);
        }
        await waitForTables(data.position);
        expectUnchanged(await observeSql(cluster, data), before.sql);
      });

      it('gives the same kinds, quotas, jobs and backups', async () => {
        expect(before.metactl['job list --node n1']).toContainEqual(
          expect.objectContaining({ jobId: data.rebuildJobId, state: 'done' }),
        );
        expectUnchanged(await observeMetactl(cluster, currentBuild, data), before.metactl);
      });

      if (isNewest)
        it("gives the same answers to the release's client and metactl", async () => {
          expect(oldClient.constructor).not.toBe(client.constructor);
          expectUnchanged(await observeQueries(oldClient, data), before.queries);
          expectUnchanged(await observeMetactl(cluster, release, data), before.metactl);
          for (const build of [release, currentBuild])
            expectUnchanged(await observeOutputFields(cluster, build), before.outputFields);
        });

      it('continues from a cursor and from a position of the release', async () => {
        const { cursor } = firstPage;
        const { items } = await client.query('GetHistory', acme, { limit: 1, cursor });
        expect([...firstPage.items, ...items].map(({ record }) => record.data.cell)).toEqual([
          'eu-1',
          'eu-2',
        ]);

        const from = data.accepted.find(({ namespace }) => namespace === 'staging').reply.position;
        const watch = client.in('staging').watch({ kind: 'tenant', id: 'acme' }, { from });
        expect(await readUntil(watch, 'change')).toMatchObject([
          { record: { data: { cell: 'eu-2' } } },
        ]);
      });

      if (hasLevel8)
        it('has the named reader of the release', async () => {
          expect(await metactl('reader list -n prod')).toMatchObject([
            { reader: 'owners', kind: 'resource' },
          ]);
        });

      it('keeps the audit entries and continues their hash chains', async () => {
        expect(before.audit).toEqual(
          expect.arrayContaining([
            expect.objectContaining({ kind: 'administration', action: 'kind.apply' }),
            expect.objectContaining({ commandId: data.rejected.options.commandId }),
          ]),
        );
        await metactl('node log-level n1 info');
        const audit = await eventually('the new entry is stored', async () => {
          const rows = await listAudit(currentBuild);
          return rows.some(({ action }) => String(action).includes('log')) && rows;
        });
        const byId = (rows: Row[]) =>
          Object.fromEntries(rows.map((row) => [String(row['id']), row]));
        expectUnchanged(byId(audit), byId(before.audit));
        writeFileSync(join(cluster.nodes.folder, 'audit.json'), JSON.stringify(before.audit));
        const chains = await metactl<Row[]>('audit verify --against audit.json');
        expect(new Set(chains.map(({ fault }) => fault))).toEqual(new Set([null]));
      });

      it('remembers the outcome of every command id', async () => {
        await expectCommandsRemembered();
        const reused = { ...data.rejected, data: { ...leased, owner: 'worker-1' } };
        await expect(resend(client, reused)).rejects.toMatchObject({ code: 'COMMAND_ID_REUSED' });
      });

      it('rebuilds every projection from the archive and the log to the same rows', async () => {
        const projections = await metactl<Row[]>('projection list --node n1');
        expect(projections.map(({ name }) => name)).toEqual(
          expect.arrayContaining(['history', 'resource', 'gpu_pool']),
        );
        for (const { name } of projections) {
          expect(
            await metactl(`projection rebuild ${String(name)} --node n1 --source log`),
          ).toMatchObject({
            state: 'done',
            options: { source: 'log' },
            report: { activated: true, equalsLive: true },
          });
          expect(await metactl(`projection verify ${String(name)} --node n2`)).toMatchObject({
            report: { verification: { equal: true } },
          });
        }
        expectUnchanged(await observeSql(cluster, data), before.sql);
        expect(await cluster.sql('SELECT * FROM public.owners')).toContainEqual({
          resource_id: 'leased',
          owner: 'worker-1',
        });
      });

      it('still enforces leases, fences, quotas and the changed kind', async () => {
        const { item } = await client.query('GetResource', leased);
        const claim = (owner: string) =>
          client.command('ClaimOwnership', { ...leased, owner, ttlMs: dayMs });
        await expect(claim('intruder')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
        expect(await claim('worker-1')).toMatchObject({ fence: item.fence });

        // All resources of a tenant are in one partition, whose versions never repeat.
        const versions = data.accepted
          .filter(({ data }) => data['tenantId'] === 'acme')
          .map(({ reply }) => reply.version ?? 0);
        const handOver = { ...leased, from: 'worker-1', to: 'worker-9' };
        const options = { expect: { fence: Number(item.fence) } };
        const { fence } = await client.command('TransferOwnership', handOver, options);
        expect(fence).toBeGreaterThan(Math.max(...versions));

        const extra = { tenantId: 'only', resourceId: 'extra', node: 'node-a' };
        await expect(client.in('small').command('AssignResource', extra)).rejects.toMatchObject({
          code: 'QUOTA_EXCEEDED',
        });

        const pool = { region: 'eu-1', pool: 'h100', size: 4096, state: 'ready', vendor: 'acme' };
        await expect(
          client.command('PutGpuPool', { ...pool, node: 'node-g' }),
        ).rejects.toMatchObject({ code: 'RULE_VIOLATED' });
        expect(await client.command('PutGpuPool', pool)).toMatchObject({ record: { data: pool } });
      });
    });

    if (isNewest)
      describeReleasedPrograms(() => ({ release, cluster, oldClient, oldCache, client, data }));

    if (hasLevel4)
      it('still enforces the unique values, capacity and finalizers of the release', async () => {
        const reuseSerial = () =>
          client.command('PutRack', { rack: 'new', serial: 'serial-retired', units: 1 });
        await expect(reuseSerial()).rejects.toMatchObject({ details: { rule: 'unique' } });
        await client.command('FinalizeRack', { rack: 'retired', finalizer: 'power' });
        expect(await reuseSerial()).toMatchObject({ record: { id: 'new' } });
        await expect(
          client.command('PutBlade', { rack: 'a', name: 'second', units: 4 }),
        ).rejects.toMatchObject({ details: { rule: 'capacity' } });
      });

    if (hasLevel5)
      it('still enforces the references, checks, pairs and cascades of the release', async () => {
        const patchSite = (data) => client.command('PatchSite', { site: 'shop', ...data });
        await expect(patchSite({ rack: 'none' })).rejects.toMatchObject({
          details: { rule: 'reference-exists' },
        });
        await expect(patchSite({ gb: 1 })).rejects.toThrow('a site cannot shrink');
        expect(await patchSite({ gb: 3 })).toMatchObject({ record: { data: { mb: 3072 } } });

        const deleteRack = () => client.command('DeleteRack', { rack: 'c' });
        await expect(deleteRack()).rejects.toMatchObject({ details: { rule: 'in-use' } });
        const page = { site: 'closing', name: 'index', finalizer: 'cache' };
        await client.command('FinalizePage', page);
        await eventually('the cascade ends and releases the rack', deleteRack);
      });

    if (hasLevel7)
      it('still enforces the capacity of references, seals values and writes the bucket', async () => {
        const accounts = client.in('gathered').kind(accountKind);
        const account = { name: 'cy', cell: 'full', email: 'cy@example.com' };
        await expect(accounts.put(account)).rejects.toMatchObject({
          details: { rule: 'capacity', target: { kind: 'cell', id: 'full' } },
        });
        await accounts.delete('bob');
        await accounts.put(account);
        expect(await accounts.reveal('cy')).toMatchObject({ data: account });
        expect(await metactl('secret status')).toMatchObject({
          keys: [{ values: 0 }, { values: 2 }],
        });
        expect(await waitForBucket()).toEqual(['ann', 'cy']);
      });

    if (hasLevel8)
      it('still enforces the conditions of references and the checks that bind secrets', async () => {
        const gathered = client.in('gathered');
        await expect(
          gathered.command('PutContract', { name: 'new', cell: 'small', signed: false }),
        ).rejects.toThrow('cell-is-large');
        await expect(
          gathered.command('PatchContract', { name: 'final', terms: 'changed' }),
        ).rejects.toThrow('signed-is-final');
      });

    if (hasLevel11)
      it('still enforces the conditional unique values and included children of the release', async () => {
        const server = { vault: 'main', name: 'b' };
        const versionOfVault = async () =>
          (await client.query('GetVault', { vault: 'main' })).item.version;
        await expect(client.command('PromoteServer', server)).rejects.toMatchObject({
          details: { rule: 'unique' },
        });
        const version = await versionOfVault();
        await client.command('DeleteServer', server);
        expect(await versionOfVault()).toBeGreaterThan(version);
      });

    if (hasLevel12)
      it('still chooses, keeps a deficit, closes the creation and sends due commands', async () => {
        const gathered = client.in('gathered');
        const guest = { name: 'cy', until: new Date().toISOString() };
        const seat = () => gathered.command('SeatGuest', guest, { meta: { actor: 'host' } });
        await expect(seat()).rejects.toMatchObject({ details: { rule: 'no-target' } });
        await gathered.command('PutHall', { hall: 'west', seats: 1 });
        await expect(
          gathered.command('PutGuest', { name: 'cy', hall: 'west', host: 'forged' }),
        ).rejects.toMatchObject({ details: { rule: 'commands-only' } });
        expect(await seat()).toMatchObject({ record: { data: { hall: 'west', host: 'host' } } });
        await eventually('the visit has ended', async () => {
          const { item } = await gathered.query('GetGuest', { name: 'cy' });
          return !item.data.leavesAt;
        });
      });

    if (hasLevel3)
      it('still enforces the locks, nested fields and erasures of the release', async () => {
        const acquire = (owner: string) => client.command('_AcquireLock', { ...heldLock, owner });
        const held = data.accepted.find(({ name }) => name === '_AcquireLock');
        await expect(acquire('intruder')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
        expect(await acquire(heldLock.owner)).toMatchObject({ fence: held?.reply.fence });

        await expect(
          client.command('PutCert', { ...certificate, issuer: { name: 'other' } }),
        ).rejects.toMatchObject({ code: 'RULE_VIOLATED' });
        expect(await client.command('PutCert', { ...certificate, name: 'new' })).toMatchObject({
          record: { data: { issuer: { group: 'internal' } } },
        });
        expect(await cluster.sql(`SELECT * FROM history WHERE namespace = 'erased'`)).toEqual([]);
      });
    else
      it('gains a table for locks', async () => {
        const { fence } = await client.command('_AcquireLock', heldLock);
        const rows = await eventually('the table has the lock', async () => {
          const found = await cluster.sql('SELECT "group", owner, fence::float8 FROM _lock');
          return found.length > 0 && found;
        });
        expect(rows).toEqual([{ group: heldLock.group, owner: heldLock.owner, fence }]);
      });

    it('has the same history at the highest feature level', async () => {
      await cluster.nodes.settled();
      const history = await readHistory(cluster.nodes.database.url);
      await cluster.raiseLevel();
      expect(await cluster.levelOn('n1')).toBe(FEATURE_LEVELS.length);
      expect(await readHistory(cluster.nodes.database.url)).toEqual(history);
      await metactl('projection verify --all');
      await replicasAreEqual();
    });

    describe("the release's backup", () => {
      it('is restored by the current code with its records, history and command ids', async () => {
        await cluster.nodes.stop(...members);
        for (const name of members) {
          renameSync(cluster.nodes.disk(name), cluster.nodes.disk(`${name}-lost`));
        }
        await cluster.sql('DROP SCHEMA metad CASCADE');
        const restore = `restore backup --node n1 --members ${members.join(',')} --data-dir n1`;
        expect(await cluster.run(currentBuild.metad, restore.split(' '))).toMatchObject({
          code: 0,
        });
        await cluster.start(currentBuild, settings);

        client = await cluster.connect(currentBuild);
        const restored = await observeQueries(client, data);
        for (const [question, earlier] of Object.entries(before.queries)) {
          const isCurrent = !/ (GetHistory|GetAsOf|ChangedSince) /.test(question);
          restored[question] = withoutNewFences(restored[question], earlier, isCurrent);
        }
        expectUnchanged(restored, before.queries);
        await expectCommandsRemembered();
        await replicasAreEqual();
      });
    });

    it("keeps the release's history through a change of the layout", async () => {
      await cluster.raiseLevel();
      const change = new LayoutChange(cluster.nodes, '--gather *,-staging --partitions 3');
      await change.run({ env: settings });
      await change.expectSameHistory();
      await change.verify();
    });
  });
}
