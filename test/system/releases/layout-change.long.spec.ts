import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseAllDocuments } from 'yaml';
import { parseLogPosition } from '@metad/contract';
import { missingGo } from '../../cluster/process/go-build.js';
import { expectMetactl, LayoutChange } from '../../fixtures/cluster/layout-change.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import { README_KINDS, readmeKindsWithoutCommands } from '../../fixtures/readme-kinds.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
  releaseNamed,
} from '../../fixtures/releases.js';
import { GoProbe } from '../go/go-probe.js';
import { Cluster, members } from './cluster.js';
import { storeDataSet } from './data-set.js';
import {
  observeQueries,
  observeSql,
  withoutAllowedChanges,
  withoutNewFences,
} from './observations.js';

// Release 0.6 could only spread its namespaces. The tests share one cluster, and run in order.

const { commit, featureLevel } = releaseNamed('0.6');
const missing = missingHistory(commit) ?? missingGo() ?? missingNatsServer() ?? missingPostgres();

const slots = 1_000_000;
const tenants = Array.from({ length: 8 }, (_, at) => `t${at}`);

const put = (tenant, cell = 'eu-1') => ({
  command: 'PutPlacement',
  data: { tenant, cell, size: 1 },
});
const byId = (records) =>
  Object.fromEntries([...records].map(({ id, version, data }) => [id, { version, data }]));
const withoutPositions = (value) =>
  JSON.parse(JSON.stringify(value), (name, field) =>
    ['partition', 'index', 'step', 'position'].includes(name) ? undefined : field,
  );

/** Keeps creating `count` placements at a time, and records the outcome of each call. */
class Writer {
  readonly calls = [];
  private isStopped = false;
  private readonly writing;

  constructor(client, name, count, pace) {
    this.writing = this.write(client, name, count, pace);
  }

  /** Waits for a further call whose error, or lack of one, satisfies `isWanted`. */
  async waitForCall(isWanted) {
    const { length } = this.calls;
    await eventually('a writer has the outcome', () =>
      this.calls.slice(length).some(({ error }) => isWanted(error)),
    );
  }

  async stop() {
    this.isStopped = true;
    await this.writing;
  }

  private async write(client, name, count, pace) {
    while (!this.isStopped) {
      const ids = Array.from({ length: count }, (_, at) => `${name}-${this.calls.length}-${at}`);
      const commands = ids.map((id) => put(id));
      const { command, data } =
        count === 1 ? commands[0] : { command: 'Transaction', data: { commands } };
      const error = await client.command(command, data, { timeoutMs: 3_000 }).then(
        () => null,
        (cause) => cause,
      );
      this.calls.push({ ids, error });
      await Promise.all([pause(10), pace.next()]);
    }
  }
}

