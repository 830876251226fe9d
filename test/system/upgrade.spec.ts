import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { MetactlRun } from '../fixtures/cli/metactl.js';
import { eventually } from '../fixtures/eventually.js';
import { LoadPace } from '../fixtures/load-pace.js';
import { describeWith } from '../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  inPlaceReleases,
  missingHistory,
} from '../fixtures/releases.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

// Upgrades three nodes of each release one by one while a client writes, with one downgrade
// in between. The current code runs with an extra feature level injected, so that there is always a
// level to raise.

const members = ['n1', 'n2', 'n3'];
/** The pause between commands limits how many records are read back at the end. */
const pauseMs = 20;
/** Concurrent reads share messages and Raft round trips, so they cost less CPU time. */
const readers = 32;
const planter = new URL('../../dist/test/cluster/plants/mutate.js', import.meta.url).href;
const laterRelease = {
  NODE_OPTIONS: `--import ${planter}`,
  METAD_PLANT: 'next-level',
};

type Release = 'earlier' | 'later';

const pace = new LoadPace();
let cluster: TestCluster;
let earlier: string;
const launch = (name: string, release: Release) =>
  release === 'earlier'
    ? cluster.launch(name, { program: earlier })
    : cluster.launch(name, { env: laterRelease });

/** Restarts the nodes one at a time, as an operator does. */
async function roll(release: Release, ...names: string[]): Promise<void> {
  for (const name of names) {
    await cluster.stop(name);
    await pace.slowlyDuring(launch(name, release).ready());
  }
}

const metactl = (...args: string[]): Promise<MetactlRun> => cluster.metactl(args);

function testUpgradeFrom(commit: string): void {
  beforeEach(async () => {
    cluster = await TestCluster.open({ nodes: members });
    earlier = (await buildRelease(commit)).node;
    for (const name of members) launch(name, 'earlier');
    await cluster.ready(...members);
  }, buildTimeoutMs);
  afterEach(() => cluster.close());

  it('upgrades, downgrades and upgrades, and raises the level once all nodes support it', async () => {
    let isOver = false;
    let written = 0;
    const writing = (async (): Promise<void> => {
      for (; !isOver; written += 1) {
        await cluster.client.command('PlaceTenant', { tenantId: `t-${written}`, cell: 'eu-1' });
        await sleep(pauseMs);
        await pace.next();
      }
    })();

    await roll('later', 'n1', 'n2');
    const refused = await metactl('cluster', 'level', '--raise');
    expect(refused).toMatchObject({ code: 4, err: expect.stringMatching(/n3 \(metad .*does not/) });
    await roll('earlier', 'n2');
    await roll('later', 'n2', 'n3');
    const backup = join(cluster.folder, 'backup');
    const raised = await metactl('cluster', 'level', '--raise', '--backup', backup);
    expect(raised).toMatchObject({
      code: 0,
      out: expect.stringMatching(/was raised from \d+ to \d+/),
    });

    await cluster.stop('n3');
    const older = launch('n3', 'earlier');
    expect(await pace.slowlyDuring(older.exited())).toBe(1);
    expect(older.text).toMatch(/cannot read feature level \d .*: upgrade this node to/);
    await pace.slowlyDuring(launch('n3', 'later').ready());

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
}

for (const { name, commit } of inPlaceReleases) {
  describeWith(missingHistory(commit), `a rolling upgrade from release ${name}`, () =>
    testUpgradeFrom(commit),
  );
}
