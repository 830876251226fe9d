import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { accessibilityFaults } from './accessibility.js';
import { showsIds } from './data-views.js';
import type { Desk, InBrowser } from './records.js';
import { send } from './sample-records.js';

const amount = { type: 'integer', min: 0 };
const status = { type: 'object', optional: true, fields: { phase: { type: 'text' } } };
const kinds = [
  {
    kind: 'machine',
    about: 'Machines and their capacity',
    key: ['machine'],
    reconciled: true,
    history: false,
    fields: { cpu: amount, freeCpu: { type: 'integer', remainderOf: 'cpu' } },
    indexes: ['freeCpu'],
  },
  {
    kind: 'workload',
    about: 'What runs on a machine',
    key: ['machine', 'name'],
    parent: { kind: 'machine', by: ['machine'], required: true },
    reconciled: true,
    finalizers: ['cloud', 'dns'],
    fields: { cpu: { ...amount, consumes: 'freeCpu' }, status },
  },
];

/** Tests of capacity, waiting records and the counts of kinds. */
export function controlPlaneChapter(inBrowser: InBrowser, at: () => Desk): void {
  const query = async (name, params, rest = {}, namespace = 'prod') => {
    const body = { params, consistency: 'linearizable', ...rest };
    const reply = await at().cluster.request(`query.${namespace}.${name}`, body);
    expect(reply.error).toBeUndefined();
    return reply;
  };
  const read = async (name) => (await query('GetWorkload', { machine: 'm1', name })).item;
  const write = async (verb, name, data = {}) => {
    await send(at().base, `${verb}Workload`, { machine: 'm1', name, ...data });
    return read(name);
  };
  const since = {};

  inBrowser('a control plane', () => {
    beforeAll(async () => {
      const { base, cluster } = at();
      for (const written of kinds) {
        expect((await cluster.request('admin._any.kind.apply', { written })).error).toBeUndefined();
      }
      await send(base, 'PutMachine', { machine: 'm1', cpu: 16 });
      await send(base, 'PutMachine', { machine: 'm2', cpu: 128 });
      const { item } = await query('GetMachine', { machine: 'm2' });
      await send(base, 'PatchMachine', {
        machine: 'm2',
        cpu: 256,
        observedGeneration: item.data.generation,
      });
      since.web = (await write('Put', 'web', { cpu: 4 })).createdAt;
      for (const name of ['api', 'db', 'old']) {
        const { data } = await write('Put', name, { cpu: 1 });
        await write('Patch', name, {
          observedGeneration: data.generation,
          status: { phase: 'ready' },
        });
      }
      since.api = (await write('Patch', 'api', { cpu: 2 })).updatedAt;
      since.old = (await write('Delete', 'old')).data.deletingAt;
      await write('Patch', 'api', { cpu: 3 });
      for (const name of ['old', 'api', 'web'])
        await write('Patch', name, { status: { phase: 'retrying' } });
      await cluster.settled();
    });

    // On a slow machine, the waiting records would count as stuck in later chapters.
    afterAll(async () => {
      const { base } = at();
      for (const kind of ['Machine', 'Workload']) {
        for (const { data } of (await query(`List${kind}s`, {})).items) {
          const key = { machine: data.machine, name: data.name };
          await send(base, `Patch${kind}`, { ...key, observedGeneration: data.generation });
          for (const finalizer of data.finalizers ?? [])
            await send(base, `Finalize${kind}`, { ...key, finalizer });
        }
      }
    });

    it('has waiting times that later writes do not restart', async () => {
      const params = { kind: 'workload', awaits: 'reconciliation', longestFirst: true };
      const first = await query('Browse', params, { limit: 1 });
      const second = await query('Browse', params, { cursor: first.cursor });
      const deleted = await query('Browse', { ...params, awaits: 'cleanup' });
      expect(
        [first, second, deleted].map(({ items }) => items.map(({ id, waiting }) => [id, waiting])),
      ).toEqual(['web', 'api', 'old'].map((name) => [[`m1/${name}`, { since: since[name] }]]));
      expect((await query('Browse', params, {}, 'other')).items).toEqual([]);
    });

    it('counts its kinds by namespace, and links to the waiting records', async () => {
      const { desk } = at();
      const page = await desk.show('records//other');
      const row = page.locator('tr', { hasText: 'What runs on a machine' });
      await row.locator('[data-label=Records]', { hasText: /^0$/ }).waitFor();
      await page.getByLabel('Namespace').fill('prod');
      await page.getByRole('button', { name: 'Count' }).click();
      await row.locator('[data-label=Records]', { hasText: /^4$/ }).waitFor();
      await row.getByRole('link', { name: '2 for reconciliation' }).click();
      await showsIds(page, 'm1/web', 'm1/api');
      await page.getByRole('link', { name: 'Awaiting cleanup 1' }).click();
      await showsIds(page, 'm1/old');
      expect(await page.locator('[data-label="owed finalizers"]').innerText()).toBe('cloud, dns');
      expect(await accessibilityFaults(page)).toEqual([]);
      await desk.show('records/workload/prod/m1%2Fapi');
      expect(await page.locator('.lifecycle time').getAttribute('datetime')).toBe(since.api);
      expect(desk.faults).toEqual([]);
    });

    it('shows capacity, which can be edited while children consume it', async () => {
      const { desk } = at();
      const page = await desk.show('records/machine/prod//_awaits/reconciliation');
      await showsIds(page, 'm1', 'm2');
      const waits = await page.locator('[data-label="waiting for"]').allInnerTexts();
      expect(waits.map((text) => text.startsWith('at least'))).toEqual([false, true]);
      expect(await page.locator('.remainder').first().innerText()).toMatch(/^7\s+9 of 16 used$/);
      await page.locator('tbody').getByRole('link', { name: 'm1' }).click();
      await page.getByRole('button', { name: 'Patch machine…' }).click();
      const input = page.getByRole('dialog').getByRole('textbox');
      await input.fill('20');
      await write('Patch', 'web', { cpu: 5 });
      await input.press('Enter');
      await page.locator('.capacity', { hasText: '10 of 20 used10 free' }).waitFor();
      desk.faults.length = 0; // The browser logs every rejected request as an error.
    });

    it('shows a deleted record until its last finalizer is removed', async () => {
      const { desk } = at();
      const page = await desk.show('records/workload/prod/m1%2Fdb');
      const dialog = page.getByRole('dialog');
      await page.getByRole('button', { name: 'Delete workload…' }).click();
      await dialog.getByText('The record remains until').waitFor();
      await dialog.getByRole('button', { name: 'Delete workload' }).click();
      for (const owed of [['cloud', 'dns'], ['dns']]) {
        await page.getByText(`Owed finalizers: ${owed.join(', ')}.`).waitFor();
        await page.getByRole('button', { name: 'Finalize workload…' }).click();
        await dialog.getByRole('combobox').selectOption(owed[0]);
        await dialog.getByRole('button', { name: 'Finalize workload' }).click();
      }
      await page.getByText('This record was removed').waitFor();
      expect(desk.faults).toEqual([]);
    });
  });
}
