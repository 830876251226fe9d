import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import { SPREAD } from '../../cluster/process/metad-node.js';
import type { ClusterStatusSnapshot } from '../../../src/dashboard/cluster/snapshot.js';
import { openTestBroker } from '../../fixtures/broker/test-broker.js';
import { film } from './film.js';
import { describeWith } from '../../fixtures/needs.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';
import { Door } from './door.js';
import { actsChapter } from './acts.js';
import { controlPlaneChapter } from './control-plane.js';
import { dataViewsChapter } from './data-views.js';
import { recordsChapter } from './records.js';
import { fill, send, trickle } from './sample-records.js';
import { asOperator, tokens, writeTokensFile } from './tokens.js';

/** Every view, and what is there once it is drawn. */
const VIEWS = {
  overview: 'tbody tr',
  partitions: 'tbody tr',
  projections: 'tbody tr',
  commands: 'tbody tr',
  records: 'tbody tr',
  'records/resource': '.facets h2',
  'records/resource/prod/acme%2Fdb-1': '.timeline',
  'records/shard-map/prod/users': '.shard-range',
  services: 'td[data-label=Instances]',
  'services/prod/checkout': 'td[data-label=Expires]',
};
const resources = 400;
const partitions = 24;
const phone = { width: 360, height: 760 };
const screenshots = join(import.meta.dirname, '../../../docs/screenshots');
/** `SCREENSHOTS=1 npx jest browser` writes the pictures of the guide anew. */
const takesPictures = process.env['SCREENSHOTS'] === '1';

const inBrowser = (name: string, body: () => void): void =>
  describeWith(missingChromium(), name, body);

let cluster: TestCluster;
let base: string;
let desk: WatchedPage;
let access: ReturnType<typeof writeTokensFile>;

beforeAll(async () => {
  // A name that reads well in the pictures; what keeps runs apart is the prefix.
  access = writeTokensFile();
  const broker = { ...(await openTestBroker()), cluster: 'eu-west' };
  cluster = await TestCluster.start({
    nodes: 3,
    partitions,
    broker,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS, METAD_HTTP_TOKENS_FILE: access.file },
  });
  base = cluster.httpOf('n1');
  await fill(base, resources);
  await cluster.settled();
  desk = await WatchedPage.open(base);
});

afterAll(async () => {
  await desk.close();
  await cluster.close();
  rmSync(access.folder, { recursive: true });
});

async function picture(page: Page, name: string): Promise<void> {
  if (!takesPictures) return;
  mkdirSync(screenshots, { recursive: true });
  await page.screenshot({ path: join(screenshots, `${name}.png`) });
}

inBrowser('the page', () => {
  it('comes whole from its node and shows the cluster live', async () => {
    const page = await desk.show('overview');
    await page.locator('h1', { hasText: 'Everything is in order' }).waitFor();
    expect(await page.locator('tbody >> nth=0 >> tr').count()).toBe(3);
    expect(await page.locator('.map .cell').count()).toBe(partitions + 1);
    // Something new must appear by itself.
    await send(base, 'PlaceTenant', { tenantId: 'newcomer', cell: 'us-1' });
    await page.locator('tr', { hasText: 'newcomer' }).waitFor();
    if (takesPictures) await trickle(base, 20_000);
    await picture(page, 'overview-light');
    expect(desk.faults).toEqual([]);
  });

  it('is served with a policy that lets nothing else in', async () => {
    const response = await fetch(`${base}/`);
    const policy = response.headers.get('content-security-policy') ?? '';
    expect(policy).toContain("default-src 'none'");
    expect(policy).not.toContain('unsafe');
    for (const path of ['../main.js', '%2e%2e/node/node-report.js', 'main.js.map', 'nothing']) {
      const found = await fetch(`${base}/dashboard/${path}`, { headers: asOperator });
      expect(found.status).toBe(404);
    }
  });

  it.each(['light', 'dark'] as const)('is accessible in %s, in every view', async (scheme) => {
    const { page } = desk;
    await page.emulateMedia({ colorScheme: scheme });
    for (const [view, drawn] of Object.entries(VIEWS)) {
      await desk.show(view);
      await page.locator(drawn).first().waitFor();
      expect([view, ...(await accessibilityFaults(page))]).toEqual([view]);
    }
    await page.emulateMedia({ colorScheme: 'light' });
  });

  it('fits a phone in every view, in both directions of its text', async () => {
    const { page } = desk;
    await page.setViewportSize(phone);
    for (const [view, drawn] of Object.entries(VIEWS)) {
      await desk.show(view);
      await page.locator(drawn).first().waitFor({ state: 'attached' });
      const width = await page.evaluate(() => document.documentElement.scrollWidth);
      expect([view, width]).toEqual([view, phone.width]);
    }
    await page.setViewportSize({ width: 1360, height: 900 });
  });

  it('keeps the theme that was chosen', async () => {
    const page = await desk.show('overview');
    await page.getByRole('button', { name: 'Theme: system' }).click();
    await page.getByRole('button', { name: 'Theme: light' }).click();
    await page.reload();
    expect(await page.locator('html').getAttribute('data-theme')).toBe('dark');
    await page.getByRole('button', { name: 'Theme: dark' }).click();
  });
});

