import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { describeWith } from '../../fixtures/needs.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { missingChromium, WatchedPage } from './browser.js';

const first = ['n1', 'n2', 'n3'];

let cluster: TestCluster;
let desk: WatchedPage;

beforeEach(async () => {
  cluster = await TestCluster.open({ nodes: first });
  await cluster.start(...first);
  desk = await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
});
afterEach(async () => {
  await desk.close();
  await cluster.close();
});

describeWith(missingChromium(), 'the members of a cluster, on the dashboard', () => {
  const confirm = async (act: string): Promise<void> => {
    const dialog = desk.page.locator('dialog');
    await dialog.getByText('metactl member').waitFor();
    await dialog.getByRole('button', { name: act }).click();
    await dialog.waitFor({ state: 'detached' });
  };

  it('are accepted when they ask to join, and replaced when their disk is lost', async () => {
    await desk.show('overview');
    cluster.launch('n4');
    await desk.page.getByRole('button', { name: 'Accept n4' }).click();
    await confirm('Accept');
    await cluster.ready('n4');
    await desk.page.locator('tr', { hasText: 'n4' }).waitFor();

    await cluster.kill('n3');
    await rm(cluster.disk('n3'), { recursive: true });
    await desk.page.locator('tr', { hasText: /n3\s*Down for/ }).waitFor();
    await desk.page.getByRole('button', { name: 'Actions for n3' }).click();
    await desk.page.getByRole('button', { name: /^Replace/ }).click();
    await confirm('Replace');
    await desk.page.getByText('n3 is accepted but has not joined yet').waitFor();
    cluster.launch('n3');
    await cluster.ready('n3');
    await desk.page.locator('h1', { hasText: 'Everything is in order' }).waitFor();
    expect(desk.faults).toEqual([]);
  });
});
