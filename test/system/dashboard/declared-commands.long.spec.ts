import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { PLACEMENT_TEST_KIND } from '../../../src/application/testing/placement-kind.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { describeWith } from '../../fixtures/needs.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';

// The tests build on each other.

const MARKUP = '<img src=x onerror=alert(1)>';

let cluster: TestCluster;
let desk: WatchedPage;

const input = (name) => desk.page.locator(`dialog [name="data.${name}"]`);
const dialog = () => desk.page.getByRole('dialog');
const open = (command) => desk.page.getByRole('button', { name: `${command}…` }).click();
const press = (command) => dialog().getByRole('button', { name: command, exact: true }).click();

async function offered() {
  const buttons = desk.page.locator('.record-acts button');
  await buttons.first().waitFor();
  return buttons.allInnerTexts();
}

/** Submits the dialog, and returns the text of the newest of `changes` changes in the history. */
async function submit(command, changes) {
  await press(command);
  await dialog().waitFor({ state: 'detached' });
  await cluster.settled();
  await desk.page.reload();
  const moments = desk.page.locator('.moment');
  await moments.nth(changes - 1).waitFor();
  return moments.first().innerText();
}

describeWith(missingChromium(), 'declared commands on the dashboard', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 1, partitions: 2, database: true });
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_TEST_KIND });
    await cluster.settled();
    desk = await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
  });

  afterAll(async () => {
    await desk?.close();
    await cluster?.close();
  });

  it('create a record', async () => {
    await desk.show('records/placement/prod');
    expect(await offered()).toEqual(['Put placement…', 'Admit tenant…']);
    await open('Admit tenant');
    await input('tenant').fill('acme');
    await input('cell').fill('eu-1');
    await submit('Admit tenant', 1);
    expect(await offered()).toEqual([
      'Patch placement…',
      'Delete placement…',
      'Move tenant…',
      'Retire tenant…',
    ]);
  });

  it('are named in the edit form, which leaves their fields alone', async () => {
    await open('Patch placement');
    expect(await input('cell').isEditable()).toBe(false);
    expect(await dialog().innerText()).toContain('Use “Move tenant” to change it.');
    await input('note').fill('large');
    expect(await submit('Patch placement', 2)).toContain('PlacementChanged');
  });

  it('show their description, their metactl line and their rejection', async () => {
    await open('Move tenant');
    // The record has a field of the same name as this input.
    expect(await input('note').inputValue()).toBe('');
    await input('to').fill('eu-1');
    await press('Move tenant');
    await dialog().getByRole('alert').getByText('the tenant is there already').waitFor();
    const text = await dialog().innerText();
    expect(text).toContain('Moves a tenant to another cell.');
    expect(text).toContain('metactl cmd MoveTenant -n prod --set tenant=acme to=eu-1');
    expect(await accessibilityFaults(desk.page)).toEqual([]);
    expect(desk.faults.splice(0)).toEqual([expect.stringContaining('status of 4')]);
  });

  it('appear in the history with their event and input, as text', async () => {
    await input('to').fill('eu-2');
    await input('note').fill(MARKUP);
    await input('urgent').selectOption('true');
    const text = await submit('Move tenant', 3);
    for (const part of ['TenantMoved', MARKUP]) expect(text).toContain(part);
    expect(text).toMatch(/input\.\s*urgent\s+true/);
  });

  it('delete a record after a confirmation, and appear in the list of commands', async () => {
    await open('Retire tenant');
    expect(await dialog().innerText()).toContain('Deletes the record.');
    expect(await submit('Retire tenant', 4)).toContain('TenantRetired');
    const page = await desk.show('commands');
    await page.getByText('event TenantMoved').waitFor();
    expect(desk.faults).toEqual([]);
  });
});
