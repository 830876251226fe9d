import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeWith } from '../../fixtures/needs.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';
import { tokens, writeTokensFile } from './tokens.js';

let access: ReturnType<typeof writeTokensFile>;
let cluster: TestCluster;
let node: TestNode;
let desk: WatchedPage;

beforeAll(async () => {
  access = writeTokensFile();
  cluster = await TestCluster.start({ env: { METAD_HTTP_TOKENS_FILE: access.file } });
  node = cluster.node('n1');
  desk = await WatchedPage.open(node.http, { token: '' });
});
afterAll(async () => {
  await desk.close();
  await cluster.close();
  rmSync(access.folder, { recursive: true });
});

/** Sends the request shown on the page and waits until the response is displayed. */
async function send(status: string, answer: string): Promise<void> {
  const { page } = desk;
  await page.getByRole('button', { name: 'Send' }).click();
  const shown = page.getByRole('main').getByRole('status').filter({ hasText: status });
  await shown.filter({ hasText: answer }).waitFor();
}

describeWith(missingChromium(), 'the page of the HTTP interface', () => {
  it('finds an operation by part of its name and shows its fields', async () => {
    const { page } = desk;
    await page.goto(`${node.http}/docs`);
    await page.getByLabel('Filter').fill('assignres');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'AssignResource' }).waitFor();
    const field = page.getByRole('row', { name: 'data.tenantId' }).first();
    expect(await field.innerText()).toMatch(/data\.tenantId\s+string\s+yes\s+no \//);
    expect(await accessibilityFaults(page)).toEqual([]);
  });

  it('sends a command with the token that the user entered', async () => {
    const { page } = desk;
    await send('401', '"code": "UNAUTHENTICATED"');
    await page.getByRole('button', { name: 'Token' }).click();
    await page.getByRole('dialog').getByLabel('Token').fill(tokens.operator);
    await page.getByRole('button', { name: 'Use token' }).click();
    await send('200', '"outcome": "applied"');
    expect(await accessibilityFaults(page)).toEqual([]);
    const wrong = desk.faults.filter((fault) => !fault.includes('401'));
    expect(wrong).toEqual([]);
  });

  it('shows an equivalent shell command that does not contain the token', async () => {
    const line = await desk.page.locator('.by-hand code').innerText();
    expect(line).not.toContain(tokens.operator);
    const env = { ...process.env, METAD_TOKEN: tokens.operator };
    const answer = execFileSync('bash', ['-c', `${line} --silent`], { env, encoding: 'utf8' });
    expect(JSON.parse(answer)).toMatchObject({ outcome: 'noop', record: { kind: 'resource' } });
  });

  it('streams the events of a watch until it is stopped', async () => {
    const { page } = desk;
    await page.goto(`${node.http}/docs#/watch`);
    await send('200', 'event: snapshot-end');
    await page.getByRole('button', { name: 'Stop' }).click();
    await page.getByRole('button', { name: 'Send' }).waitFor();
  });
});
