import { expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import { accessibilityFaults } from './accessibility.js';
import type { Desk, InBrowser } from './records.js';
import { send } from './sample-records.js';

const certificate = {
  kind: 'certificate',
  about: 'TLS certificates',
  key: ['tenantId', 'name'],
  parent: { kind: 'tenant', by: ['tenantId'], required: true },
  fields: {
    issuer: {
      type: 'object',
      fields: { name: { type: 'text' }, url: { type: 'text', optional: true } },
    },
    rules: {
      type: 'list',
      of: { type: 'object', fields: { host: { type: 'text', pattern: '^[a-z.]+$' } } },
    },
    limits: { type: 'map', of: { type: 'integer' }, optional: true },
    notAfter: { type: 'time', optional: true },
    note: { type: 'text', minLength: 0, maxLength: 1_000, optional: true },
    labels: { type: 'labels' },
  },
  indexes: ['issuer.name', 'notAfter', 'labels'],
};

/** Waits until the table lists exactly these ids, in this order. */
export const showsIds = (page: Page, ...ids: string[]) =>
  page.waitForFunction(
    (wanted) =>
      [...document.querySelectorAll('tbody th')].map((cell) => cell.textContent).join() === wanted,
    ids.join(),
  );

/** Tests of nested fields, selectors, ranges, related records, services and shard maps. */
export function dataViewsChapter(inBrowser: InBrowser, at: () => Desk): void {
  inBrowser('records with nested fields', () => {
    it('are filtered by a selector and a range, and sorted', async () => {
      const { base, cluster, desk } = at();
      const applied = await cluster.request('admin._any.kind.apply', { written: certificate });
      expect(applied.error).toBeUndefined();
      await send(base, 'PlaceTenant', { tenantId: 'tls', cell: 'eu-1' });
      for (const [name, month, tier] of [
        ['a', '03', 'web'],
        ['b', '01', 'web'],
        ['c', '02', 'db'],
        ['d', null, null],
      ]) {
        await send(base, 'PutCertificate', {
          tenantId: 'tls',
          name,
          issuer: { name: 'vault', url: 'https://vault.example' },
          rules: [{ host: 'a.example' }],
          limits: { cpu: 1, memory: 2 },
          note: 'first\nsecond',
          ...(month && { notAfter: `2027-${month}-01T00:00:00Z`, labels: { tier } }),
        });
      }
      await cluster.settled();
      const page = await desk.show('records/certificate/prod');
      const find = () => page.getByRole('button', { name: 'Find' }).click();
      await showsIds(page, 'tls/a', 'tls/b', 'tls/c', 'tls/d');
      expect(await page.locator('td[data-label="issuer.name"]').first().innerText()).toBe('vault');
      await page.getByLabel('Selector').fill('tier notin (db)');
      await page.getByLabel('Sort by').selectOption('notAfter');
      await find();
      await showsIds(page, 'tls/b', 'tls/a', 'tls/d');
      await page.getByLabel('Where').selectOption('notAfter');
      await page.getByLabel('Operator').selectOption('lt');
      await page.getByLabel('Value', { exact: true }).fill('2027-02-15T00:00:00+01:00');
      await find();
      await showsIds(page, 'tls/b');
      await page.getByRole('link', { name: 'Without selector' }).click();
      await showsIds(page, 'tls/b', 'tls/c');
      expect(desk.faults).toEqual([]);
      await page.getByLabel('Selector').fill('tier in db');
      await find();
      await page.locator('.banner', { hasText: 'invalid requirement "tier in db"' }).waitFor();
      desk.faults.length = 0; // The browser logs every rejected request as an error.
    });

    it('are edited in a form, and shown as fields and as JSON', async () => {
      const { desk } = at();
      const page = await desk.show('records/certificate/prod/tls%2Fa');
      const dialog = page.getByRole('dialog');
      const input = (name: string) => dialog.locator(`[name="data.${name}"]`);
      const submit = () => dialog.getByRole('button', { name: 'Patch certificate' }).click();
      await page.getByRole('button', { name: 'Patch certificate…' }).click();
      expect(await input('note').inputValue()).toBe('first\nsecond');
      await input('issuer').fill('{"name": "vault"}');
      await input('limits').fill('{"cpu": 4}');
      await input('note').fill('');
      await dialog.getByLabel('store an empty string').check();
      await input('rules').fill('[{"host": "a.example"}, {"host": "B"}]');
      await submit();
      await dialog.locator('.field-fault', { hasText: 'rules[1].host' }).waitFor();
      desk.faults.length = 0; // The browser logs every rejected request as an error.
      await input('rules').fill('[{"host": "a.example"}, {"host": "b.example"}]');
      await submit();
      await page.locator('.record .panel > div', { hasText: 'rules[1].hostb.example' }).waitFor();
      await page.locator('.moment').nth(1).waitFor();
      expect(await page.locator('.moment >> nth=0 >> dt').allTextContents()).toEqual([
        'issuer.url',
        'limits.cpu',
        'limits.memory',
        'note',
        'rules[1].host',
      ]);
      await page.getByRole('button', { name: 'JSON' }).click();
      const { data } = JSON.parse(await page.locator('.json code').innerText());
      expect([data.issuer, data.limits, data.note]).toEqual([{ name: 'vault' }, { cpu: 4 }, '']);
      expect(await accessibilityFaults(page)).toEqual([]);
    });

    it('link to their parent, which links back and names them when it cannot be deleted', async () => {
      const { desk } = at();
      const page = await desk.show('records/certificate/prod/tls%2Fb');
      const related = page.getByRole('region', { name: 'Related records' });
      await related.getByRole('link', { name: 'tls', exact: true }).click();
      await related.getByRole('link', { name: 'tls/c' }).waitFor();
      expect(desk.faults).toEqual([]);
      await page.getByRole('button', { name: 'Evict tenant…' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Evict tenant' }).click();
      await page.locator('dialog .fault', { hasText: 'certificate: 4' }).waitFor();
      desk.faults.length = 0; // The browser logs every rejected request as an error.
      await page.getByRole('button', { name: 'Cancel' }).click();
      await related.getByRole('link', { name: 'Show all 4' }).click();
      await showsIds(page, 'tls/a', 'tls/b', 'tls/c', 'tls/d');
    });
  });

  inBrowser('a table of records', () => {
    it('shortens long labels to leave room for the whole node name', async () => {
      const { base, desk } = at();
      const node = 'ip-10-120-33-107.ec2.internal';
      const labels = { description: 'long '.repeat(40).trim() };
      await send(base, 'AssignResource', { tenantId: 'wide', resourceId: 'r', node, labels });
      await at().cluster.settled();
      const page = await desk.show('records/resource/prod//_id/wide%2F');
      const cell = page.locator('td[data-label=node]', { hasText: node });
      const overflow = (element: Element) => element.scrollWidth - element.clientWidth;
      expect(await cell.evaluate(overflow)).toBe(0);
      expect(await page.locator('.table-frame').evaluate(overflow)).toBe(0);
    });
  });

  inBrowser('a service', () => {
    it('lists its instances with their expiry times, and follows changes', async () => {
      const { base, desk } = at();
      const page = await desk.show('services');
      await page.getByRole('link', { name: 'checkout' }).click();
      await showsIds(page, 'c-1', 'c-2');
      const expires = page.locator('td[data-label=Expires] time').first();
      expect(await expires.innerText()).toMatch(/^in \d+ (h|min)/);
      await send(base, 'DeregisterInstance', { service: 'checkout', instanceId: 'c-1' });
      await showsIds(page, 'c-2');
      expect(desk.faults).toEqual([]);
    });
  });

  inBrowser('a shard map', () => {
    it('is drawn to scale, with one color for each node', async () => {
      const { desk, picture } = at();
      const page = await desk.show('records/shard-map/prod/users');
      await page.locator('.shard-range').first().waitFor();
      await picture(page, 'shard-map');
      const drawn = await page.locator('.shard-range').evaluateAll((ranges) =>
        ranges.map((range) => ({
          eighths: Math.round((8 * range.clientWidth) / (range.parentElement?.clientWidth ?? 0)),
          color: getComputedStyle(range).backgroundColor,
        })),
      );
      expect(drawn.map(({ eighths }) => eighths)).toEqual([2, 1, 1, 4]);
      const colors = drawn.map(({ color }) => color);
      expect(colors.map((color) => colors.indexOf(color))).toEqual([0, 1, 0, 3]);
      await page.getByRole('button', { name: 'node-a 2 shards, 37.5%' }).click();
      await showsIds(page, 's1', 's3');
      expect(desk.faults).toEqual([]);
    });
  });
}
