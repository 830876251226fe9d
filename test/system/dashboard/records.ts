import { expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { WatchedPage } from './browser.js';
import { send } from './sample-records.js';

/** Fixtures shared by the groups of dashboard tests. */
export interface Desk {
  readonly base: string;
  readonly cluster: TestCluster;
  readonly desk: WatchedPage;
  readonly picture: (page: Page, name: string) => Promise<void>;
}
export type InBrowser = (name: string, body: () => void) => void;

/** A long Kubernetes label name, which must not overlap the element next to it. */
const longLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

export function recordsChapter(inBrowser: InBrowser, at: () => Desk): void {
  inBrowser('records', () => {
    it('can be browsed by kind, filtered, sorted and paged', async () => {
      const { desk, picture } = at();
      const page = await desk.show('records');
      await page.getByRole('link', { name: 'resource', exact: true }).click();
      await page.getByText(/^1–50 of 4\d\d/).waitFor();
      await picture(page, 'browse');
      await page.getByRole('button', { name: 'Next' }).click();
      await page.getByText(/^51–100 of 4\d\d/).waitFor();
      await page.getByRole('link', { name: 'node-3', exact: true }).click();
      await page.getByText(/^1–50 of 5\d/).waitFor();
      const nodes = await page.locator('td[data-label=node]').allInnerTexts();
      expect(new Set(nodes)).toEqual(new Set(['node-3']));
      await page.getByRole('link', { name: 'Without node node-3' }).click();
      await page.locator('thead').getByRole('link', { name: 'node' }).click();
      await page.locator('th[aria-sort=ascending]').waitFor();
      // The column link keeps the focus after sorting, so Enter reverses the order.
      await page.keyboard.press('Enter');
      await page.locator('th[aria-sort=descending]').waitFor();
      await page.locator('tbody tr >> nth=0', { hasText: 'node-b' }).waitFor();
      expect(desk.faults).toEqual([]);
    });

    it('are found by id prefix and by label', async () => {
      const { desk } = at();
      const page = await desk.show('records/resource/prod');
      const [id, find] = [page.getByLabel('Id, or'), page.getByRole('button', { name: 'Find' })];
      await id.fill('globex/');
      await find.click();
      await page.getByRole('link', { name: 'Without id begins with globex/' }).waitFor();
      await page.locator('tbody tr >> nth=0', { hasText: 'globex/' }).waitFor();
      const ids = await page.locator('tbody th').allInnerTexts();
      expect(ids.filter((one) => !one.startsWith('globex/'))).toEqual([]);
      await id.fill('acme/db-10');
      await find.click();
      await page.getByRole('link', { name: 'Without id begins with acme/db-10' }).waitFor();
      await page.getByRole('link', { name: 'acme/db-100' }).waitFor();
      await id.fill('');
      await page.getByLabel('Where').selectOption('label');
      await page.getByLabel('Value', { exact: true }).fill('tier=hot');
      await find.click();
      await page.getByText(/^1–1 of 1/).waitFor();
      await page.getByRole('link', { name: 'acme/db-1' }).waitFor();
    });

    it('do not overlap when their ids and labels are very long', async () => {
      const { base, desk } = at();
      const labels = Object.fromEntries(
        Array.from({ length: 64 }, (_, nth) => [`${longLabel}-${nth}`, `value-${nth}`]),
      );
      const resourceId = 'x'.repeat(490);
      await send(base, 'AssignResource', { tenantId: 'long', resourceId, node: 'n', labels });
      await at().cluster.settled();
      const page = await desk.show('records/resource/prod//_id/long%2F');
      const row = page.locator('tbody tr', { hasText: 'long/x' });
      await row.waitFor();
      expect((await row.boundingBox())?.height).toBeLessThan(48);
      expect(await row.locator('td[data-label=node]').isVisible()).toBe(true);
      await row.getByRole('link').click();
      await page.locator('.timeline').waitFor();
      const overlaps = await page.locator('dt').evaluateAll((names) =>
        names.flatMap((name) => {
          const { right } = name.getBoundingClientRect();
          const left = name.nextElementSibling?.getBoundingClientRect().left ?? 0;
          return right > left || name.scrollWidth > name.clientWidth ? [name.textContent] : [];
        }),
      );
      expect(overlaps).toEqual([]);
    });
  });

  inBrowser('a record', () => {
    it('is found by its name, with its history and what each version changed', async () => {
      const { desk } = at();
      const page = await desk.show('records/resource/prod');
      await page.locator('.browse').waitFor();
      await page.getByLabel('Id, or').fill('acme/db-1');
      await page.getByRole('button', { name: 'Find' }).click();
      await page.getByRole('link', { name: 'Look up exactly this id' }).click();
      await page.locator('.timeline').waitFor();
      const marks = await page.locator('.moment-mark b').allInnerTexts();
      // Versions count the changes of the partition: they grow, with gaps.
      const versions = marks.map(Number);
      expect(versions).toEqual([...new Set(versions)].sort((a, b) => b - a));
      expect(versions).toHaveLength(3);
      const [newest, , first] = versions;
      const second = page.locator('.moment', { hasText: 'scheduler' }).first();
      const zone = second.locator('.diff > div', { hasText: 'labels.zone' });
      expect(await zone.innerText()).toContain('eu-1b');
      await page.getByLabel('Earlier version').selectOption({ label: `version ${first}` });
      const title = `From version ${first} to version ${newest}`;
      await page.locator('h3', { hasText: title }).waitFor();
      expect(await page.locator('.record .panel.block').innerText()).toContain('worker-17');
    });

    it('of an applied kind can be browsed like any other', async () => {
      const { base, cluster, desk } = at();
      const [about, key] = ['Pools of accelerators', ['region', 'pool']];
      const fields = { size: { type: 'integer' } };
      const written = { kind: 'gpu-pool', about, key, fields, indexes: ['size'] };
      expect((await cluster.request('admin._any.kind.apply', { written })).error).toBeUndefined();
      await send(base, 'PutGpuPool', { region: 'eu-1', pool: 'a100', size: 8 });
      await at().cluster.settled();
      const page = await desk.show('records');
      const row = page.locator('tbody tr', { hasText: about });
      expect(await row.innerText()).toMatch(/^gpu-pool[^]*Applied[^]*Ready$/);
      await row.getByRole('link', { name: 'gpu-pool' }).click();
      await page.locator('thead').getByRole('link', { name: 'size' }).click();
      await page.getByRole('link', { name: '8', exact: true }).click();
      await page.getByRole('link', { name: 'eu-1/a100' }).click();
      await page.locator('.timeline', { hasText: 'GpuPoolChanged' }).waitFor();
      expect(desk.faults).toEqual([]);
    });
  });
}
