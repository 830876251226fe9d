// @covers libs/contract libs/state-machine migrations
import { randomUUID } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient, RecordCache, ResourceRecord, Watch, WatchMessage } from '@metad/client';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { LayoutChange } from '../../fixtures/cluster/layout-change.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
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
  storeRecords,
  type DataSet,
} from './data-set.js';
import {
  observeMetactl,
  observeQueries,
  observeSql,
  withoutAllowedChanges,
  withoutNewFences,
  type Observations,
} from './observations.js';

// A release stores a data set on three nodes. The current code then opens the same data directories
// and SQL schema, and serves the release's client and metactl. The tests share that cluster and run
// in order: those that only read come first, and the restores come last.

const missingServers = missingNatsServer() ?? (await missingPostgres());
const leased = { tenantId: 'acme', resourceId: 'leased' };
const transferred = { tenantId: 'acme', resourceId: 'transferred' };

const hostKind = {
  kind: 'host',
  about: 'Hosts',
  key: ['host'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: {
    host: { type: 'id', pattern: '^[a-z]+$' },
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
  },
};
const guestKind = {
  kind: 'guest',
  about: 'Guests',
  key: ['host', 'name'],
  parent: { kind: 'host', by: ['host'], required: true },
  fields: { cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
};

/** Compares one answer at a time, so that a failure names its question. */
function expectUnchanged(later: Observations, earlier: Observations): void {
  for (const [question, answer] of Object.entries(earlier)) {
    expect({ [question]: withoutAllowedChanges(later[question], answer) }).toEqual({
      [question]: answer,
    });
  }
}

/** Reads up to and including the first message with this event name, and closes the watch. */
async function readUntil(watch: Watch, event: string): Promise<WatchMessage[]> {
  const messages = [];
  for await (const message of watch) {
    messages.push(message);
    if (message.event === event) break;
  }
  return messages;
}

for (const { name: releaseName, commit, featureLevel } of testedReleases) {
  const hasLevel3 = Number(featureLevel) >= 3;
  const hasLevel4 = Number(featureLevel) >= 4;
  const hasLevel5 = Number(featureLevel) >= 5;
  const hasLevel7 = Number(featureLevel) >= 7;
  const hasLevel8 = Number(featureLevel) >= 8;
  const missing = missingHistory(commit) ?? missingServers;

  describeWith(missing, `after an upgrade from release ${releaseName}`, () => {
    let release: Build;
    let brokers: JetStreamBrokers;
    let cluster: Cluster;
    let settings: NodeJS.ProcessEnv;
    /** The release's client. It stays connected during the upgrade, and so does its cache. */
    let oldClient: MetadClient;
    let oldCache: RecordCache<ResourceRecord>;
    let client: MetadClient;
    let data: DataSet;
    let before: Record<'queries' | 'sql' | 'metactl', Observations> & { audit: Row[] };

    const metactl = <Output = Row>(line: string) => cluster.metactl<Output>(currentBuild, line);
    const oldMetactl = <Output = Row>(line: string) => cluster.metactl<Output>(release, line);
    const listAudit = (build: Build) => cluster.metactl<Row[]>(build, 'audit list --limit 1000');
    const waitForTables = (position: string) =>
      eventually('the tables are up to date', async () => {
        const [row] = await cluster.sql(`SELECT wait_for('${position}', '5 seconds') AS reached`);
        return row?.['reached'] === true;
      });
    const replicasAreEqual = () =>
      eventually('the replicas are equal', () => metactl('check digest'));

    const waitForBucket = () =>
      eventually('the bucket equals the records', async () => {
        const { items } = await oldClient.in('gathered').query('ListAccounts', {});
        const records = Object.fromEntries(items.map((record) => [record.id, record]));
        expect(await brokers.values('accounts')).toEqual(records);
        return Object.keys(records);
      });

    /** Lets a current client wait for a lock of the release's client while `action` runs. */
    async function passLockToCurrentClient(action?: () => Promise<unknown>): Promise<void> {
      const current = (await cluster.connect(currentBuild)).in('queue');
      const held = await oldClient.in('queue').lock('passed', { ttlMs: 120_000 });
      expect(await current.tryLock('passed')).toBeNull();
      const waiting = current.lock('passed');
      await action?.();
      await held.release();
      expect((await waiting).fence).toBeGreaterThan(held.fence);
      await current.close();
    }

    /** Below feature level 5, the current client must repeat a put without `knownFields`. */
    async function expectPutOfNewTypes(): Promise<void> {
      const { declaration } = await cluster.nodes.admin('_any', 'kind.show', { kind: 'gpu-pool' });
      const { price: _unknown, ...fields } = declaration.fields;
      const known = { region: 'eu-9', pool: 'p', size: 1, state: 'ready' };
      const pool = { ...known, price: 2 };
      for (const isStep of [false, true]) {
        const current = await cluster.connect(currentBuild);
        const pools = current.kind({ ...declaration, fields, keepUnknownFields: true });
        await pools.find(pool); // The client loads the partition map, and then calls the leader.
        const options = { dryRun: true };
        const put = () =>
          isStep ? current.batch([pools.steps.put(pool)], options) : pools.put(pool, options);
        for (const { events } of await Promise.all([put(), put(), put()])) {
          expect(events).toMatchObject([{ data: known }]);
          expect(events[0].data.price).toBe(hasLevel5 ? undefined : pool.price);
        }
        await current.close();
      }
    }

    /** A node of the release must reject the options of release 0.5, and not ignore them. */
    async function expectNewOptionsRejected(): Promise<void> {
      const current = await cluster.connect(currentBuild);
      const filter = { node: { in: ['a', 'b'] } };
      const step = { command: 'EvictTenant', data: { tenantId: 'missing' }, ifExists: true };
      for (const [field, call] of [
        ['node', () => current.query('ListResources', filter)],
        ['node', () => current.cache('resource', { filter }).ready()],
        ['sort', () => current.query('ListResources', { sort: 'createdAt' })],
        ['ifExists', () => current.command(step.command, step.data, { ifExists: true })],
        ['ifExists', () => current.batch([step])],
      ]) {
        await expect(call()).rejects.toMatchObject({
          code: 'INVALID_ARGUMENT',
          message: expect.stringContaining(field),
        });
      }
      await current.close();
    }

    /** The output of `from-crd` has an API group, which needs feature level 5. */
    async function expectApiGroupLeftOut(): Promise<void> {
      const kind = { kind: 'pond', apiGroup: 'example.org', about: 'Ponds', key: ['name'] };
      writeFileSync(join(cluster.nodes.folder, 'pond.json'), JSON.stringify(kind));
      expect(
        await cluster.tryMetactl(currentBuild, 'kind apply -f pond.json --dry-run'),
      ).toMatchObject({
        code: 0,
        err: expect.stringContaining('the API group of pond is not recorded'),
      });
    }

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
      if (hasLevel3) await passLockToCurrentClient();
      if (!hasLevel5) await expectApiGroupLeftOut();
      data = await storeDataSet(cluster, release, oldClient, Number(featureLevel));
      await expectPutOfNewTypes();
      if (!hasLevel5) await expectNewOptionsRejected();
    });

    beforeAll(async () => {
      oldCache = oldClient.cache('resource', {
        indexes: { node: ({ data }) => data.node },
        ...(hasLevel8 && { reader: 'owners' }),
      });
      await oldCache.ready();
      await waitForTables(data.position);
      if (hasLevel7) expect(await waitForBucket()).toEqual(['ann', 'bob']);
      await cluster.sql('CREATE VIEW public.owners AS SELECT resource_id, owner FROM resource');
      before = {
        queries: await observeQueries(oldClient, data),
        sql: await observeSql(cluster, data),
        metactl: await observeMetactl(cluster, release, data),
        audit: await listAudit(release),
      };
    });

    beforeAll(async () => {
      // One node crashes, so the current code also opens a log that was not closed.
      await cluster.nodes.kill('n3');
      await cluster.nodes.stop('n1', 'n2');
      await cluster.start(currentBuild, settings);
      client = await cluster.connect(currentBuild);
    });

    afterAll(() => cluster?.close());

    describe('the stored data', () => {
      it('gives the same records, versions, fences, history and lists to both clients', async () => {
        expect(before.queries[`prod GetResource ${JSON.stringify(transferred)}`]).toMatchObject({
          item: { owner: 'worker-2', fence: expect.any(Number) },
        });
        expect(oldClient.constructor).not.toBe(client.constructor);
        expectUnchanged(await observeQueries(client, data), before.queries);
        expectUnchanged(await observeQueries(oldClient, data), before.queries);
        await replicasAreEqual();
      });

      it('gives the same rows and column types in SQL', async () => {
        for (const rows of Object.values(before.sql)) {
          expect(Object.keys(rows as object)).not.toHaveLength(0);
        }
        await waitForTables(data.position);
        expectUnchanged(await observeSql(cluster, data), before.sql);
      });

      it('gives the same kinds, quotas, jobs and status to the current metactl', async () => {
        expect(before.metactl['job list --node n1']).toContainEqual(
          expect.objectContaining({ jobId: data.rebuildJobId, state: 'done' }),
        );
        expectUnchanged(await observeMetactl(cluster, currentBuild, data), before.metactl);
      });

      it("gives the same kinds, quotas, jobs and status to the release's metactl", async () => {
        expectUnchanged(await observeMetactl(cluster, release, data), before.metactl);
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
          expect(await metactl(`projection rebuild ${String(name)} --node n1`)).toMatchObject({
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

      it('takes puts with newly generated types before the level is raised', expectPutOfNewTypes);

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

    describe("the release's client", () => {
      it('gets the same replies to every command', async () => {
        const summarize = (name: string, { events, record }: DataSet['accepted'][0]['reply']) => ({
          name,
          events,
          record: record && { id: record.id, owner: record.owner, data: record.data },
        });
        const fresh = oldClient.in('fresh');
        const replies: unknown[] = [];
        await storeRecords(async (name, fields, options) => {
          const reply = await fresh.command(name, fields, options);
          replies.push(summarize(name, reply));
          return reply;
        });
        const released = data.accepted.filter(({ namespace }) => namespace === 'staging');
        expect(replies).toEqual(released.map(({ name, reply }) => summarize(name, reply)));
      });

      it('reads its own writes and understands rejections', async () => {
        const session = oldClient.newSession().in('fresh');
        const key = { tenantId: 'acme', resourceId: 'session' };
        const { record } = await session.command('AssignResource', { ...key, node: 'node-s' });
        const options = { consistency: 'session' } as const;
        expect(await session.query('GetResource', key, options)).toMatchObject({ item: record });
        expect(await session.query('ListResources', { node: 'node-s' }, options)).toMatchObject({
          items: [record],
        });
        await expect(
          session.command('AssignResource', { ...key, node: 'x' }, { expect: { absent: true } }),
        ).rejects.toMatchObject({ code: 'PRECONDITION_FAILED', definite: true });
        await expect(session.command('EvictTenant', { tenantId: 'acme' })).rejects.toMatchObject({
          code: 'RULE_VIOLATED',
          details: { rule: 'removed-without-dependents' },
        });
      });

      it('watches from a snapshot, and from a position of the release', async () => {
        const snapshot = oldClient.watch({ kind: 'shard-map' }, { from: 'snapshot' });
        const ids = (await readUntil(snapshot, 'snapshot-end')).flatMap((message) =>
          message.event === 'snapshot' ? message.record.id : [],
        );
        expect(ids.sort()).toEqual(['orders', 'users']);

        const commandId = randomUUID();
        const meta = { actor: 'mover' };
        await oldClient.command(
          'PlaceTenant',
          { tenantId: 'acme', cell: 'eu-3' },
          { commandId, meta },
        );
        const resumed = oldClient.watch({ kind: 'tenant' }, { from: data.position });
        expect(await readUntil(resumed, 'change')).toMatchObject([
          { type: 'TenantPlaced', commandId, actor: 'mover', record: { data: { cell: 'eu-3' } } },
        ]);
      });

      it('keeps a cache up to date that was opened before the upgrade', async () => {
        await oldClient.command('ReleaseResource', { tenantId: 'acme', resourceId: 'batched' });
        await oldClient.command('AssignResource', { ...transferred, node: 'node-z' });
        await eventually('the cache has the move', () => oldCache.by('node', 'node-z').length > 0);
        const { items } = await client.query('ListResources', {});
        const cached = [...oldCache.all()].sort((a, b) => a.id.localeCompare(b.id));
        expect(cached).toEqual(withoutAllowedChanges(items, cached));
        if (hasLevel8)
          expect(await client.waitForReaders('resource', { expect: ['owners'] })).toMatchObject({
            covered: [{ answered: 1 }],
          });
        await oldCache.close();
      });
    });

    describe("the release's metactl", () => {
      it('sends commands, and exits with code 4 when one is rejected', async () => {
        const place = 'cmd PlaceTenant -n cli --set tenantId=acme cell=eu-1 --expect absent';
        expect(await oldMetactl(place)).toMatchObject({ record: { data: { cell: 'eu-1' } } });
        expect(await cluster.tryMetactl(release, place)).toMatchObject({
          code: 4,
          err: expect.stringContaining('PRECONDITION_FAILED'),
        });
      });

      it('exports and imports records', async () => {
        const exported = 'export tenants resources -n staging --as commands --file export.ndjson';
        expect(await cluster.tryMetactl(release, exported)).toMatchObject({ code: 0 });
        const file = join(cluster.nodes.folder, 'export.ndjson');
        writeFileSync(file, readFileSync(file, 'utf8').replaceAll('"staging"', '"copy"'));
        expect(await cluster.tryMetactl(release, 'import export.ndjson')).toMatchObject({
          code: 0,
        });
        const contents = async (namespace: string) => {
          const { items } = await client.in(namespace).query('ListResources', {});
          return items.map(({ data }) => data);
        };
        expect(await contents('copy')).toHaveLength(4);
        expect(await contents('copy')).toEqual(await contents('staging'));
      });

      it('applies and removes a kind', async () => {
        const declaration = { kind: 'lock', about: 'Locks', key: ['name'], owner: true };
        writeFileSync(join(cluster.nodes.folder, 'lock.json'), JSON.stringify(declaration));
        expect(await oldMetactl('kind apply -f lock.json')).toMatchObject([{ kind: 'lock' }]);
        expect(await oldClient.command('PutLock', { name: 'a' })).toMatchObject({
          record: { kind: 'lock', id: 'a' },
        });
        await oldMetactl('kind remove lock --with-records --yes --no-backup');
        expect(await metactl('kind list')).not.toContainEqual(
          expect.objectContaining({ kind: 'lock' }),
        );
      });

      it('administers nodes, quotas, projections and the audit', async () => {
        expect(await oldMetactl('node drain n2')).toMatchObject({ state: 'drained' });
        expect(await oldMetactl('node undrain n2')).toMatchObject({ state: 'serving' });
        expect(await oldMetactl('quota set cli --records 5')).toMatchObject([
          { namespace: 'cli', quota: { records: 5 } },
        ]);
        const job = await oldMetactl('projection rebuild tenant --node n1');
        expect(await oldMetactl(`job show ${String(job['jobId'])} --node n1`)).toMatchObject({
          state: 'done',
          report: { equalsLive: true },
        });
        expect(await oldMetactl('projection verify tenant --node n1')).toMatchObject({
          report: { verification: { equal: true } },
        });
        expect(await oldMetactl('dead-letter list')).toEqual([]);
        expect(await oldMetactl('audit verify')).toContainEqual(
          expect.objectContaining({ kind: 'administration', fault: null }),
        );
        for (const check of ['health', 'lag', 'digest']) {
          await eventually(`check ${check} passes`, () => oldMetactl(`check ${check}`));
        }
      });

      it('makes a backup that the current code can replay', async () => {
        const { incarnation, until } = await oldMetactl('backup create second-backup');
        expect(await metactl('backup verify second-backup --replay')).toMatchObject({
          incarnation,
          until,
        });
      });
    });

    if (hasLevel4)
      it('still enforces the unique values, capacity and finalizers of the release', async () => {
        const reuseSerial = () =>
          oldClient.command('PutRack', { rack: 'new', serial: 'serial-retired', units: 1 });
        await expect(reuseSerial()).rejects.toMatchObject({ details: { rule: 'unique' } });
        await oldClient.command('FinalizeRack', { rack: 'retired', finalizer: 'power' });
        expect(await reuseSerial()).toMatchObject({ record: { id: 'new' } });
        await expect(
          oldClient.command('PutBlade', { rack: 'a', name: 'second', units: 4 }),
        ).rejects.toMatchObject({ details: { rule: 'capacity' } });
      });

    if (hasLevel5)
      it('still enforces the references, checks, pairs and cascades of the release', async () => {
        const patchSite = (data) => oldClient.command('PatchSite', { site: 'shop', ...data });
        await expect(patchSite({ rack: 'none' })).rejects.toMatchObject({
          details: { rule: 'reference-exists' },
        });
        await expect(patchSite({ gb: 1 })).rejects.toThrow('a site cannot shrink');
        expect(await patchSite({ gb: 3 })).toMatchObject({ record: { data: { mb: 3072 } } });

        const deleteRack = () => oldClient.command('DeleteRack', { rack: 'c' });
        await expect(deleteRack()).rejects.toMatchObject({ details: { rule: 'in-use' } });
        const page = { site: 'closing', name: 'index', finalizer: 'cache' };
        await oldClient.command('FinalizePage', page);
        await eventually('the cascade ends and releases the rack', deleteRack);
      });
    else it('accepts a kind from a CRD before the feature level is raised', expectApiGroupLeftOut);

    if (hasLevel7)
      it('still enforces the capacity of references, seals values and writes the bucket', async () => {
        const accounts = oldClient.in('gathered').kind(accountKind);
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
        const gathered = oldClient.in('gathered');
        await expect(
          gathered.command('PutContract', { name: 'new', cell: 'small', signed: false }),
        ).rejects.toThrow('cell-is-large');
        await expect(
          gathered.command('PatchContract', { name: 'final', terms: 'changed' }),
        ).rejects.toThrow('signed-is-final');
      });

    if (!hasLevel4)
      it('rejects managed fields and key patterns before the feature level is raised', async () => {
        const {
          kind,
          about,
          key,
          fields: { host, ...capacity },
        } = hostKind;
        for (const options of [{ reconciled: true }, { fields: { host } }, { fields: capacity }]) {
          writeFileSync(
            join(cluster.nodes.folder, 'host.json'),
            JSON.stringify({ kind, about, key, ...options }),
          );
          expect(await cluster.tryMetactl(currentBuild, 'kind apply -f host.json')).toMatchObject({
            code: 4,
            err: expect.stringContaining('requires feature level 4'),
          });
        }
      });

    if (hasLevel3)
      describe('the data of feature level 3', () => {
        it('keeps its rules at the highest feature level', async () => {
          await passLockToCurrentClient(() => metactl('cluster level --raise --no-backup'));
          const acquire = (owner: string) =>
            oldClient.command('_AcquireLock', { ...heldLock, owner });
          const held = data.accepted.find(({ name }) => name === '_AcquireLock');
          await expect(acquire('intruder')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
          expect(await acquire(heldLock.owner)).toMatchObject({ fence: held?.reply.fence });

          await expect(
            oldClient.command('PutCert', { ...certificate, issuer: { name: 'other' } }),
          ).rejects.toMatchObject({ code: 'RULE_VIOLATED' });
          expect(await oldClient.command('PutCert', { ...certificate, name: 'new' })).toMatchObject(
            {
              record: { data: { issuer: { group: 'internal' } } },
            },
          );
          expect(await cluster.sql(`SELECT * FROM history WHERE namespace = 'erased'`)).toEqual([]);
        });

        it("gives the release's client its turns at a lock whose queue is never empty", async () => {
          const fences: number[] = [];
          const takeTurn = async (contender: MetadClient) => {
            const lock = await contender.in('queue').lock('busy');
            fences.push(lock.fence);
            await lock.release();
          };
          let isRunning = true;
          const loops = Array.from({ length: 8 }, async () => {
            const contender = await cluster.connect(currentBuild);
            while (isRunning) await takeTurn(contender);
          });
          try {
            await eventually('the queue is busy', () => fences.length > 16);
            for (let turn = 0; turn < 3; turn += 1) await takeTurn(oldClient);
          } finally {
            isRunning = false;
            await Promise.all(loops);
          }
          expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b));
        });
      });

    if (!hasLevel3)
      describe('locks', () => {
        const key = { group: 'nightly', name: 'lock' };
        const acquire = () =>
          client.in('locks').command('_AcquireLock', { ...key, owner: 'one', ttlMs: dayMs });

        it('are rejected, and have no table, at the feature level of the release', async () => {
          await expect(acquire()).rejects.toMatchObject({
            code: 'RULE_VIOLATED',
            details: { rule: 'feature-level' },
          });
          expect(await cluster.sql(`SELECT to_regclass('_lock') AS view`)).toEqual([
            { view: null },
          ]);
        });

        it('get a table once the level is raised, which is built without a replay', async () => {
          await metactl('cluster level --raise --no-backup');
          const { fence } = await eventually('the lock is acquired', acquire);
          const rows = await eventually('the table has the lock', async () => {
            const found = await cluster.sql('SELECT "group", owner, fence::float8 FROM _lock');
            return found.length > 0 && found;
          });
          expect(rows).toEqual([{ group: 'nightly', owner: 'one', fence }]);
          expect(
            await cluster.sql(`SELECT source FROM projection_version WHERE projection = '_lock'`),
          ).toEqual([{ source: 'snapshot' }]);
        });

        it("appear in neither the release's watches nor its exports", async () => {
          await client.in('locks').command('PlaceTenant', { tenantId: 'a', cell: 'eu-1' });
          // Any node may send the snapshot, including one that has not yet applied the write.
          const snapshot = await eventually('a snapshot has the tenant', async () => {
            const watch = oldClient.in('locks').watch({}, { from: 'snapshot' });
            const messages = await readUntil(watch, 'snapshot-end');
            return messages.length > 1 && messages;
          });
          expect(snapshot).toMatchObject([
            { record: { kind: 'tenant' } },
            { event: 'snapshot-end' },
          ]);
          const exported = await cluster.tryMetactl(release, 'export -n locks');
          expect(exported).toMatchObject({ code: 0, out: expect.not.stringContaining('nightly') });
        });
      });

    it("serves kinds with managed fields to the release's client and metactl", async () => {
      for (const declaration of [hostKind, guestKind]) {
        writeFileSync(join(cluster.nodes.folder, 'managed.json'), JSON.stringify(declaration));
        await oldMetactl('kind apply -f managed.json');
      }
      const session = oldClient.newSession().in('managed');
      const key = { host: 'a' };
      const { record } = await session.command('PutHost', { ...key, cpu: 8 });
      expect(await oldMetactl('cmd PutGuest -n managed --set host=a name=g cpu=3')).toMatchObject({
        record: { id: 'a/g' },
      });
      await expect(
        session.command('PutGuest', { ...key, name: 'big', cpu: 6 }),
      ).rejects.toMatchObject({ details: { rule: 'capacity' } });

      // A record that was read can be written back with its outdated managed fields.
      await session.command('PutHost', { ...record?.data, cpu: 9 });
      const item = { data: { cpu: 9, freeCpu: 6, generation: expect.any(Number) } };
      expect(await session.query('GetHost', key, { consistency: 'session' })).toMatchObject({
        item,
      });
      await eventually('the list has the remainder', async () => {
        expect(await oldMetactl('list hosts -n managed')).toMatchObject([item]);
        return true;
      });
      for (const line of [
        'kind show host',
        'kind types host',
        'get host a -n managed',
        'export -n managed',
      ]) {
        await eventually(`${line} shows the remainder`, async () => {
          expect(await cluster.tryMetactl(release, line)).toMatchObject({
            code: 0,
            out: expect.stringContaining('freeCpu'),
          });
          return true;
        });
      }

      await session.command('DeleteGuest', { ...key, name: 'g' });
      expect(await session.command('DeleteHost', key)).toMatchObject({
        record: { data: { finalizers: ['cloud'] } },
      });
      await session.command('FinalizeHost', { ...key, finalizer: 'cloud' });
      await expect(session.query('GetHost', key, { consistency: 'session' })).rejects.toMatchObject(
        { code: 'NOT_FOUND' },
      );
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
      await eventually('the level is raised', () => metactl('cluster level --raise --no-backup'));
      const change = new LayoutChange(cluster.nodes, '--gather *,-staging --partitions 3');
      await change.run({ env: settings });
      await change.expectSameHistory();
      await change.verify();
    });
  });
}
