import { execFileSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import type { Desk, InBrowser } from './records.js';
import { send } from './sample-records.js';

/** Splits a command line into arguments, using a real shell. */
const wordsOf = (line: string): string[] =>
  execFileSync('sh', ['-c', `set -- ${line}; printf '%s\\0' "$@"`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);

export function actsChapter(inBrowser: InBrowser, at: () => Desk): void {
  /** Runs the metactl command shown in the open dialog instead of submitting the dialog. */
  const doByHand = async (page: Page): Promise<string> => {
    const { broker } = at().cluster;
    const line = await page.locator('.by-hand code').innerText();
    const [program, ...args] = wordsOf(line);
    expect(program).toBe('metactl');
    const seen = { METAD_SUBJECT_PREFIX: broker.prefix };
    const run = await runMetactl(broker.url, args, seen);
    expect({ line, ...run }).toMatchObject({ code: 0 });
    await page.getByRole('button', { name: /^(Cancel|Close)$/ }).click();
    return line;
  };
  const open = async (page: Page, act: string): Promise<void> => {
    await page.getByRole('button', { name: `${act}…` }).click();
    await page.getByRole('dialog', { name: act }).waitFor();
  };
  const submit = (page: Page, act: string): Promise<void> =>
    page.getByRole('dialog').getByRole('button', { name: act, exact: true }).click();
  const fill = (page: Page, name: string, value: string): Promise<void> =>
    page
      .getByRole('dialog')
      .getByRole('textbox', { name: new RegExp(`^${name}\\b`) })
      .fill(value);
  const fact = (page: Page, name: string, value: string) =>
    page.locator('.record .panel > div', { hasText: new RegExp(`^${name}\\s*${value}$`) });

  inBrowser('acting on a record', () => {
    it('creates, changes and deletes a record through dialogs', async () => {
      const { desk, picture } = at();
      const page = await desk.show('records/resource/prod');
      await open(page, 'Assign resource');
      for (const [name, value] of [
        ['tenantId', 'acme'],
        ['resourceId', 'cache-1'],
        ['node', 'node-a'],
      ] as const) {
        await fill(page, name, value);
      }
      await fill(page, 'labels', 'app.kubernetes.io/name=cache\ntier=hot');
      await submit(page, 'Assign resource');
      await fact(page, 'node', 'node-a').waitFor();

      await open(page, 'Assign resource');
      await fill(page, 'node', 'node-b');
      await fill(page, 'labels', 'tier=cold');
      await picture(page, 'act');
      await fill(page, 'labels', 'tier=it’s "cold" $HOME');
      const line = await doByHand(page);
      expect(line).toContain('app.kubernetes.io/name":null');
      expect(line).toContain('--expect version=');
      await at().cluster.settled();
      await page.reload();
      await fact(page, 'node', 'node-b').waitFor();
      await fact(page, 'labels.tier', 'it’s "cold" \\$HOME').waitFor();

      await open(page, 'Claim ownership');
      await fill(page, 'owner', 'worker-1');
      await submit(page, 'Claim ownership');
      await open(page, 'Transfer ownership');
      await fill(page, 'to', 'worker-2');
      await submit(page, 'Transfer ownership');
      await fact(page, 'owner', 'worker-2').waitFor();
      await open(page, 'Release resource');
      await page.getByLabel('Apply even though worker-2 owns the record').check();
      await submit(page, 'Release resource');
      await page.getByText('This record was removed').waitFor();
      expect(desk.faults).toEqual([]);
    });

    it('reports a version conflict instead of overwriting a concurrent change', async () => {
      const { base, desk } = at();
      const name = { tenantId: 'acme', resourceId: 'cache-2' };
      await send(base, 'AssignResource', { ...name, node: 'node-a' });
      await at().cluster.settled();
      const page = await desk.show('records/resource/prod/acme%2Fcache-2');
      await open(page, 'Assign resource');
      await send(base, 'AssignResource', { ...name, node: 'node-z' });
      await at().cluster.settled();
      await fill(page, 'node', 'node-b');
      await submit(page, 'Assign resource');
      await page.locator('dialog .fault', { hasText: 'changed in the meantime' }).waitFor();
      await page.getByRole('button', { name: 'Cancel' }).click();
      await fact(page, 'node', 'node-z').waitFor();
      desk.faults.length = 0; // The browser logs every rejected request as an error.
    });

    it('builds the form of an applied kind from its declaration and shows errors by field', async () => {
      const { desk } = at();
      const page = await desk.show('records/gpu-pool/prod/eu-1%2Fa100');
      await open(page, 'Patch gpu pool');
      await fill(page, 'size', 'many');
      await submit(page, 'Patch gpu pool');
      await page.locator('label', { hasText: /size[^]*must be/ }).waitFor();
      await fill(page, 'size', '16');
      await submit(page, 'Patch gpu pool');
      await fact(page, 'size', '16').waitFor();
      desk.faults.length = 0;
    });
  });

  inBrowser('acting on the cluster', () => {
    it('drains and undrains a node', async () => {
      const { desk } = at();
      const page = await desk.show('overview');
      const act = async (name: string): Promise<void> => {
        await page.getByRole('button', { name: 'Actions for n3' }).click();
        await page.getByRole('button', { name: new RegExp(`^${name}…`) }).click();
        await page.getByRole('dialog', { name: `${name} n3?` }).waitFor();
      };
      await act('Drain');
      await submit(page, 'Drain');
      await page.locator('tr', { hasText: /n3\s*drained/ }).waitFor();
      await act('Undrain');
      await doByHand(page);
      await page.locator('tr', { hasText: /n3\s*Up/ }).waitFor();
    });

    it('moves the leader of a partition', async () => {
      const { cluster, desk } = at();
      const page = await desk.show('partitions');
      const leader = async () => (await cluster.partitions('n1'))[1]?.leader;
      for (const way of ['page', 'hand']) {
        await page
          .getByRole('button', { name: 'Move the leader of partition 1', exact: true })
          .click();
        const to = await page.getByLabel('New leader').inputValue();
        await (way === 'page' ? submit(page, 'Move') : doByHand(page));
        await eventually(`${to} leads`, async () => (await leader()) === to);
      }
    });

    it('shows the metactl command that creates a backup', async () => {
      const { desk } = at();
      const page = await desk.show('overview');
      await page.getByRole('button', { name: 'Back up the cluster' }).click();
      const line = await page.locator('.by-hand code').innerText();
      expect(wordsOf(line)).toEqual(['metactl', 'backup', 'create', '/backups/eu-west']);
      await page.getByRole('button', { name: 'Close' }).click();
    });
  });
}
