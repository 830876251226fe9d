import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { generateApiToken, hashToken } from '@metad/settings/tokens-file.js';
import { describeWith } from '../../fixtures/needs.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';
import { TestProvider } from '../../fixtures/secured/open-id-provider.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';

const FILE = {
  groups: [
    { group: 'platform', role: 'operator' },
    { group: 'support', role: 'reader' },
  ],
};

const RECORD_VIEW = 'records/tenant/prod/acme';

let provider: TestProvider;
let cluster: TestCluster;
let node: TestNode;
let desk: WatchedPage;

const apiToken = generateApiToken();
const tokens = [{ name: 'ops', role: 'operator', sha256: hashToken(apiToken).toString('hex') }];
let file: string;

beforeAll(async () => {
  cluster = await TestCluster.open({ database: true });
  file = join(cluster.folder, 'groups.json');
  writeFileSync(file, JSON.stringify({ ...FILE, tokens }));
  provider = await TestProvider.start({
    ann: { email: 'ann@example.com', groups: ['platform', 'chess'] },
    bob: { email: 'bob@example.com', groups: ['support'] },
  });
  const env = {
    METAD_HTTP_TOKENS_FILE: file,
    METAD_OIDC_ISSUER: provider.issuer,
    METAD_OIDC_CLIENT_ID: provider.clientId,
  };
  node = await cluster.launch('n1', { env }).ready();
  desk = await WatchedPage.open(node.http, { token: '' });
});
afterAll(async () => {
  await desk.close();
  await cluster.close();
  await provider.stop();
});

async function signIn(who: string): Promise<void> {
  const { page } = desk;
  await page.getByRole('dialog').getByRole('button', { name: 'Sign in', exact: true }).click();
  await page.getByRole('link', { name: who }).click();
  await page.locator('#link', { hasText: 'Live' }).waitFor();
  await page.getByRole('button', { name: `${who}@example.com` }).waitFor();
}

/** Sends a command with the page's token. Returns the HTTP status and any error message. */
async function placed(): Promise<string> {
  const token = await desk.page.evaluate(() => sessionStorage.getItem('metad-token'));
  const response = await fetch(`${node.http}/api/v1/commands/prod/PlaceTenant`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ commandId: randomUUID(), data: { tenantId: 'acme', cell: 'eu' } }),
  });
  const { error } = (await response.json()) as { readonly error?: { readonly message: string } };
  return `${response.status} ${error?.message ?? ''}`.trim();
}

async function showRecord(): Promise<void> {
  const page = await desk.show(RECORD_VIEW);
  await page.locator('.timeline').waitFor();
}

/** Checks that neither the current view nor any other shows data, without reloading the page. */
async function expectEmptyPage(): Promise<void> {
  const { page } = desk;
  await page.getByText('No access since').waitFor();
  for (const view of [null, 'overview', 'partitions', 'projections', 'commands', RECORD_VIEW]) {
    if (view !== null) {
      await page.evaluate((hash) => (location.hash = hash), `#/${view}`);
      await page.locator(`.rail a[aria-current][href="#/${view.split('/')[0]}"]`).waitFor();
    }
    expect([view, await page.locator('main > .view').innerHTML()]).toEqual([view, '']);
    expect(await page.locator('body').textContent()).not.toMatch(/acme|n1/);
  }
}

const signOutButton = () => desk.page.getByRole('banner').getByRole('button', { name: 'Sign out' });

async function enterToken(token: string): Promise<void> {
  await desk.page.getByLabel('Token', { exact: true }).fill(token);
  await desk.page.getByRole('button', { name: 'Use token' }).click();
}

async function openTokenDialog(): Promise<void> {
  await desk.page.getByRole('banner').getByRole('button', { name: 'Sign in' }).click();
  await desk.page.getByRole('button', { name: 'Use a token instead' }).click();
}