recordsChapter(inBrowser, () => ({ base, cluster, desk, picture }));
actsChapter(inBrowser, () => ({ base, cluster, desk, picture }));
dataViewsChapter(inBrowser, () => ({ base, cluster, desk, picture }));

inBrowser('commands', () => {
  it('are listed with what refused them', async () => {
    const page = await desk.show('commands');
    await page.getByLabel('Outcome').selectOption('refused');
    const row = page.locator('tbody tr', { hasText: 'VERSION_CONFLICT' }).first();
    expect(await row.innerText()).toContain('AssignResource');
    await page.getByLabel('Outcome').selectOption('all');
  });

  it('leave room for each other, also when one was refused at length', async () => {
    await send(base, 'AsignResource', { tenantId: 'acme' }, {}, 404);
    const page = await desk.show('commands');
    await page.locator('tr', { hasText: 'did you mean AssignResource' }).waitFor();
    const cutOff = await page
      .locator('main table')
      .evaluate((table) => table.scrollWidth - (table.parentElement?.clientWidth ?? 0));
    expect(cutOff).toBeLessThanOrEqual(0);
    const names = await page
      .locator('tbody a')
      .evaluateAll((links) =>
        links.filter((link) => link.getClientRects().length > 1).map((link) => link.textContent),
      );
    expect(names).toEqual([]);
  });
});

controlPlaneChapter(inBrowser, () => ({ base, cluster, desk, picture }));

