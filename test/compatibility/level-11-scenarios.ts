// The scenarios that wrote the golden files of `cluster-histories.system.spec.ts` at feature level 11.
import { expect } from '@jest/globals';
import type { RecordingCluster } from './recording-cluster.js';

const names = ['a', 'b', 'c', 'd'];
const steps = (...pairs) => ({ commands: pairs.map(([command, data]) => ({ command, data })) });
const optional = (type, more = {}) => ({ type, optional: true, ...more });
const sealed = (value) => `sealed:00000001:${value.repeat(22)}`;

async function writeRules(cluster: RecordingCluster) {
  const site = {
    kind: 'site',
    about: 'Sites',
    key: ['name'],
    ttl: 'optional',
    fields: {
      state: optional('enum', { values: ['live', 'closed'], moves: { live: ['closed'] } }),
      tier: optional('text'),
      password: optional('text', { secret: true }),
    },
    checks: { open: { rule: "!has(oldSelf.state) || oldSelf.state != 'closed'" } },
    commands: {
      PingSite: { event: 'SitePinged' },
      StartSite: { input: { why: { type: 'text' } }, set: { state: 'live' }, event: 'SiteStarted' },
      RankSite: { input: { to: { type: 'text' } }, set: { tier: 'input.to' }, event: 'SiteRanked' },
    },
  };
  await cluster.declare(site);
  for (const name of names) await cluster.send('PutSite', { name, state: 'live' });
  await cluster.send('RankSite', { name: 'a', to: 'gold' });
  await cluster.send('RankSite', { name: 'a', to: 'gold' }, 'noop');
  await cluster.send('StartSite', { name: 'a', why: 'paid' });
  cluster.afterNextEntry(() => cluster.capture());
  await cluster.send('Transaction', steps(...names.map((name) => ['PingSite', { name }])));
  await cluster.send('PatchSite', { name: 'a', state: null }, 'moves');
  await cluster.send('PatchSite', { name: 'a', state: 'closed' });
  await cluster.send('PatchSite', { name: 'a', password: sealed('a') }, 'check');
  await cluster.send('PutSite', { name: 'brief', ttlMs: 5_000 });
  cluster.expireAfter(3_000);
  await cluster.change({
    ...site,
    fields: { ...site.fields, tier: { type: 'text', default: 'free' } },
  });
  cluster.expireAfter(3_000);
  expect(cluster.find('site', 'brief')).toBeUndefined();
  await cluster.backUp();
}

async function enforcedComputations(cluster: RecordingCluster) {
  const db = (port, options = {}) => ({
    kind: 'db',
    about: 'Databases',
    key: ['name'],
    reconciled: true,
    fields: {
      host: { type: 'text' },
      endpoint: { type: 'text', from: `self.host + ':${port}'`, ...options },
    },
  });
  await cluster.declare(db(1));
  for (const name of names) await cluster.send('PutDb', { name, host: name });
  await cluster.send('PatchDb', { name: 'a', endpoint: 'proxy' }, 'computed-field');
  await cluster.send('PutDb', { name: 'a', host: 'x', endpoint: 'a:1' });
  await cluster.send('PutDb', { name: 'a', host: 'x', endpoint: 'a:1' }, 'computed-field');
  const overridden = { name: 'b', host: 'b', endpoint: 'proxy' };
  await cluster.send('SetRecord', { kind: 'db', id: 'b', data: overridden });
  await cluster.send('PutDb', { name: 'b', host: 'b' }, 'noop');
  await cluster.change(db(2, { maxLength: 3, pattern: '^[^x]' }), ['a']);
  await cluster.declare(db(2));
  // Only partition 1 knows that the check has ended. A restore must still rewrite all records.
  await cluster.finishStep('db', () => cluster.backUp());
  await cluster.capture();
  await cluster.send('PutDb', { name: 'c', host: 'c', endpoint: 'c:1' });
  await cluster.finishStep('db');
  expect(names.map((name) => cluster.find('db', name).endpoint).join()).toBe('x:2,b:2,c:2,d:2');
  await cluster.backUp();
}