describeWith(missingChromium(), 'users', () => {
  it('sign in with their provider, return to the same view and are limited by their role', async () => {
    const { page } = desk;
    await page.goto(`${node.http}/#/partitions`);
    await page.getByRole('dialog', { name: 'Sign in' }).waitFor();
    await signIn('bob');
    expect(new URL(page.url()).search).toBe('');
    await page.locator('.rail a[aria-current][href="#/partitions"]').waitFor();
    expect(await placed()).toBe('403 a reader may not write in prod');
  });

  it('can sign out so that another user signs in', async () => {
    const { page } = desk;
    await page.reload();
    await page.getByRole('button', { name: 'bob@example.com' }).click();
    await page.getByRole('dialog', { name: 'Signed in as bob@example.com' }).waitFor();
    await page.getByText('This session has no refresh token').waitFor();
    expect(await accessibilityFaults(page)).toEqual([]);
    await page.getByRole('dialog').getByRole('button', { name: 'Sign out' }).click();
    await page.getByRole('dialog', { name: 'Sign in' }).waitFor();
    await signIn('ann');
    expect(await placed()).toBe('200');
  });

  it('leave an empty page when they sign out', async () => {
    await cluster.settled();
    await showRecord();
    await signOutButton().click();
    await desk.page.getByRole('dialog', { name: 'Sign in' }).waitFor();
    await expectEmptyPage();
    expect(await desk.page.evaluate(() => sessionStorage.length)).toBe(0);
  });

  it('cannot enter a token with curly quotes', async () => {
    const { page } = desk;
    await openTokenDialog();
    await enterToken(`“${apiToken}”`);
    await page.getByRole('dialog').getByText('A token cannot contain the character “').waitFor();
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
    await enterToken(apiToken);
    await page.locator('.timeline').waitFor();
  });

  it('leave no data when they sign out while the node is unreachable', async () => {
    const { page } = desk;
    await showRecord();
    await page.route('**/api/**', (route) => route.abort());
    await signOutButton().click();
    await page.getByText('Disconnected since').waitFor();
    expect(await page.locator('.timeline, .record .facts').count()).toBe(0);
    await page.unroute('**/api/**');
    await expectEmptyPage();
    desk.faults.length = 0; // The browser logs every failed request as an error.
  });

  it('lose the page and its dialogs when their token is revoked', async () => {
    const { page } = desk;
    await openTokenDialog();
    await enterToken(apiToken);
    await showRecord();
    await page.getByRole('button', { name: 'Place tenant…' }).click();
    await page.getByRole('dialog', { name: 'Place tenant' }).waitFor();
    writeFileSync(file, JSON.stringify(FILE));
    await page.getByRole('dialog', { name: 'Access token' }).waitFor();
    await page.getByRole('dialog', { name: 'Place tenant' }).waitFor({ state: 'detached' });
    await expectEmptyPage();
    await signOutButton().click();
    await page.getByRole('dialog', { name: 'Sign in' }).waitFor();
  });

  it('return to the HTTP API page after signing in there', async () => {
    const { page } = desk;
    await page.evaluate(() => sessionStorage.clear());
    await page.goto(`${node.http}/docs#/PlaceTenant`);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Sign in', exact: true }).click();
    await page.getByRole('link', { name: 'ann' }).click();
    await page.getByRole('heading', { name: 'PlaceTenant' }).waitFor();
    await page.getByRole('button', { name: 'ann@example.com' }).waitFor();
    await page.getByRole('button', { name: 'Send' }).click();
    const response = page.locator('main').getByText(/"(outcome|error)":/);
    await response.waitFor();
    await signOutButton().click();
    await response.waitFor({ state: 'detached' });
    desk.faults.length = 0; // The example request may have been rejected.
  });

  it('see an error when the URL carries a sign-in response that the tab did not request', async () => {
    const { page } = desk;
    await page.evaluate(() => sessionStorage.clear());
    await page.goto(`${node.http}/?code=stolen&state=guessed`);
    await page.getByText('This sign-in was not started in this tab').waitFor();
    const strange = desk.faults.filter((fault) => !fault.includes(provider.issuer));
    expect(strange.filter((fault) => !/401|403/.test(fault))).toEqual([]);
  });
});
