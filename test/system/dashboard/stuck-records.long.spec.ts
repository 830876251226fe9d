import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';

const status = { type: 'object', optional: true, fields: { round: { type: 'integer' } } };
const reconciled = {
  reconciled: true,
  lastError: true,
  fields: { size: { type: 'integer' }, status },
};
const childOf = (kind, ...by) => ({ parent: { kind, by, required: true } });
const kinds = [
  { kind: 'project', key: ['project'], cascade: true },
  {
    kind: 'server',
    key: ['project', 'name'],
    ...childOf('project', 'project'),
    ...reconciled,
    finalizers: ['cloud'],
  },
  { kind: 'volume', key: ['project', 'name'], ...childOf('project', 'project'), owner: true },
  { kind: 'copy', key: ['project', 'name', 'day'], ...childOf('volume', 'project', 'name') },
  {
    kind: 'mount',
    key: ['name'],
    fields: { project: { type: 'id' }, volume: { type: 'id' } },
    references: [{ kind: 'volume', by: ['project', 'volume'] }],
  },
  { kind: 'dns-zone', key: ['name'], ...reconciled },
  { kind: 'probe', key: ['name'], ...reconciled, history: false },
];
const message = 'the cloud returned <b>503</b>\nRecent changes';
const lastError = { message, at: '2027-01-01T00:00:00.000Z', attempts: 3 };

let cluster: TestCluster;
let desk: WatchedPage | undefined;

async function send(command, data, rest = {}) {
  const reply = await cluster.request(`cmd.prod.${command}`, {
    commandId: randomUUID(),
    data,
    ...rest,
  });
  expect(reply.error).toBeUndefined();
  return reply.record;
}

async function description(...args) {
  const { code, out, err } = await cluster.metactl(['describe', ...args, '-n', 'prod']);
  expect({ code, err }).toEqual({ code: 0, err: '' });
  return out;
}

/** Returns NaN if the node exports no value. */
async function oldestWait(kind) {
  const text = await (await fetch(`${cluster.httpOf('n1')}/metrics`)).text();
  return Number(
    new RegExp(`^metad_oldest_waiting_seconds{kind="${kind}".* (.+)$`, 'm').exec(text)?.[1],
  );
}

/** Reconciles a record, changes it, and returns the time of that change. */
async function beginWait(kind) {
  const { data } = await send(`Put${kind}`, { name: 'a', size: 1 });
  await send(`Patch${kind}`, { name: 'a', observedGeneration: data.generation });
  return (await send(`Patch${kind}`, { name: 'a', size: 2 })).updatedAt;
}

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true });
  for (const kind of kinds) {
    const written = { about: 'A test kind', ...kind };
    expect((await cluster.request('admin._any.kind.apply', { written })).error).toBeUndefined();
  }
  const project = 'shop';
  await send('PutProject', { project });
  for (const name of ['copied', 'owned', 'used']) await send('PutVolume', { project, name });
  await send('PutCopy', { project, name: 'copied', day: 'monday' });
  await send('ClaimVolume', { project, name: 'owned', owner: 'worker-1' });
  for (const name of 'abcdefg') await send('PutMount', { name, project, volume: 'used' });
  await send('PutServer', { project, name: 'web', size: 1 });
  await send('DeleteServer', { project, name: 'web' });
  await send('PatchServer', { project, name: 'web', lastError });
  await send('DeleteProject', { project });
  await cluster.settled();
});

afterAll(async () => {
  await desk?.close();
  await cluster.close();
});