describeWith(missing, 'a cluster of release 0.6 that is upgraded and gathered', () => {
  const pace = new LoadPace();
  let release, newest, cluster, change, data, client, oldClient, caches, go, before;
  let writers = [];

  const metactl = (line) => expectMetactl(cluster.nodes, line);
  const waitForWrites = () =>
    Promise.all(writers.map((writer) => writer.waitForCall((error) => error === null)));

  async function listPlacements() {
    const records = [];
    const options = { consistency: 'linearizable' };
    for await (const record of client.each('ListPlacements', {}, options)) records.push(record);
    return byId(records);
  }

  async function expectCachesToEqualRecords() {
    const records = await listPlacements();
    await eventually('the caches equal the records', async () => {
      for (const cache of caches) expect(byId(cache.all())).toEqual(records);
      for (const cache of ['plain', 'bounded', 'notified'])
        expect((await go.read(`prod/${cache}`)).records).toEqual(records);
      return true;
    });
  }

  async function observeAsOf() {
    const views = Object.entries(await observeSql(cluster, data));
    const placements = `SELECT * FROM placement_as_of('${change.pausedAt}') ORDER BY tenant`;
    return withoutPositions({
      ...Object.fromEntries(views.filter(([name]) => name.endsWith('_as_of'))),
      placements: await cluster.sql(placements),
    });
  }

  /** Applies the README's kinds without their rule and their command. A script then damages the placements. */
  async function storePlacements() {
    const [cell, placement] = parseAllDocuments(readmeKindsWithoutCommands());
    placement.deleteIn(['fields', 'size', 'consumes']);
    for (const kind of [cell, placement]) {
      const reply = await cluster.nodes.admin('_any', 'kind.apply', { written: kind.toJS() });
      expect(reply.error).toBeUndefined();
    }
    for (const name of ['eu-1', 'eu-2']) await oldClient.command('PutCell', { cell: name, slots });
    for (const tenant of [...tenants, 'deleted'])
      await oldClient.command('PutPlacement', put(tenant).data);

    const script = { meta: { actor: 'script' } };
    const commands = tenants.map((tenant) => put(tenant, 'eu-2'));
    const { position } = await oldClient.command('Transaction', { commands }, script);
    expect(parseLogPosition(position).indexes.size).toBe(2);
    await oldClient.command('DeletePlacement', { tenant: 'deleted' }, script);
  }

  beforeAll(async () => {
    release = await buildRelease(commit);
    newest = await buildRelease(newestRelease.commit);
    cluster = await Cluster.open();
    await GoProbe.build(cluster.nodes.folder);
  }, 2 * buildTimeoutMs);

  beforeAll(async () => {
    await cluster.start(release);
    oldClient = await cluster.connect(release);
    data = await storeDataSet(cluster, release, oldClient, featureLevel);
    await storePlacements();
  });

  beforeAll(async () => {
    await oldClient.close();
    await cluster.nodes.stop(...members);
    await cluster.start(currentBuild);
    oldClient = await cluster.connect(newest);
    client = await cluster.connect(currentBuild);
    caches = [oldClient.cache('placement')];
    writers = Object.entries({ old: oldClient, new: client }).flatMap(([name, sender]) =>
      [1, 3].map((count) => new Writer(sender, `${name}-${count}`, count, pace)),
    );
  });

  beforeAll(async () => {
    await cluster.raiseLevel();
    caches.push(client.cache('placement', { maxStaleMs: 3_000, reader: 'router' }));
    go = new GoProbe(cluster.nodes.folder, cluster.nodes.broker.url, ['-max-stale=3s', 'prod']);
    change = new LayoutChange(cluster.nodes, '--gather *');
  });

  afterAll(async () => {
    await Promise.all(writers.map((writer) => writer.stop()));
    await go?.kill();
    await cluster?.close();
  });

  describe('during the pause', () => {
    beforeAll(async () => {
      await waitForWrites();
      await change.pause();
      before = { queries: await observeQueries(client, data), asOf: await observeAsOf() };
      await change.restore();
    });

    it('refuses plain writes and transactions', async () => {
      for (const writer of writers)
        await writer.waitForCall((error) => error?.details?.limit === 'writesPaused');
    });

    it('serves the Node and Go caches, also those with a bound', expectCachesToEqualRecords);
  });

  describe('afterwards', () => {
    beforeAll(async () => {
      await change.exchangeDirectories();
      await pace.slowlyDuring(change.startNodes());
      await waitForWrites();
      await Promise.all(writers.map((writer) => writer.stop()));
    });

    it('has every acknowledged write, no refused one, and no partial transaction', async () => {
      const records = await listPlacements();
      const wrong = writers
        .flatMap(({ calls }) => calls)
        .filter(({ ids, error }) => {
          const found = ids.filter((id) => id in records).length;
          return found === 0 ? error === null : found < ids.length || error?.definite;
        });
      expect(wrong).toEqual([]);
    });

    it('brings the caches up to date', expectCachesToEqualRecords);

    it('has the same history, in one partition per namespace', async () => {
      await change.expectSameHistory();
      expect(
        await cluster.sql(
          'SELECT DISTINCT count(DISTINCT partition) FROM change GROUP BY namespace',
        ),
      ).toEqual([{ count: '1' }]);
      expect(await observeAsOf()).toEqual(before.asOf);
    });

    it('gives the same answers, apart from positions and new fences', async () => {
      const answers = withoutPositions(await observeQueries(oldClient, data));
      for (const [question, earlier] of Object.entries(withoutPositions(before.queries))) {
        const isCurrent = !/ (GetHistory|GetAsOf|ChangedSince) /.test(question);
        const later = withoutNewFences(answers[question], earlier, isCurrent);
        expect([question, withoutAllowedChanges(later, earlier)]).toEqual([question, earlier]);
      }
    });

    it('undoes an earlier mistake, and its transaction as a whole', async () => {
      const undo = `undo -n prod --since ${data.midpoint} --actor script`;
      expect(await metactl(`${undo} --kind placement --id t0`)).toContain(
        'covers only part of transaction',
      );
      await metactl(`${undo} --apply --yes --as repair`);
      const records = await listPlacements();
      for (const id of [...tenants, 'deleted']) expect(records[id].data).toEqual(put(id).data);
      await cluster.nodes.settled();
      expect(
        await cluster.sql(
          "SELECT count(*)::int FROM change WHERE actor = 'repair' GROUP BY command_id ORDER BY 1",
        ),
      ).toEqual([{ count: 1 }, { count: tenants.length }]);
    });

    it("gains the README's rule", async () => {
      await metactl(`kind apply -f ${README_KINDS}`);
      const free = slots - Object.keys(await listPlacements()).length;
      const place = (size) => client.command('PutPlacement', { ...put('large').data, size });
      await expect(place(free + 1)).rejects.toMatchObject({
        details: { rule: 'capacity', available: free },
      });
      await place(free);
    });

    it('still enforces unique values, capacity and references, and ends a cascade', async () => {
      for (const [rule, command, fields] of [
        ['unique', 'PutRack', { rack: 'new', serial: 'serial-retired', units: 1 }],
        ['capacity', 'PutBlade', { rack: 'a', name: 'second', units: 4 }],
        ['in-use', 'DeleteRack', { rack: 'c' }],
      ])
        await expect(client.command(command, fields)).rejects.toMatchObject({ details: { rule } });
      await client.command('FinalizePage', { site: 'closing', name: 'index', finalizer: 'cache' });
      await eventually('the cascade ends', () => client.command('DeleteRack', { rack: 'c' }));
    });

    it('passes the verification of its tables and of a new backup', () => change.verify());

    it('retains no copy of the history', () => change.expectNothingRetained());

    it('copies the history to the other nodes, and is healthy', async () => {
      for (const check of ['history', 'health'])
        await eventually(`check ${check} passes`, () => metactl(`check ${check}`));
    });

    it.each([
      ['the restored node', 'n1'],
      ['a node that joined after the restore', 'n3'],
    ])('lets %s refill an empty database', async (_name, filler) => {
      await cluster.nodes.stop(...members);
      await cluster.sql('DROP SCHEMA metad CASCADE');
      // n2 only completes the majority.
      cluster.nodes.launch('n2', { env: { DATABASE_URL: '' } });
      await cluster.nodes.start(filler);
      await eventually('the tables are filled', async () => {
        const rows = await cluster.sql("SELECT FROM change WHERE record_id = 'large'");
        return rows.length > 0;
      });
      await cluster.nodes.settled();
      await change.expectSameHistory();
      // Only an existing view keeps an empty column for a dropped field.
      const disks = before.asOf.disk_as_of.map(({ gb: _dropped, ...row }) => row);
      expect(await observeAsOf()).toEqual({ ...before.asOf, disk_as_of: disks });
      await metactl(`projection verify --all --node ${filler}`);
    });
  });
});
