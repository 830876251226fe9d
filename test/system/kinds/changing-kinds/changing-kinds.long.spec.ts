import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { withClientOptions } from '@metad/metactl/kinds/typescript.js';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, patienceFor, patienceMs, pause } from '../../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  newestRelease,
} from '../../../fixtures/releases.js';
import { Load } from './load.js';
import {
  contractedData,
  declarationsOf,
  expandedData,
  newerData,
  olderData,
  type Expected,
} from './versions.js';

// A kind is expanded, rolled back, expanded and contracted on three nodes, and a node dies in each
// change. Meanwhile a writer on the client of the newest release and a current one take turns at the
// same records, beside a reconciler, a list and a user's SQL view. The tests are the steps, in order.

/** The number of records that only the changes of the kind rewrite. */
const recordCount = Number(process.env['METAD_CHANGED_RECORDS'] ?? 600);
/** A small run kills at the start of a step, which may end before it reports any progress. */
const doneBeforeKill = recordCount < 5_000 ? 0 : recordCount / 3;
const projectSize = 20;
const hourMs = 3_600_000;
jest.setTimeout(patienceFor(recordCount / 5_000));

const { commit } = newestRelease;
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();

describeWith(missing, 'a kind that changes under old and new applications', () => {
  let cluster: TestCluster;
  let oldClient;

  beforeAll(async () => {
    const release = await buildRelease(commit);
    const { MetadClient } = await import(pathToFileURL(release.client).href);
    cluster = await TestCluster.start({ nodes: 3, database: true, env: SPREAD });
    const { url: servers, prefix: subjectPrefix } = cluster.broker;
    oldClient = await MetadClient.connect({
      servers,
      subjectPrefix,
      namespace: 'prod',
      timeoutMs: patienceMs,
    });
  }, buildTimeoutMs);

  afterAll(async () => {
    await oldClient?.close();
    await cluster?.close();
  });

  async function metactl(...args: string[]): Promise<string> {
    const { code, out, err } = await cluster.metactl(args);
    if (code !== 0) throw new Error(`metactl ${args.join(' ')} exited with ${code}: ${err}${out}`);
    return out;
  }

  describe('with kills', () => {
    const kind = 'shaken';
    const { first, expanded, rolledBack, contracted } = declarationsOf(kind);
    const load = new Load();
    const records = new Map<string, Expected>();
    const add = (project: string): Expected => {
      const record = { project, name: `db${records.size}`, writes: 1 };
      records.set(record.name, record);
      return record;
    };
    const resting = Array.from({ length: recordCount }, (_, at) =>
      add(`p${Math.floor(at / projectSize)}`),
    );
    /** A writer takes a record out of this queue while it changes the record. */
    const writable = Array.from({ length: 15 }, (_, at) => add(`busy${at}`));
    const spanning = add('spanning');
    const reconcilerCalls = new Map<string, number>();
    let oldHandle, newHandle, reconciler;

    function startWriter(name: string, client, handle, dataOf: (record: Expected) => object): void {
      const ways = [
        (data) => handle.put(data),
        (data) => handle.patch(data),
        (data) => handle.update(data, (stored) => ({ ...stored, ...data })),
        (data) =>
          client.transaction([handle.steps.update(data, (stored) => ({ ...stored, ...data }))]),
      ];
      load.start(name, async (round) => {
        const record = writable.shift()!;
        expect((await handle.get(record)).data).toMatchObject(dataOf(record));
        await ways[round % ways.length](dataOf({ ...record, writes: record.writes + 1 }));
        record.writes += 1;
        const [field, zone] = [handle === oldHandle ? 'zone' : 'zones', olderData(record).zone];
        const listed = await handle.list({ project: record.project, [field]: zone });
        expect(listed.map(({ data }) => data.name)).toContain(record.name);
        writable.push(record);
        if (round % 10 > 0) return;
        const created = add(record.project);
        await handle.put(dataOf(created));
        writable.push(created);
      });
    }
    const startNewWriter = () =>
      startWriter('the new writer', cluster.client, newHandle, newerData);

    /**
     * The busiest node dies in the given step, or else right after the change. The function asks a
     * node that survives, because a request of metactl to the victim would have to time out.
     */
    async function applyAndKill(written: object, killStep: string): Promise<void> {
      const victim = await cluster.busiest();
      const survivor = cluster.nodes.find((node) => node !== victim)!;
      const show = () => cluster.admin(survivor, 'kind.show', { kind });
      const before = await show();
      const waitFor = async (step: string | null) => {
        for (; ; await pause(50)) {
          const shown = await show();
          const hasEnded = shown.state === 'ready' && shown.generation > before.generation;
          if (hasEnded || (shown.progress?.step === step && shown.progress.done >= doneBeforeKill))
            return shown;
        }
      };
      const submit = async () =>
        expect(await cluster.admin(survivor, 'kind.apply', { written })).not.toHaveProperty(
          'error',
        );
      const kill = async () => {
        await waitFor(killStep);
        await cluster.kill(victim);
        await cluster.start(victim);
      };
      await Promise.all([submit(), kill()]);
      const after = await waitFor(null);
      expect([after.refused, after.written]).toEqual([undefined, written]);
      await submit(); // Like metactl, wait until every node has the declaration.
    }

    /** Compares the records with their acknowledged writes. Running writers check their own. */
    async function expectRecords(
      dataOf: (record: Expected) => object,
      expected = resting,
    ): Promise<void> {
      await load.runRounds(8);
      expect(load.errors).toEqual([]);
      const listed = new Map();
      for await (const { data } of newHandle.each()) listed.set(data.name, data);
      for (const record of expected) {
        const { generation, observedGeneration, status, ...data } = listed.get(record.name) ?? {};
        expect([data, status, observedGeneration]).toEqual([
          dataOf(record),
          { address: data.hostname },
          generation,
        ]);
      }
    }

    async function expectHostnamesTaken(holders: readonly Expected[]): Promise<void> {
      for (const holder of holders) {
        await expect(
          newHandle.put({ ...newerData(holder), project: 'other' }),
        ).rejects.toMatchObject({ details: { rule: 'unique' } });
      }
    }

    beforeAll(async () => {
      const file = join(cluster.folder, `${kind}.json`);
      writeFileSync(file, JSON.stringify(first));
      await metactl('kind', 'apply', '-f', file);
      oldHandle = oldClient.kind(parseKindDeclaration(first, []));
      newHandle = cluster.client.kind(withClientOptions(parseKindDeclaration(expanded, [])));
      const unwritten = records.values();
      const fill = async () => {
        for (const record of unwritten) await oldHandle.put(olderData(record), { brief: true });
      };
      await Promise.all(Array.from({ length: 128 }, fill));

      // A new leadership or a resync would call the handler for every record.
      const options = { name: kind, concurrency: 128, ttlMs: hourMs, resyncMs: 24 * hourMs };
      const onError = (error) => load.errors.push(`the reconciler: ${error.stack}`);
      reconciler = cluster.client.reconcile(
        withClientOptions(parseKindDeclaration(first, [])),
        { ...options, onError },
        {
          reconcile({ data }) {
            reconcilerCalls.set(data.name, (reconcilerCalls.get(data.name) ?? 0) + 1);
            return { status: { address: data.hostname } };
          },
        },
      );
      await eventually('the reconciler leads', () => reconciler.status().isLeader);
      await reconciler.idle();
      await expectRecords(olderData);

      startWriter('the old writer', oldClient, oldHandle, olderData);
      const hostnamesOf = (rows) => rows.map(({ hostname }) => hostname).sort();
      const hostnames = hostnamesOf(resting.slice(0, projectSize).map(olderData));
      load.start('the list', async () => {
        const listed = await oldHandle.list({ project: 'p0' });
        expect(hostnamesOf(listed.map(({ data }) => data))).toEqual(hostnames);
      });
      // The contraction drops a column that the view uses.
      await cluster.rows(
        'n1',
        `CREATE VIEW public.${kind}_report AS SELECT hostname FROM ${kind} WHERE namespace = 'prod' AND project = 'p0'`,
      );
      load.start('the view', async () => {
        expect(hostnamesOf(await cluster.rows('n1', `TABLE public.${kind}_report`))).toEqual(
          hostnames,
        );
      });
    });

    afterAll(async () => {
      await load.stop();
      await reconciler?.close();
    });

    it('expands', async () => {
      await applyAndKill(expanded, 'check');
      startNewWriter();
      await expectRecords(expandedData);
      await expectHostnamesTaken(resting.slice(-3));
    });

    it('rolls back', async () => {
      await load.stop(['the new writer']);
      await applyAndKill(rolledBack, 'rewrite');
      await expectRecords(olderData);
      const twin = { ...olderData(resting[0]), project: 'other', name: 'twin' };
      await oldHandle.put(twin, { dryRun: true });
    });

    it('expands again', async () => {
      await applyAndKill(expanded, 'rewrite');
      startNewWriter();
      await expectRecords(expandedData);
    });

    it('contracts, between the read and the put of the new application', async () => {
      await load.stop(['the old writer']);
      const { data } = await newHandle.get(spanning);
      expect(data).toMatchObject(expandedData(spanning));
      await applyAndKill(contracted, 'rewrite');
      spanning.writes += 1;
      await newHandle.put({ ...data, ...newerData(spanning) });
      await expect(oldHandle.patch(olderData(spanning))).rejects.toMatchObject({
        details: { rule: 'dropped-field' },
      });
      await expectRecords(contractedData);
    });

    it('has every acknowledged value, and holds exactly the current hostnames', async () => {
      await load.stop();
      await eventually('the written records are reconciled', async () => {
        for (const record of [...writable, spanning]) {
          const { data } = await newHandle.get(record);
          expect(data.observedGeneration).toBe(data.generation);
        }
        return true;
      });
      await expectRecords(contractedData, [...records.values()]);
      await expectHostnamesTaken(writable);
      for (const record of writable) {
        const earlier = Array.from({ length: record.writes }, (_, writes) =>
          newerData({ ...record, project: 'other', writes }),
        );
        await Promise.all(earlier.map((data) => newHandle.put(data, { dryRun: true })));
      }
    });

    it('has woken the reconciler for no rewrite', async () => {
      await reconciler.idle();
      expect(resting.filter(({ name }) => reconcilerCalls.get(name) !== 1)).toEqual([]);
    });

    it('has equal replicas, and a table that equals its rebuild', async () => {
      await cluster.settled();
      await cluster.jobsEnded();
      expect(
        JSON.parse(await metactl('projection', 'rebuild', kind, '--source', 'log', '-o', 'json')),
      ).toMatchObject({
        state: 'done',
        report: { activated: true, equalsLive: true },
      });
      await metactl('check', 'digest');
    });
  });
});