describe('metactl describe', () => {
  it('says why each child blocks a cascade', async () => {
    const out = await description('project', 'shop');
    expect(out).toContain('Owed finalizers: _children');
    expect(out.match(/shop\/\w+ blocks.*/g).sort()).toEqual([
      'shop/copied blocks the deletion: it waits for its child copy shop/copied/monday, which must be deleted first',
      'shop/owned blocks the deletion: it is owned by worker-1',
      'shop/used blocks the deletion: it is in use by mount a',
      expect.stringContaining('it owes the finalizer cloud; last error: the cloud returned'),
    ]);
    expect(out.match(/^Recent changes/gm)).toHaveLength(1);
  });

  it('lists the first referrers, and a target', async () => {
    expect(await description('volume', 'shop/used')).toContain('  d\n  e\n  … and 2 more\n');
    expect(await description('mount', 'a')).toContain(
      'Refers to: volume (project, volume)\n  shop/used\n',
    );
  });

  it('finds the start of a wait before hundreds of status writes', async () => {
    await beginWait('DnsZone');
    await send('DeleteDnsZone', { name: 'a' });
    const since = await beginWait('DnsZone');
    for (let round = 1; round <= 250; round += 1)
      await send('PatchDnsZone', { name: 'a', status: { round } });
    await cluster.settled();
    const { waiting, changes } = JSON.parse(await description('dns-zone', 'a', '-o', 'json'));
    expect(waiting).toEqual({ since });
    expect([changes.items.length, changes.hasEarlier]).toEqual([10, true]);
    expect(changes.items[9].fields).toEqual([
      { field: 'status.round', before: '240', after: '241' },
    ]);
  });
});

describe('metad_oldest_waiting_seconds', () => {
  it('counts a cascade, and ends with the wait but not with a write', async () => {
    const report = async () =>
      (await cluster.admin('n1', 'node.report')).facts.waits.find(({ kind }) => kind === 'probe');
    const since = Date.parse(await beginWait('Probe'));
    await eventually('the wait is found', async () => (await report()).oldest?.since === since);
    await send('PatchProbe', { name: 'a', lastError, status: { round: 1 } });
    await eventually('the error is found', async () => (await report()).failing);
    expect((await report()).oldest.since).toBe(since);
    for (const kind of ['project', 'server', 'probe'])
      expect(await oldestWait(kind)).toBeGreaterThan(0);
    await send('DeleteProbe', { name: 'a' });
    await eventually('the wait has ended', async () => (await oldestWait('probe')) === 0);
  });
});

describeWith(missingChromium(), 'the dashboard', () => {
  it('leads to the error of a stuck record, and to the cascade that it blocks', async () => {
    desk = await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
    const page = await desk.show('overview');
    await page.locator('h1', { hasText: 'Serving, with stuck records' }).waitFor();
    await page.getByRole('link', { name: 'server prod/shop/web' }).click();
    expect(await page.locator('.last-error p').first().innerText()).toBe(message);
    await page.locator('.related').getByRole('link', { name: 'shop', exact: true }).click();
    await page.getByText('It is owned by worker-1').waitFor();
    await page.getByText('Owed finalizers: _children.').waitFor();
    expect(await accessibilityFaults(page)).toEqual([]);
    expect(desk.faults).toEqual([]);
  });

  it('lists the conditions on the references of a kind', async () => {
    const rule = "target.project != '<b>'";
    const references = [{ kind: 'project', by: ['project'], whenSet: { named: { rule } } }];
    const written = { kind: 'grant', about: 'Grants', key: ['project'], references };
    expect((await cluster.request('admin._any.kind.apply', { written })).error).toBeUndefined();
    desk ??= await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
    const page = await desk.show('records/grant/prod');
    const text = await page.getByText('Setting project').innerText();
    expect(text).toBe(`Setting project requires ${rule} (named).`);
  });
});

describe('a node without a database', () => {
  it('shows the error, and says what it cannot know', async () => {
    await cluster.stop('n1');
    cluster.launch('n1', { env: { DATABASE_URL: '' } });
    await cluster.ready('n1');
    expect(await description('server', 'shop/web')).toContain(
      '    the cloud returned <b>503</b>\n',
    );
    expect(await description('project', 'shop')).toContain(
      'Children: volume\n  Unavailable: this node has no projection database',
    );
    expect(await oldestWait('project')).toBeNaN();
  });
});