async function wholeCascades(cluster: RecordingCluster) {
  const about = 'A kind';
  const references = [{ kind: 'plan', by: ['plan'] }];
  const below = (kind, ...by) => ({ about, parent: { kind, by, required: true }, references });
  await cluster.declare(
    { kind: 'plan', about, key: ['plan'], cascade: true },
    { kind: 'tier', key: ['plan', 'tier'], cascade: true, ...below('plan', 'plan') },
    { kind: 'price', key: ['plan', 'tier', 'name'], ...below('tier', 'plan', 'tier') },
    { kind: 'site', about, key: ['name'], fields: { plan: { type: 'id' } }, references },
  );
  for (const plan of ['free', 'paid']) {
    await cluster.send('PutPlan', { plan });
    await cluster.send('PutTier', { plan, tier: 't' });
    await cluster.send('PutPrice', { plan, tier: 't', name: 'p' });
  }
  await cluster.send('PutSite', { name: 'a', plan: 'paid' });
  await cluster.send('DeletePlan', { plan: 'paid' }, 'in-use');
  const meta = { correlationId: 'order-7' };
  await cluster.send('DeletePlan', { plan: 'free' }, 'applied', { meta });
  await cluster.capture();
  await cluster.backUp();
  for (const name of names)
    await cluster.send('PutSite', { name, plan: 'free' }, 'reference-exists');
  await cluster.sweep();
  expect(cluster.find('plan', 'free')).toBeUndefined();
}

async function aggregates(cluster: RecordingCluster) {
  const about = 'A kind';
  const entry = {
    kind: 'entry',
    about,
    key: ['zone', 'name', 'type'],
    ttl: 'optional',
    parent: {
      kind: 'zone',
      by: ['zone'],
      required: true,
      whenSet: { inside: { rule: 'self.name.endsWith(parent.zone)' } },
      whenChanged: { open: { rule: '!parent.suspended' } },
    },
    fields: { value: optional('text') },
    unique: [{ fields: ['name'], where: { type: 'CNAME' }, alone: true }],
    errors: { 'unique.name': { code: 'NAME_TAKEN' } },
  };
  const fields = { suspended: { type: 'boolean', default: false } };
  await cluster.declare(
    {
      kind: 'zone',
      about,
      key: ['zone'],
      reconciled: true,
      cascade: true,
      includes: ['entry'],
      fields,
    },
    entry,
  );
  const put = (zone, name, type, more = {}) => ['PutEntry', { zone, name, type, ...more }];
  for (const zone of names) await cluster.send('PutZone', { zone });
  await cluster.send(...put('a', 'www.b', 'A'), 'check');
  await cluster.send(...put('a', 'www.a', 'A'));
  await cluster.send(...put('a', 'ftp.a', 'CNAME', { ttlMs: 5_000 }));
  cluster.afterNextEntry(() => cluster.capture());
  await cluster.send('Transaction', steps(...names.map((zone) => put(zone, `www.${zone}`, 'TXT'))));
  await cluster.send(...put('a', 'www.a', 'CNAME'), 'unique');
  await cluster.send(...put('a', 'ftp.a', 'A'), 'unique');
  const values = Array.from({ length: 129 }, (_, at) => put('b', 'b', 'A', { value: `${at}` }));
  await cluster.send('Batch', steps(...values));
  await cluster.send('PatchZone', { zone: 'a', suspended: true });
  await cluster.send(...put('a', 'www.a', 'A', { value: '1' }), 'check');
  cluster.expireAfter(10_000);
  await cluster.send('DeleteZone', { zone: 'c' });
  await cluster.backUp();
  await cluster.sweep();
}

async function removedLists(cluster: RecordingCluster) {
  const site = { kind: 'site', about: 'Sites', key: ['name'], fields: { tier: optional('text') } };
  const lists = { tags: { type: 'list' }, labels: { type: 'labels' } };
  await cluster.declare({ ...site, fields: { ...site.fields, ...lists } });
  await cluster.send('PutSite', { name: 'a' });
  await cluster.declare(site);
  await cluster.capture();
  for (const name of names) await cluster.send('PutSite', { name, tier: 'free' });
  await cluster.send('PatchSite', { name: 'a', tier: 'gold' });
  await cluster.send('PatchSite', { name: 'a', tags: ['new'] }, 'record-fits');
  await cluster.backUp();
  while (cluster.kinds.find('site').next !== undefined) await cluster.finishStep('site');
  expect(cluster.find('site', 'a')).toEqual({ name: 'a', tier: 'gold' });
}

export const LEVEL_11_SCENARIOS = {
  'write-rules': writeRules,
  'enforced-computations': enforcedComputations,
  'whole-cascades': wholeCascades,
  aggregates,
  'removed-lists': removedLists,
};
