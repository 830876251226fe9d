import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type * as ClientModule from '@metad/client';
import { FEATURE_LEVELS } from '@metad/state-machine';
import { SPREAD } from '../../cluster/process/metad-node.js';
import type { MetactlRun } from '../../fixtures/cli/metactl.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { RelationsUpgrade } from './relations-upgrade.js';
import { TransactionUpgrade } from './transaction-upgrade.js';

// Rolls three nodes of the newest release forward, back and forward, while the release's client and the
// current one write. The nodes share their SQL tables. If the current code has no feature level beyond
// the release's, one is injected, so that there is a level to raise.

const { name: releaseName, commit, featureLevel } = newestRelease;
const members = ['n1', 'n2', 'n3'];
/** The pause between commands limits how many records are read back at the end. */
const pauseMs = 20;
/** Concurrent reads share messages and Raft round trips, so they cost less CPU time. */
const readers = 32;
const planter = new URL('../../../dist/test/cluster/plants/mutate.js', import.meta.url).href;
const withNextLevel = {
  NODE_OPTIONS: `--import ${planter}`,
  METAD_PLANT: 'next-level',
};

const raisedLevel = Math.max(FEATURE_LEVELS.length, Number(featureLevel) + 1);
const laterEnvironment = raisedLevel > FEATURE_LEVELS.length ? withNextLevel : {};

type Release = 'earlier' | 'later';

const pace = new LoadPace();
let cluster: TestCluster;
let earlier: string;
let hosting: RelationsUpgrade;
let releasedClient: ClientModule.MetadClient;
const launch = (name: string, release: Release) =>
  release === 'earlier'
    ? cluster.launch(name, { program: earlier })
    : cluster.launch(name, { env: laterEnvironment });

/** Restarts the nodes one at a time, as an operator does. */
async function roll(release: Release, ...names: string[]): Promise<void> {
  for (const name of names) {
    await cluster.stop(name);
    await pace.slowlyDuring(launch(name, release).ready());
    await hosting.awaitProgress();
  }
}

/** Gives each user partition to one of the nodes, so that a transaction needs calls between them. */
async function splitLeaders(...names: string[]): Promise<void> {
  for (const [at, to] of names.entries()) {
    await eventually(`${to} leads partition ${at + 1}`, async () => {
      const reply = await cluster.admin('_any', 'partition.transfer', { partition: at + 1, to });
      expect(reply).not.toHaveProperty('error');
      return true;
    });
  }
}

const metactl = (...args: string[]): Promise<MetactlRun> => cluster.metactl(args);

/** Checks the tables that the other release has written, and leaves a history table of the running one. */
async function verifyAndRebuildHistory(): Promise<void> {
  await hosting.expectTablesVerified();
  expect(await metactl('projection', 'rebuild', 'history')).toMatchObject({ code: 0 });
  await cluster.jobsEnded();
}

describeWith(missingHistory(commit), `a rolling upgrade from release ${releaseName}`, () => {
  beforeEach(async () => {
    cluster = await TestCluster.open({ nodes: members, database: true, env: SPREAD });
    const build = await buildRelease(commit);
    earlier = build.node;
    for (const name of members) launch(name, 'earlier');
    await cluster.ready(...members);
    const { MetadClient } = (await import(pathToFileURL(build.client).href)) as typeof ClientModule;
    releasedClient = await MetadClient.connect({
      servers: cluster.broker.url,
      subjectPrefix: cluster.broker.prefix,
      namespace: cluster.namespace,
      timeoutMs: patienceMs,
    });
  }, buildTimeoutMs);
  afterEach(async () => {
    hosting?.stop();
    await releasedClient?.close();
    await cluster.close();
  });

  it('upgrades, downgrades and upgrades, and raises the level once all nodes support it', async () => {
    const bank = await TransactionUpgrade.start(cluster, releasedClient);
    hosting = await RelationsUpgrade.start(cluster, releasedClient, pace);
    let isOver = false;
    let written = 0;
    const writing = (async (): Promise<void> => {
      for (; !isOver; written += 1) {
        const client = written % 2 === 0 ? releasedClient : cluster.client;
        await client.command('PlaceTenant', { tenantId: `t-${written}`, cell: 'eu-1' });
        await sleep(pauseMs);
        await pace.next();
      }
    })();

    await roll('later', 'n1', 'n2');
    const refused = await metactl('cluster', 'level', '--raise');
    expect(refused).toMatchObject({ code: 4, err: expect.stringMatching(/n3 \(metad .*does not/) });
    await splitLeaders('n1', 'n3');
    await bank.writeBesideTransactions();
    await roll('later', 'n3');
    await verifyAndRebuildHistory();
    await roll('earlier', ...members);
    await verifyAndRebuildHistory();
    await roll('later', ...members);
    const backup = join(cluster.folder, 'backup');
    const raised = await metactl('cluster', 'level', '--raise', '--backup', backup);
    expect(raised).toMatchObject({
      code: 0,
      out: expect.stringContaining(`was raised from ${featureLevel} to ${raisedLevel}`),
    });

    await hosting.addRules();
    await hosting.expectWholeReads();

    await cluster.stop('n3');
    const older = launch('n3', 'earlier');
    expect(await pace.slowlyDuring(older.exited())).toBe(1);
    expect(older.text).toMatch(/cannot read feature level \d+ .*: upgrade this node to/);
    await pace.slowlyDuring(launch('n3', 'later').ready());

    await hosting.expectRulesEnforced();
    await hosting.expectEveryTransactionOnce();
    await hosting.expectTablesVerified();
    await hosting.expectCascades();
    await bank.expectUniqueValues();
    await bank.expectLockHandovers();
    await bank.expectWatchedChanges();

    isOver = true;
    await writing;
    const strictly = { consistency: 'linearizable' } as const;
    const readBack = async (first: number): Promise<void> => {
      for (let at = first; at < written; at += readers) {
        const { item } = await cluster.client.query('GetTenant', { tenantId: `t-${at}` }, strictly);
        expect(item.data.cell).toBe('eu-1');
      }
    };
    await Promise.all(Array.from({ length: readers }, (_, at) => readBack(at)));
    await eventually('all replicas are equal', async () => {
      return (await metactl('check', 'digest')).code === 0;
    });
  });
});