inBrowser('a rebuild', () => {
  it('is begun, paused, resumed and seen to its end by keyboard alone', async () => {
    const page = await desk.show('projections');
    await page.reload();
    await page.locator('tbody tr').first().waitFor();
    const { keyboard } = page;
    const focused = (): Promise<string> =>
      page.evaluate(() => {
        const { activeElement: at } = document;
        return at?.getAttribute('aria-label') ?? at?.textContent ?? '';
      });
    const tabTo = async (name: string): Promise<void> => {
      for (let steps = 0; steps < 80; steps += 1) {
        if ((await focused()).startsWith(name)) return;
        await keyboard.press('Tab');
      }
      throw new Error(`the keyboard never came to ${name}`);
    };
    await keyboard.press('Tab');
    expect(await focused()).toBe('Skip to content');
    await keyboard.press('Enter');
    await tabTo('Actions for resource of');
    await keyboard.press('Enter');
    await tabTo('Rebuild');
    await keyboard.press('Escape');
    expect(await focused()).toBe('Actions for resource of n1, n2, n3');
    await keyboard.press('Enter');
    await tabTo('Rebuild');
    await keyboard.press('Enter');
    await page.getByLabel('Maximum rows per second').waitFor();
    await page.getByLabel('Maximum rows per second').focus();
    await keyboard.type('30');
    await page.getByText(/rebuild resource --node n\d --throttle 30/).waitFor();
    await keyboard.press('Enter');
    const job = page.getByRole('article', { name: /^Rebuild of resource on/ });
    const title = (await job.getAttribute('aria-label')) ?? '';
    await page.waitForFunction(
      () => (document.querySelector<HTMLProgressElement>('.job progress')?.value ?? 0) > 0.05,
    );
    await page
      .locator('.job-figures')
      .getByText(/^[1-9]\d*(\.\d)?\/s$/)
      .waitFor();
    await picture(page, 'rebuild');
    await tabTo(`Pause: ${title}`);
    await keyboard.press('Enter');
    await tabTo('Pause the job');
    await keyboard.press('Enter');
    await page.locator('.job .pill', { hasText: 'Paused' }).waitFor();
    await tabTo(`Resume: ${title}`);
    await keyboard.press('Enter');
    await tabTo('Resume the job');
    await keyboard.press('Enter');
    await page.locator('tbody tr', { hasText: 'Rebuild of resource' }).waitFor();
    const row = page.locator('tbody tr', { hasText: 'Rebuild of resource' });
    expect(await row.innerText()).toMatch(/n\d[^]*Done[^]*Equal/);
    await page
      .locator('tr', { hasText: /^resource[^]*Proved equal/ })
      .first()
      .waitFor();
  });

  it('can be cancelled, after being asked', async () => {
    const page = await desk.show('projections');
    await page.getByRole('button', { name: 'Actions for history' }).click();
    await page.getByRole('button', { name: /^Rebuild/ }).click();
    await page.getByLabel('Maximum rows per second').fill('20');
    expect(await page.getByLabel(/^Source/).inputValue()).toBe('log');
    await page.getByText(/rebuild history --node n\d --throttle 20/).waitFor();
    await page.getByRole('button', { name: 'Rebuild', exact: true }).click();
    await page.getByRole('button', { name: /^Cancel: Rebuild of history/ }).click();
    await page.getByRole('button', { name: 'Cancel the job' }).click();
    await page.locator('tbody tr', { hasText: /Rebuild of history[^]*Cancelled/ }).waitFor();
  });
});

inBrowser('many partitions', () => {
  it('are paged and filtered, those in trouble first', async () => {
    const many = await WatchedPage.open(base);
    const snapshot = await manyPartitions(1_024);
    const body = `event: snapshot\ndata: ${JSON.stringify(snapshot)}\n\n`;
    await many.page.route('**/stream', (route) =>
      route.fulfill({ body, contentType: 'text/event-stream' }),
    );
    await many.page.goto(`${base}/#/partitions`);
    const { page } = many;
    await page.locator('tbody tr').first().waitFor();
    expect(await page.locator('tbody tr').count()).toBe(50);
    expect(await page.locator('tbody th').first().innerText()).toBe('777');
    await page.getByRole('button', { name: 'Next' }).click();
    await page.getByText('51–100 of 1,024').waitFor();
    await page.getByLabel('Only those in trouble').check();
    expect(await page.locator('tbody tr').count()).toBe(1);
    await page.getByLabel('Only those in trouble').uncheck();
    await page.getByLabel('Filter').fill('102');
    expect(await page.locator('tbody th').allInnerTexts()).toEqual([
      '102',
      ...[0, 1, 2, 3].map((at) => `102${at}`),
    ]);
    await many.close();
  });
});

/** What the cluster really said, with its last partition over and over. */
async function manyPartitions(count: number): Promise<ClusterStatusSnapshot> {
  const abort = new AbortController();
  const response = await fetch(`${base}/api/v1/admin/dashboard/stream`, {
    signal: abort.signal,
    headers: asOperator,
  });
  let all = '';
  const decoder = new TextDecoder();
  for await (const chunk of response.body ?? []) {
    all += decoder.decode(chunk, { stream: true });
    if (all.includes('\n\n')) break;
  }
  abort.abort();
  const snapshot = JSON.parse(
    all.slice(all.indexOf('{'), all.indexOf('\n\n')),
  ) as ClusterStatusSnapshot;
  const model = snapshot.partitions.at(-1);
  if (model === undefined) throw new Error('the cluster has no partitions');
  const views = Array.from({ length: count }, (_, partition) => ({
    ...model,
    partition,
    ...(partition === 777 && { leader: null, problems: ['no-leader' as const] }),
  }));
  return { ...snapshot, partitions: views };
}

