import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { missingGo } from '../../cluster/process/go-build.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { connectTo, DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { HeldLink } from '../../fixtures/held-link.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest, whileStopped } from '../../fixtures/process-under-test.js';
import { GoProbe, PLACEMENT_KIND, type Records } from './go-probe.js';

// The Go and the Node caches go through the same failures, in a spread and in a gathered namespace.
// The tests share one cluster, and run in order.

const NAMESPACES = ['spread', 'gathered'];
const NAMES = Array.from({ length: 12 }, (_, at) => `c${at}`);
const maxStaleMs = 1_000;

let folder: string;
let broker: NatsServer;
/** The link between the broker and all caches. The writers do not use it. */
let link: HeldLink;
let cluster: TestCluster;
let go: GoProbe;
let boundChecker: BoundChecker;
const writers = new Map<string, MetadClient<any>>();
const nodeCaches = new Map<string, any>();
const closers: (() => unknown)[] = [];
let round = 0;

const startGo = (port = link.port) =>
  new GoProbe(folder, `nats://127.0.0.1:${port}`, [`-max-stale=${maxStaleMs}ms`, ...NAMESPACES]);

/** After a restore, the ids that were made up to five seconds after the backup count as forgotten. */
const command = (namespace: string, name: string, data: object, options = {}) =>
  eventually(`${name} succeeds`, () => writers.get(namespace).command(name, data, options));

/**
 * Checks that a read of a bounded Go cache has every write that was acknowledged more than the bound
 * before the read began. A slow machine can make reads fail, but cannot make this check fail.
 */
class BoundChecker {
  readonly violations: string[] = [];
  /** The version that each later read must have, by namespace and id. */
  private readonly required = new Map(NAMESPACES.map((one) => [one, new Map<string, number>()]));
  private readonly timers = new Set<Promise<void>>();
  private isStopped = false;
  private readonly reading = this.readUntilStopped();

  recordWrite(namespace: string, id: string, version: number): void {
    const timer = pause(maxStaleMs).then(() => {
      this.required.get(namespace).set(id, version);
      this.timers.delete(timer);
    });
    this.timers.add(timer);
  }

  /** Waits until all recorded writes are older than the bound. */
  async untilRequired(): Promise<void> {
    await Promise.all(this.timers);
  }

  /** Returns the error of the read, if it fails. */
  async check(namespace: string): Promise<string | undefined> {
    const required = [...this.required.get(namespace)];
    const { records = {}, error } = await go.read(`${namespace}/bounded`);
    for (const [id, version] of error ? [] : required) {
      if (!(records[id]?.version >= version))
        this.violations.push(`${namespace}/${id} lacks version ${version} in round ${round}`);
    }
    return error;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.reading;
  }

  private async readUntilStopped(): Promise<void> {
    while (!this.isStopped) {
      await pause(50);
      for (const namespace of NAMESPACES)
        await this.check(namespace).catch((error) => this.violations.push(String(error)));
    }
  }
}

/** Changes the record `marker`, which is never deleted, so its version only grows. */
async function writeMarker(namespace: string): Promise<void> {
  const data = { name: 'marker', cell: `round-${round}` };
  const { version } = await command(namespace, 'PutPlacement', data);
  boundChecker.recordWrite(namespace, 'marker', version);
}

/** Deletes a third of the records, and creates or changes the others. */
async function writeRound({ hasMarker = true } = {}): Promise<void> {
  round += 1;
  const write = (namespace: string, name: string, at: number) =>
    (at + round) % 3 === 0
      ? command(namespace, 'DeletePlacement', { name }, { ifExists: true })
      : command(namespace, 'PutPlacement', { name, cell: `round-${round}` });
  await Promise.all(
    NAMESPACES.flatMap((namespace) => [
      ...NAMES.map((name, at) => write(namespace, name, at)),
      ...(hasMarker ? [writeMarker(namespace)] : []),
    ]),
  );
}

const toRecords = (records: Iterable<any>): Records =>
  Object.fromEntries([...records].map(({ id, version, data }) => [id, { version, data }]));

