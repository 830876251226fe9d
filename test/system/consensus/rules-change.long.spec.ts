import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { bundleNodeProgram } from '../../fixtures/bundle-node-program.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { SMALL_SEGMENTS } from '../../fixtures/cluster/test-node.js';
import { buildRelease, buildTimeoutMs, releaseNamed } from '../../fixtures/releases.js';
import { isFullRun } from '../../fixtures/share.js';

const source = join(import.meta.dirname, '../../fixtures/rules-node.mjs');
let program, remove, options;
let cluster: TestCluster;

beforeAll(async () => {
  ({ path: program, remove } = await bundleNodeProgram(source));
  options = { program, partitions: 1, env: { ...SMALL_SEGMENTS, RULES: 'first' } };
});
afterEach(() => cluster.close());
afterAll(() => remove());

const launch = (node, RULES, env = {}) => cluster.launch(node, { env: { RULES, ...env } });
const send = (command, name, data = {}) =>
  cluster.request(`cmd.prod.${command}`, {
    commandId: randomUUID(),
    data: { region: 'eu', name, ...data },
  });
const ruleOf = async (reply) => (await reply).error?.details.rule;

/** Writes a record that `check` and `unique` would have rejected at first, but accept now. */
async function writeHistory() {
  await send('PutPool', 'a', { size: 8, used: 0 });
  await send('PutPool', 'b', { size: 8, used: 9 });
  await send('PatchPool', 'b', { size: 7, used: 1 });
  await expectRecordKept();
}

/** The rejection shows that the record exists, and leaves a rejected command in the log. */
async function expectRecordKept() {
  expect(await ruleOf(send('DeletePool', 'b'))).toBe('unused');
}

async function refusalOf(name, rules) {
  const node = launch(name, rules);
  await node.says(/the new rules .*pool.*new rules again/);
  expect(await node.exited()).toBe(1);
  return node.text;
}

/** Leaves a history without the journal of its decisions. */
const WAYS_TO_HAVE_NO_JOURNAL = {
  async 'data whose journal is lost'() {
    await launch('n1', 'first').ready();
    await writeHistory();
    await cluster.stop('n1');
    rmSync(join(cluster.disk('n1'), 'decisions'), { recursive: true });
  },
  ...(isFullRun && {
    async 'data of release 0.4'() {
      const { root } = await buildRelease(releaseNamed('0.4').commit);
      const released = join(cluster.folder, 'released.mjs');
      writeFileSync(released, readFileSync(source, 'utf8').replace('../..', root));
      await cluster.launch('n1', { program: released }).ready();
      await writeHistory();
      await cluster.stop('n1');
    },
  }),
};

describe('new TypeScript rules', () => {
  it.each(Object.entries(WAYS_TO_HAVE_NO_JOURNAL))(
    'are refused on %s until both remedies have been followed',
    async (_, writeData) => {
      cluster = await TestCluster.open(options);
      await writeData();
      expect(await refusalOf('n1', 'check')).toMatch(/pool eu\/b in namespace prod.*\(fits/);

      await launch('n1', 'first').ready();
      await expectRecordKept();
      await cluster.kill('n1');
      const refusal = await refusalOf('n1', 'unique');
      expect(refusal).toMatch(/differently from the previous rules.*pool eu\/b.*\(unique/);

      const previous = await launch('n1', 'first').ready();
      expect(previous.text).not.toContain('checking the new rules');
      const remedy = /metactl ([a-z -]+)/.exec(refusal)![1].split(' ');
      expect(await cluster.metactl(remedy)).toMatchObject({ code: 0 });
      await cluster.kill('n1');
      await launch('n1', 'unique').ready();
      await expectRecordKept();
      expect(await ruleOf(send('PutPool', 'c', { size: 8, used: 0 }))).toBe('unique');
    },
    buildTimeoutMs,
  );

  it('are refused if they would lose a record, although their version was not raised', async () => {
    cluster = await TestCluster.start(options);
    await writeHistory();
    await cluster.kill('n1');
    const node = launch('n1', 'unannounced');
    await node.says(/their version is the same: entry \d+, PutPool of pool eu\/b/);
    expect(await node.exited()).toBe(1);
    await launch('n1', 'first').ready();
    await expectRecordKept();
  });

  it('are checked against the history that a restore has copied', async () => {
    cluster = await TestCluster.start(options);
    await writeHistory();
    const backup = join(cluster.folder, 'backup');
    expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
    await cluster.kill('n1');
    rmSync(cluster.disk('n1'), { recursive: true });
    const args = [program, 'restore', backup, '--node', 'n1', '--data-dir', cluster.disk('n1')];
    await promisify(execFile)(process.execPath, args, { env: { RULES: 'first' } });

    expect(await refusalOf('n1', 'check')).toMatch(/results differ.*PutPool of pool eu\/b/);
    await launch('n1', 'later', { SINCE: String(Date.now()) }).ready();
    await expectRecordKept();
  });

  it('are refused if they let the target of a reference expire', async () => {
    cluster = await TestCluster.start(options);
    const key = ['region', 'name'];
    const file = join(cluster.folder, 'user.json');
    writeFileSync(
      file,
      JSON.stringify({
        kind: 'user',
        about: 'Users',
        key,
        references: [{ kind: 'pool', by: key }],
      }),
    );
    expect(await cluster.metactl(['kind', 'apply', '-f', file])).toMatchObject({ code: 0 });
    await cluster.stop('n1');
    expect(await refusalOf('n1', 'expiring')).toContain('of the kind user (pool has a TTL');
  });

  it('lose no record if empty members, which have no log to check, activate them', async () => {
    cluster = await TestCluster.start(options);
    await writeHistory();
    for (const node of ['n2', 'n3']) await cluster.metactl(['member', 'add', node]);
    await launch('n2', 'check').says(/n2 has different rules/);
    launch('n3', 'check');
    expect(await cluster.node('n1').exited()).toBe(1);
    expect(await refusalOf('n1', 'check')).toMatch(/PutPool of pool eu\/b/);

    await cluster.kill('n2', 'n3');
    await Promise.all(['n1', 'n2', 'n3'].map((node) => launch(node, 'first').ready()));
    await expectRecordKept();
  });

  it('become active on three nodes only if they spare what was written during the rollout', async () => {
    cluster = await TestCluster.start({ ...options, nodes: 3 });
    await cluster.stop('n3');
    await launch('n3', 'check').says(/n3 has different rules/);
    await writeHistory();
    await cluster.settled(['n1', 'n2']);
    await cluster.kill('n2', 'n3');
    expect(await refusalOf('n2', 'check')).toMatch(
      /previous rules: entry \d+, PutPool of pool eu\/b/,
    );

    // Without its journal, n2 must learn from n1 that the deletion was rejected before, too.
    rmSync(join(cluster.disk('n2'), 'decisions'), { recursive: true });
    const env = { SINCE: String(Date.now()) };
    await Promise.all(['n2', 'n3'].map((node) => launch(node, 'later', env).ready()));
    expect(await cluster.node('n1').exited()).toBe(1);
    await launch('n1', 'later', env).ready();
    await expectRecordKept();
    expect(await ruleOf(send('PatchPool', 'b', { used: 9 }))).toBe('fits');
  });
});
