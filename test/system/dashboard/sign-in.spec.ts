// @covers src/auth
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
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

let provider: TestProvider;
let cluster: TestCluster;
let node: TestNode;
let desk: WatchedPage;

beforeAll(async () => {
  cluster = await TestCluster.open();
  const file = join(cluster.folder, 'groups.json');
  writeFileSync(file, JSON.stringify(FILE));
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
    await page.getByRole('button', { name: 'Sign out' }).click();
    await page.getByRole('dialog', { name: 'Sign in' }).waitFor();
    await signIn('ann');
    expect(await placed()).toBe('200');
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