/** Reads the records with linearizable lookups, which share no code with watches. */
async function clusterRecords(namespace: string): Promise<Records> {
  const lookUp = (name: string) =>
    writers
      .get(namespace)
      .query('GetPlacement', { name })
      .then(
        ({ item }) => [item],
        (error) => {
          if (error.code !== 'NOT_FOUND') throw error;
          return [];
        },
      );
  return toRecords((await Promise.all([...NAMES, 'marker'].map(lookUp))).flat());
}

async function expectCachesToEqualCluster(): Promise<void> {
  for (const namespace of NAMESPACES) {
    const records = await clusterRecords(namespace);
    expect(Object.keys(records)).toHaveLength(9);
    await eventually(`the caches of ${namespace} equal the cluster`, async () => {
      expect(await go.read(`${namespace}/plain`)).toEqual({ records, live: true });
      expect(await go.read(`${namespace}/bounded`)).toEqual({ records, live: true });
      expect((await go.read(`${namespace}/notified`)).records).toEqual(records);
      expect(toRecords(nodeCaches.get(namespace).all())).toEqual(records);
      return true;
    }).catch((cause) => {
      throw new Error(`${cause.message}\n${go.text.slice(-4_000)}`, { cause });
    });
  }
}

describeWith(missingGo() ?? missingNatsServer(), 'the Go and the Node cache', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-go-caches-'));
    await GoProbe.build(folder);
    broker = await NatsServer.start({
      name: 'own',
      directory: folder,
      clientPort: await testPort(),
    });
    link = await HeldLink.listen(broker.port);
    cluster = await TestCluster.start({
      nodes: 3,
      partitions: 4,
      broker: { url: broker.url, ...DEFAULT_NAMES, close: () => broker.stop() },
      env: { METAD_GATHERED_NAMESPACES: 'gathered=3' },
    });
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_KIND });
    const linked = await connectTo(`nats://127.0.0.1:${link.port}`);
    for (const namespace of NAMESPACES) {
      const options = { namespace, timeoutMs: patienceMs };
      const writer = await MetadClient.over(cluster.nats, options);
      const reader = await MetadClient.over(linked, options);
      writers.set(namespace, writer);
      nodeCaches.set(namespace, reader.kind(PLACEMENT_KIND).cache());
      closers.push(
        () => writer.close(),
        () => reader.close(),
      );
    }
    closers.push(() => linked.close());
    go = startGo();
    boundChecker = new BoundChecker();
    await writeRound();
    await expectCachesToEqualCluster();
  });

  afterEach(() => {
    link.heal();
    expect(boundChecker.violations.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    await boundChecker?.stop();
    await go?.kill();
    for (const close of closers) await close();
    await link?.close();
    await (cluster?.close() ?? broker?.stop());
    rmSync(folder, { recursive: true, force: true });
  });

  it('watch all partitions of the spread namespace, and one of the gathered one', () => {
    const partitionsOf = (namespace) => nodeCaches.get(namespace).standing().position.split(',');
    expect(NAMESPACES.map((namespace) => partitionsOf(namespace).length)).toEqual([4, 1]);
  });

  // Each node fails in turn, so every cache loses the node of its watch at least once.
  it('resume on another node after each kill', async () => {
    const since = go.text.length;
    for (const node of cluster.nodes) {
      await Promise.all([writeRound(), cluster.kill(node)]);
      await writeRound();
      await expectCachesToEqualCluster();
      await cluster.start(node);
      await cluster.settled();
    }
    for (const namespace of NAMESPACES)
      expect(go.text.slice(since)).toMatch(new RegExp(`${namespace}/plain: watching .* from m1`));
    expect(go.text.slice(since)).not.toContain('from snapshot');
  });

  it('leave each node while it is silent', async () => {
    const since = go.text.length;
    for (const node of cluster.nodes) {
      await whileStopped([cluster.node(node).pid], async () => {
        await writeRound();
        await expectCachesToEqualCluster();
      });
      await cluster.settled();
    }
    for (const namespace of NAMESPACES)
      expect(go.text.slice(since)).toContain(`${namespace}/plain: the watch ended: the node is`);
  });

  it('catch up after their link was silent, and the bounded one fails meanwhile', async () => {
    const before = await go.read('spread/plain');
    const since = go.text.length;
    link.hold();
    // On a slow machine, the cache may give up its watch before the node has confirmed it.
    await eventually(
      'a confirmation is held back',
      () => link.countRecipients('"confirmed"') > 0 || go.text.includes('the watch ended', since),
    );
    const older = link.length;
    await writeRound();
    await boundChecker.untilRequired();
    // The confirmations that arrive now were requested before the writes.
    link.deliver(older);
    const hasGivenUp = (namespace) => go.text.includes(`${namespace}/bounded: the watch`, since);
    const errors = new Set();
    await eventually('the bounded caches have given up their watches', async () => {
      for (const namespace of NAMESPACES) errors.add(await boundChecker.check(namespace));
      return NAMESPACES.every(hasGivenUp);
    });
    expect([...errors]).toEqual(['ErrStale']);
    expect((await go.read('spread/plain')).records).toEqual(before.records);
    link.heal();
    await expectCachesToEqualCluster();
  });

  it('keep the bound when the Go process continues after a pause', async () => {
    let reads: Promise<unknown>;
    await whileStopped([go.pid], async () => {
      await writeRound();
      await boundChecker.untilRequired();
      reads = Promise.all(NAMESPACES.map((namespace) => boundChecker.check(namespace)));
    });
    await reads;
    await expectCachesToEqualCluster();
  });

  it('catch up after a restart of the broker', async () => {
    await Promise.all([writeRound(), broker.restart(500)]);
    await writeRound();
    await expectCachesToEqualCluster();
  });

  it('lose the writes after the backup when the cluster is restored', async () => {
    const backup = join(folder, 'backup');
    expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
    const backedUp = await clusterRecords('spread');
    // No bound can hold for a write that the restore removes, so the marker stays as it is.
    await writeRound({ hasMarker: false });
    await expectCachesToEqualCluster();
    await cluster.kill(...cluster.nodes);

    const envOf = (node) => ({ METAD_DATA_DIR: join(folder, 'restored', node) });
    const restoring = new ProcessUnderTest(currentBuild.node, ['restore', backup], {
      ...envOf('n1'),
      METAD_NODE: 'n1',
      METAD_MEMBERS: cluster.nodes.join(),
    });
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
    await cluster.launch('n1', { env: envOf('n1') }).ready();
    for (const node of ['n2', 'n3']) cluster.launch(node, { env: envOf(node) });
    await cluster.ready('n2', 'n3');

    expect(await clusterRecords('spread')).toEqual(backedUp);
    await expectCachesToEqualCluster();
    await writeRound();
    await expectCachesToEqualCluster();
  });

  it('Go: starts from its file without a broker, and resumes from the file with one', async () => {
    await boundChecker.stop();
    const saved = await clusterRecords('spread');
    await eventually('the files have the last round', () =>
      NAMESPACES.map((namespace) => join(folder, namespace)).every(
        (path) =>
          existsSync(path) && readFileSync(path, 'utf8').split(`"round-${round}"`).length === 10,
      ),
    );
    await go.kill();
    await writeRound();

    go = startGo(await testPort());
    expect(await go.read('spread/plain')).toEqual({ records: saved, live: false });
    expect(await go.read('spread/bounded')).toEqual({ error: 'ErrNotLoaded', live: false });
    await go.kill();

    go = startGo();
    await expectCachesToEqualCluster();
    expect(go.text).not.toMatch(/plain: watching on \S+ from snapshot/);
  });

  it('Go: reloads when the kind gains a default, whether it is running or not', async () => {
    let fields: object = PLACEMENT_KIND.fields;
    const addDefault = async (name: string) => {
      fields = { ...fields, [name]: { type: 'text', default: 'usual' } };
      await cluster.admin('_any', 'kind.apply', { written: { ...PLACEMENT_KIND, fields } });
      await eventually('every node has the default', async () => {
        for (const node of cluster.nodes) {
          const shown = await cluster.admin(node, 'kind.show', { kind: 'placement' });
          if (shown['state'] !== 'ready' || !JSON.stringify(shown).includes(name)) return false;
        }
        return true;
      });
      expect((await clusterRecords('spread'))['marker'].data).toHaveProperty(name, 'usual');
    };
    await addDefault('tier');
    await expectCachesToEqualCluster();
    await go.kill();
    await addDefault('zone');
    go = startGo();
    await expectCachesToEqualCluster();
  });
});
