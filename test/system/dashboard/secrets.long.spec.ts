import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { generateFieldKey, startClusterWithKeys } from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { describeWith } from '../../fixtures/needs.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';

// The tests build on each other. Every clear value contains MARK.

const MARK = 'marked';
const CUSTOMER = {
  kind: 'customer',
  about: 'A customer.',
  key: ['name'],
  fields: {
    email: { type: 'text', secret: true, pattern: '@', about: 'Receives the invoices' },
    apiKey: { type: 'text', secret: true, maxLength: 4_000, optional: true },
    plan: { type: 'text', optional: true },
  },
};
const key = generateFieldKey();
const sealed = `(sealed, key ${key.id})`;

let cluster: TestCluster;
let desk: WatchedPage;
const requests: { url: string; body: string | null }[] = [];

const input = (name) => desk.page.locator(`dialog input[name="data.${name}"]`);
const open = (command) => desk.page.getByRole('button', { name: `${command}…` }).click();
const revealed = async () =>
  (await cluster.request('reveal.prod.customer', { params: { name: 'ann' } })).item.data;
const press = (command) =>
  desk.page.getByRole('dialog').getByRole('button', { name: command, exact: true }).click();

/** Submits the dialog, waits for the record's new page, and returns the data that was sent. */
async function submit(command, changes) {
  await press(command);
  await desk.page.locator('dialog').waitFor({ state: 'detached' });
  // The page reads the history, which may not have the change yet.
  await cluster.settled();
  await desk.page.reload();
  await desk.page
    .locator('.moment')
    .nth(changes - 1)
    .waitFor();
  return JSON.parse(requests.findLast(({ url }) => url.includes('/commands/')).body).data;
}

async function expectNoClearValue() {
  const { page } = desk;
  const storage = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage]));
  expect([await page.content(), page.url(), storage].join()).not.toContain(MARK);
}

describeWith(missingChromium(), 'a secret field on the dashboard', () => {
  beforeAll(async () => {
    cluster = await startClusterWithKeys([key], { nodes: 1, partitions: 2, database: true });
    await cluster.admin('_any', 'kind.apply', { written: CUSTOMER });
    await cluster.settled();
    desk = await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
    desk.page.on('request', (one) => requests.push({ url: one.url(), body: one.postData() }));
  });

  afterAll(async () => {
    await desk?.close();
    await cluster?.close();
  });

  it('is entered in a password input, and shown as sealed', async () => {
    const page = await desk.show('records/customer/prod');
    await open('Put customer');
    await input('name').fill('ann');
    await input('email').fill(`${MARK}@example.com`);
    await input('apiKey').fill(`${MARK}-key`);
    expect(await input('apiKey').getAttribute('type')).toBe('password');
    await page.locator('dialog code', { hasText: 'apiKey="${SECRET_API_KEY:?}"' }).waitFor();
    await expectNoClearValue();
    await submit('Put customer', 1);
    expect(await revealed()).toMatchObject({ email: `${MARK}@example.com`, apiKey: `${MARK}-key` });
    expect(await page.locator('.record .panel').first().innerText()).toContain(sealed);
  });

  it('stays out of an edit that does not touch it', async () => {
    await open('Patch customer');
    expect(await input('email').inputValue()).toBe('');
    await input('plan').fill('gold');
    expect(await accessibilityFaults(desk.page)).toEqual([]);
    expect(await submit('Patch customer', 2)).toEqual({ name: 'ann', plan: 'gold' });
  });

  it('refuses a pasted text of several lines', async () => {
    const { page, context } = desk;
    await context.grantPermissions(['clipboard-write']);
    await open('Patch customer');
    await page.evaluate((text) => navigator.clipboard.writeText(text), `${MARK}\nline 2\n`);
    await input('apiKey').press('ControlOrMeta+V');
    await page.getByText('the text has several lines').waitFor();
    expect(await input('apiKey').inputValue()).toBe('');
  });

  it('is replaced or removed, and an error does not quote it', async () => {
    await input('email').fill(`${MARK} without the sign`);
    await press('Patch customer');
    await desk.page
      .locator('label', { has: desk.page.locator('[name="data.email"]') })
      .getByRole('alert')
      .waitFor();
    await expectNoClearValue();
    expect(desk.faults.splice(0)).toEqual([expect.stringContaining('status of 400')]);
    const email = `${MARK}@example.org`;
    await input('email').fill(email);
    await desk.page.getByLabel('Remove the value of apiKey').check();
    expect(await submit('Patch customer', 3)).toEqual({ name: 'ann', email, apiKey: null });
    expect(await revealed()).toEqual({ name: 'ann', email, plan: 'gold' });
    await desk.page.getByText(`(another sealed value, key ${key.id})`).waitFor();
    await expectNoClearValue();
  });

  it('is never revealed by a page', async () => {
    const page = await desk.show('records/customer/prod');
    await page.getByRole('cell', { name: sealed }).waitFor();
    await page.goto(`${cluster.httpOf('n1')}/docs#/Reveal_Customer`);
    await page.locator('code', { hasText: /^curl .*reveal\/prod\/customer/ }).waitFor();
    expect(await page.getByRole('button', { name: 'Send' }).count()).toBe(0);
    expect(requests.filter(({ url }) => url.includes('/reveal/'))).toEqual([]);
    expect(requests.filter(({ url }) => url.includes(MARK))).toEqual([]);
    expect(desk.faults).toEqual([]);
  });
});
