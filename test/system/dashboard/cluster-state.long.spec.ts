import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { missingChromium, WatchedPage } from './browser.js';

let cluster, desk, page;

const dialog = () => page.getByRole('dialog');
const press = (name) => dialog().getByRole('button', { name, exact: true }).click();
const tableRow = (name) => page.locator('tr', { hasText: new RegExp(`^${name}of n1`) });
const moveButton = () => page.getByRole('button', { name: 'Move the leader of partition 1' });

async function runJob(verb, name) {
  const { jobId } = await cluster.admin('n1', `projection.${verb}`, { name });
  await eventually(`the job on ${name} is done`, async () => {
    return (await cluster.admin('n1', 'job.show', { jobId })).state === 'done';
  });
}

async function offeredActions(subject) {
  await page.getByRole('button', { name: `Actions for ${subject}` }).click();
  const names = await dialog().locator('.choice:enabled b').allInnerTexts();
  await press('Close');
  return names;
}

async function offeredLeaders() {
  await moveButton().click();
  const names = await dialog().locator('option').allInnerTexts();
  await press('Cancel');
  return names;
}

describeWith(missingChromium(), 'the dashboard of a cluster', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 3, database: true });
    const place = (_, at) =>
      cluster.client.command('PlaceTenant', { tenantId: `t${at}`, cell: 'eu' });
    await Promise.all(Array.from({ length: 300 }, place));
    await cluster.settled();
    desk = await WatchedPage.open(cluster.httpOf('n1'));
    ({ page } = desk);
    const devTools = await desk.context.newCDPSession(page);
    await devTools.send('Emulation.setTimezoneOverride', { timezoneId: 'Asia/Kolkata' });
  });
  afterAll(async () => {
    await desk?.close();
    await cluster?.close();
  });

  it('gives every time its zone', async () => {
    await desk.show('commands');
    const time = page.locator('tbody time').first();
    expect(await time.innerText()).toMatch(/^\d\d:\d\d:\d\d GMT\+5:30$/);
    expect(await time.getAttribute('title')).toMatch(/, 2\d+.*:\d\d GMT\+5:30$/);
  });

  it('marks a table that differs until it is rebuilt, and only then offers a rollback', async () => {
    await desk.show('projections');
    await cluster.rows('n1', `UPDATE tenant_v1 SET cell = 'us' WHERE tenant_id = 't1'`);
    await runJob('verify', 'tenant');
    await page.locator('tr', { hasText: /^Verification of tenant.*Found a defect/ }).waitFor();
    await runJob('verify', 'resource');
    await cluster.rows(
      'n1',
      `INSERT INTO projection_job (job_id, node, kind, projection, version, state, report, finished_at)
        SELECT 'copy-' || n, node, kind, projection, version, state, report, now()
        FROM projection_job, generate_series(1, 20) n WHERE projection = 'resource' AND kind = 'verify'`,
    );
    await page.locator('tr', { hasText: /^Verification of tenant/ }).waitFor({ state: 'detached' });
    await page.reload();
    await tableRow('tenant')
      .filter({ hasText: /Verification failed.*rows differ/ })
      .waitFor();
    await eventually('no rollback is offered', async () => {
      expect(await offeredActions('tenant')).toEqual(['Rebuild…', 'Verify…', 'Pause…']);
      return true;
    });
    await runJob('rebuild', 'tenant');
    await tableRow('tenant').getByText('Proved equal').waitFor();
    await page.locator('tr', { hasText: /^Rebuild of tenant.*Done/ }).waitFor();
    expect(await offeredActions('tenant')).toContain('Roll back…');
  });

  it('withdraws the proof of a table whose verification has ended with an error', async () => {
    await tableRow('resource').getByText('Proved equal').waitFor();
    await cluster.rows(
      'n1',
      `INSERT INTO projection_job (job_id, node, kind, projection, version, state, reason, finished_at)
        VALUES ('j', 'n2', 'verify', 'resource', 1, 'failed', 'permission denied', now())`,
    );
    await tableRow('resource')
      .filter({ hasText: /Verification failed.*permission denied/ })
      .waitFor();
    await runJob('rebuild', 'resource');
    await tableRow('resource').getByText('Proved equal').waitFor();
  });

  it('says that a moved leader will not stay, as metactl does', async () => {
    await desk.show('partitions');
    await eventually('the load is light', async () => {
      await moveButton().click();
      const text = await dialog().innerText();
      await press('Cancel');
      return text.includes('This transfer does not last');
    });
    await eventually('metactl says so', async () => {
      const { code, err } = await cluster.metactl(['partition', 'transfer', '1', 'n1']);
      return code === 0 && err.includes('This transfer does not last');
    });
  });

  it('offers no drained node as a leader', async () => {
    await cluster.admin('n2', 'node.drain');
    await eventually('only the other follower is offered', async () => {
      expect(await offeredLeaders()).toEqual([expect.stringMatching(/^n[13]$/)]);
      return true;
    });
    await cluster.admin('n2', 'node.undrain');
  });

  it('cancels the job of a node that has died', async () => {
    await desk.show('projections');
    await cluster.admin('n2', 'projection.rebuild', { name: 'tenant', throttle: 1 });
    const job = page.getByRole('article', { name: 'Rebuild of tenant on n2' });
    await job.getByText('Running').waitFor();
    await cluster.kill('n2');
    await job.filter({ hasText: /Stuck.*Rate–Remaining–/ }).waitFor();
    expect(await job.getByRole('button').allInnerTexts()).toEqual(['Cancel…']);
    await job.getByRole('button').click();
    await dialog()
      .getByText(/job cancel \S+ --node n1/)
      .waitFor();
    await press('Cancel the job');
    await page.locator('tr', { hasText: /^Rebuild of tenant.*Cancelled/ }).waitFor();
    expect(
      await cluster.rows('n1', `SELECT FROM projection_version WHERE state = 'building'`),
    ).toEqual([]);
  });

  it('offers no dead node as a leader', async () => {
    await desk.show('partitions');
    expect(await offeredLeaders()).toEqual([expect.stringMatching(/^n[13]$/)]);
  });

  it('knows the downtime of a node that died while no dashboard was open', async () => {
    await desk.show('overview');
    await page.locator('.problems li', { hasText: 'No margin' }).waitFor();
    await page.goto(`${cluster.httpOf('n1')}/docs`);
    await cluster.kill('n3');
    await eventually('n1 has stepped down', async () => {
      return (await cluster.partitions('n1')).every(({ leader }) => leader === null);
    });
    await desk.show('overview');
    // The cancellation of its job has shown that n2 has been dead for three seconds.
    const downtime = await page.locator('tr', { hasText: /^n2/ }).locator('th').innerText();
    expect(downtime).toMatch(/Down for (\d+ min|([3-9]|\d\d) s)/);
  });

  it('neither warns of a further failure nor offers changes once the quorum is lost', async () => {
    await page.locator('.problems li', { hasText: 'No leader in 3 partitions' }).waitFor();
    expect(await page.locator('.problems').innerText()).not.toMatch(/No margin|one more/);
    expect(await offeredActions('n2')).toEqual([]);
    await desk.show('partitions');
    expect(await moveButton().isDisabled()).toBe(true);
    expect(desk.faults).toEqual([]);
  });
});
