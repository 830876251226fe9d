import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { RealOpenIdProvider } from '../../fixtures/secured/real-open-id-provider.js';
import { missingChromium, WatchedPage } from './browser.js';

let provider: RealOpenIdProvider;
let cluster: TestCluster;
let env: NodeJS.ProcessEnv;
let base: string;
let desk: WatchedPage;
let page: Page;

beforeAll(async () => {
  cluster = await TestCluster.open();
  const file = join(cluster.folder, 'groups.json');
  writeFileSync(file, JSON.stringify({ groups: [{ group: 'platform', role: 'operator' }] }));
  provider = await RealOpenIdProvider.create({
    ann: { email: 'ann@example.com', realm_access: { roles: ['platform'] } },
    bob: { email: 'bob@example.com' },
  });
  env = {
    METAD_HTTP_PORT: String(await testPort()),
    METAD_PROBE_PORT: '0',
    METAD_HTTP_TOKENS_FILE: file,
    METAD_OIDC_ISSUER: provider.issuer,
    METAD_OIDC_CLIENT_ID: provider.clientId,
    METAD_OIDC_AUDIENCES: 'deployer, router',
    METAD_OIDC_GROUPS_CLAIM: 'realm_access.roles',
    METAD_OIDC_OFFLINE_ACCESS: 'on',
  };
  base = (await cluster.launch('n1', { env }).ready()).http;
  await provider.configure(base);
  await provider.start();
  await eventually('the node has discovered the provider', async () => {
    return (await (await fetch(`${base}/dashboard/sign-in.json`)).json()).signIn;
  });
});
beforeEach(async () => {
  desk = await WatchedPage.open(base, { token: '' });
  page = desk.page;
});
afterEach(() => desk.close());
afterAll(async () => {
  await cluster.close();
  await provider.stop();
});

const live = () => page.locator('#link', { hasText: 'Live' }).waitFor();
const storedToken = () => page.evaluate(() => sessionStorage.getItem('metad-token') ?? '');
const access = (token: string) =>
  fetch(`${base}/api/v1/access`, { headers: { authorization: `Bearer ${token}` } });

async function signIn(user: string, tokenSeconds = 3_600): Promise<void> {
  provider.firstTokenSeconds = tokenSeconds;
  await page.goto(base);
  await page.getByRole('dialog').getByRole('button', { name: 'Sign in', exact: true }).click();
  await page.getByRole('link', { name: user }).click();
  await page.getByText(`${user}@example.com`, { exact: true }).waitFor();
}

/** Gives the page an expired token, as if the computer had slept, without reloading the page. */
async function expireToken(): Promise<string> {
  const expired = await provider.reissue(await storedToken(), { exp: 1 });
  await page.evaluate((token) => sessionStorage.setItem('metad-token', token), expired);
  return expired;
}

describeWith(missingChromium(), 'with oidc-provider, the dashboard', () => {
  it('renews its token without being rejected, and moves its stream to the new token', async () => {
    const streamTokens = new Set<string | undefined>();
    const rejected: string[] = [];
    page.on('response', (response) => {
      const { authorization } = response.request().headers();
      if (authorization && response.status() === 401) rejected.push(response.url());
      if (response.ok() && response.url().endsWith('/stream')) streamTokens.add(authorization);
    });
    await page.addInitScript(() => {
      new MutationObserver(() => {
        const banner = document.querySelector('.banner')?.textContent;
        if (banner?.includes('Reconnecting')) reportError(new Error(banner));
      }).observe(document, { childList: true, subtree: true });
    });
    await signIn('ann', 2);
    await eventually('a stream uses the renewed token', () => streamTokens.size === 2);
    await live();
    expect([...streamTokens][1]).toBe(`Bearer ${await storedToken()}`);
    expect(rejected).toEqual([]);
    expect(desk.faults.filter((fault) => fault.startsWith('script'))).toEqual([]);
    await page.getByRole('button', { name: 'ann@example.com' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Sign out' }).click();
    await page.getByRole('dialog', { name: 'Sign in' }).waitFor();
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  });

  it('keeps an expired session while the provider is down, and ends it when it is revoked', async () => {
    await signIn('ann');
    await live();
    await provider.stop();
    const expired = await expireToken();
    await page.getByText('Your session cannot be renewed at the moment').waitFor();
    expect(await storedToken()).toBe(expired);
    await provider.start();
    await live();
    expect((await access(await storedToken())).status).toBe(200);

    await provider.revokeGrants();
    await expireToken();
    await page.getByRole('dialog').getByText('Your session has expired').waitFor();
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  });

  it('stays signed in when its node starts while the provider is down', async () => {
    await signIn('ann');
    const token = await storedToken();
    await provider.stop();
    await cluster.stop('n1');
    await cluster.launch('n1', { env }).ready();
    const response = await access(token);
    expect([response.status, response.headers.get('retry-after')]).toEqual([503, '1']);
    expect((await response.json()).error).toMatchObject({ code: 'OVERLOADED', retryable: true });
    await page.reload();
    await page.getByText('The token cannot be verified until').waitFor();
    expect(await page.getByRole('dialog').count()).toBe(0);

    await Promise.all([page.waitForEvent('load'), provider.start()]);
    await live();
    expect(await storedToken()).toBe(token);
    expect((await access(await provider.reissue(token, { aud: 'router' }))).status).toBe(200);
    // The provider rotates the refresh token, so the second renewal needs the result of the first.
    for (let round = 0; round < 2; round += 1) {
      const renewed = page.waitForResponse((each) => each.ok() && each.url().endsWith('/stream'));
      await expireToken();
      await renewed;
      expect((await access(await storedToken())).status).toBe(200);
    }
  });

  it('names a missing groups claim', async () => {
    await signIn('bob');
    const dialog = page.getByRole('dialog', { name: 'Signed in as bob@example.com' });
    expect(await dialog.textContent()).toContain('no claim "realm_access.roles"');
  });
});