inBrowser('a token', () => {
  it('is asked for by a node that wants one, and held for the tab alone', async () => {
    const guest = await WatchedPage.open(base, { token: '' });
    const { page } = guest;
    await page.goto(base);
    await page.getByRole('dialog', { name: 'Access token' }).waitFor();
    await page.getByText('No access since').waitFor();
    await page.getByLabel('Token', { exact: true }).fill(tokens.reader);
    await page.getByRole('button', { name: 'Use token' }).click();
    await page.locator('#link', { hasText: 'Live' }).waitFor();
    await page.reload();
    await page.locator('#link', { hasText: 'Live' }).waitFor();
    expect(await page.evaluate(() => localStorage.getItem('metad-token'))).toBeNull();
    await guest.close();
  });

  it('of a reader looks, and says why it is not enough to act', async () => {
    const reader = await WatchedPage.open(base, { token: tokens.reader });
    const page = await reader.show('records/resource/prod/acme%2Fdb-1');
    await page.getByText('Changes require a writer’s or an operator’s token for prod').waitFor();
    await reader.show('projections');
    const verify = page.getByRole('button', { name: /^Verify/ });
    await page.getByRole('button', { name: 'Actions for tenant' }).click();
    await page.getByText('This action requires an operator’s token').waitFor();
    expect(await verify.isDisabled()).toBe(true);
    await page.getByRole('button', { name: 'Close' }).click();
    await page.getByRole('button', { name: 'Token held' }).click();
    await page.getByLabel('Token', { exact: true }).fill(tokens.operator);
    await page.getByRole('button', { name: 'Replace token' }).click();
    await page.getByRole('button', { name: 'Actions for tenant' }).click();
    await verify.click();
    await page.getByRole('button', { name: 'Verify', exact: true }).click();
    await page
      .locator('tbody tr', { hasText: /Verification of tenant[^]*Done[^]*Equal/ })
      .first()
      .waitFor();
    await reader.close();
  });
});

inBrowser('a failure', () => {
  it('of a node is seen at once, and its partitions move', async () => {
    const page = await desk.show('overview');
    const victim = (await leadersOtherThan('n1')) ?? 'n2';
    const failover = async (): Promise<void> => {
      await cluster.kill(victim);
      await page.locator('tr', { hasText: `${victim}Down for` }).waitFor();
      const words = `${victim} is down; every partition still has a leader`;
      await page.locator('h1', { hasText: words }).waitFor();
      await cluster.start(victim);
      await page.locator('h1', { hasText: 'Everything is in order' }).waitFor();
    };
    if (!takesPictures) return failover();
    const load = trickle(base, 20_000);
    await film(page, join(screenshots, 'failover.gif'), failover);
    await load;
  });

  it('of the connection is said with its time, and mends itself', async () => {
    const door = await Door.open(base);
    const visitor = await WatchedPage.open(door.url);
    const page = await visitor.show('overview');
    await page.locator('.tiles').waitFor();
    await door.shut();
    const banner = page.getByText(/Disconnected since \d\d:\d\d:\d\d/);
    await banner.waitFor();
    expect(await page.locator('.tiles').count()).toBe(1);
    await door.reopen();
    await page.locator('#link', { hasText: 'Live' }).waitFor();
    expect(await banner.count()).toBe(0);
    await visitor.close();
    await door.shut();
  });
});

async function leadersOtherThan(node: string): Promise<string | undefined> {
  const all = await cluster.partitions('n1');
  return all.map(({ leader }) => leader ?? node).find((leader) => leader !== node);
}
