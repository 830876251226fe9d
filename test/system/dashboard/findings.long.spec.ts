import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import {
  generateFieldKey,
  startClusterWithKeys,
  writeKeys,
} from '../../fixtures/cluster/field-keys.js';
import { damageBackup } from '../../fixtures/damage-backup.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { missingChromium, WatchedPage } from './browser.js';

const [first, second] = [generateFieldKey(), generateFieldKey()];
const samples = join(import.meta.dirname, '../../../deploy/compose');
let cluster, desk, page, place;

const metactl = (line) =>
  runMetactl(cluster.broker.url, line.split(' '), {
    METAD_SUBJECT_PREFIX: cluster.broker.prefix,
    METAD_BACKUP: place,
  });

async function expectInOrder() {
  await eventually(
    'the strict check passes',
    async () => (await metactl('check health --strict')).code === 0,
  );
  await page.locator('h1', { hasText: 'Everything is in order' }).waitFor();
}

async function expectFinding(text, metric, exitCode = 7) {
  await page.locator('.problems li', { hasText: text }).waitFor();
  expect(await page.locator('h1').textContent()).not.toBe('Everything is in order');
  await eventually('the check reports it', async () => {
    const { code, out } = await metactl('check health');
    return code === exitCode && out.includes(text);
  });
  expect(await metactl('check restart')).toMatchObject({ code: exitCode });
  expect(await metactl('check health --strict')).toMatchObject({
    code: 7,
    out: expect.stringContaining(text),
  });
  const metrics = await (await fetch(`${cluster.httpOf('n2')}/metrics`)).text();
  expect(metrics).toMatch(new RegExp(`^${metric}\\{.*\\} 1$`, 'm'));
}

describeWith(missingChromium(), 'the health check, the metrics and the dashboard', () => {
  beforeAll(async () => {
    cluster = await startClusterWithKeys([first], { nodes: 3, database: true });
    place = join(cluster.folder, '<b>backup');
    const fields = { email: { type: 'text', secret: true } };
    await cluster.admin('_any', 'kind.apply', {
      written: { kind: 'customer', about: 'Customers', key: ['name'], fields },
    });
    await cluster.request('cmd.prod.PutCustomer', {
      commandId: randomUUID(),
      data: { name: 'ann', email: 'ann@example.com' },
    });
    desk = await WatchedPage.open(cluster.httpOf('n1'));
    page = await desk.show('overview');
  });
  afterAll(async () => {
    await desk?.close();
    await cluster?.close();
  });

  it('show a damaged backup until it is repaired', async () => {
    const sound = {
      code: 0,
      out: expect.stringMatching(`can restore.*\\n.*field keys: ${first.id}`),
    };
    for (const verb of ['create', 'verify', 'status'])
      expect(await metactl(`backup ${verb}`)).toMatchObject(sound);
    await expectInOrder();
    damageBackup(place);
    expect(await metactl('backup verify')).toMatchObject({ code: 7 });
    await cluster.restart('n2');
    await cluster.settled();
    await expectFinding(`${place} failed its verification`, 'metad_backup_damaged');
    // Only the cluster knows of the damage now, as after the verification of a read-only backup.
    rmSync(join(place, 'damage.json'));
    expect(await metactl('backup status')).toMatchObject({
      code: 7,
      out: expect.not.stringContaining('can restore'),
    });
    expect(await metactl('backup create')).toMatchObject(sound);
    await expectInOrder();
  });

  it('show a lost backup until it is forgotten, but not a mistyped path', async () => {
    rmSync(place, { recursive: true });
    expect(await metactl('backup verify')).toMatchObject({ code: 4 });
    expect(await metactl(`backup verify ${place}s`)).toMatchObject({ code: 4 });
    await expectFinding('contains no complete backup', 'metad_backup_damaged');
    expect(await metactl('backup forget')).toMatchObject({ code: 0 });
    expect(await metactl('backup forget')).toMatchObject({ code: 4 });
    await expectInOrder();
  });

  it('show values whose key a member lacks', async () => {
    writeKeys(cluster, [first, second]);
    await cluster.admin('_any', 'secret.activate');
    writeKeys(cluster, [second], ['n2']);
    await expectFinding(`field key ${first.id} is missing on n2`, 'metad_unreadable_secrets');
    writeKeys(cluster, [first, second]);
    expect(await metactl('secret rotate')).toMatchObject({ code: 0 });
    writeKeys(cluster, [second]);
    await expectInOrder();
  });

  it('show a sample secret, as the log does', async () => {
    writeKeys(
      cluster,
      [{ line: readFileSync(join(samples, 'field-keys'), 'utf8') }, second],
      ['n2'],
    );
    await expectFinding(
      'METAD_FIELD_KEYS_FILE on n2 contains a public secret',
      'metad_sample_secrets',
      0,
    );
    expect(cluster.node('n2').text).toContain('contains a public secret');
    writeKeys(cluster, [second]);
    await expectInOrder();
  });
});
