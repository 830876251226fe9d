import { expect } from '@jest/globals';
import type { MetadClient, Watch, WatchMessage } from '@metad/client';
import type { Build } from '../../fixtures/releases.js';
import type { Cluster, Row } from './cluster.js';
import { accountKind, dayMs, namespaces, type DataSet } from './data-set.js';

/** Answers by the name of their question. They are collected before and after an upgrade. */
export type Observations = Record<string, unknown>;

/** Every record that the data set has touched, including the deleted ones. */
const records: readonly (readonly [kind: string, id: string, query: string, key: Row])[] = [
  ...['acme', 'evicted', 'only', 'filler-0'].map(
    (tenantId) => ['tenant', tenantId, 'GetTenant', { tenantId }] as const,
  ),
  ...['leased', 'transferred', 'unowned', 'released', 'batched', 'contested'].map(
    (id) =>
      ['resource', `acme/${id}`, 'GetResource', { tenantId: 'acme', resourceId: id }] as const,
  ),
  ...['running', 'deregistered', 'expired'].map(
    (id) => ['instance', `api/${id}`, 'GetInstance', { service: 'api', instanceId: id }] as const,
  ),
  ...['orders', 'users', 'dropped'].map(
    (map) => ['shard-map', map, 'GetShardMap', { map }] as const,
  ),
  ['routing-table', 'edge', 'GetRoutingTable', { table: 'edge' }],
  ['gpu-pool', 'eu-1/a100', 'GetGpuPool', { region: 'eu-1', pool: 'a100' }],
  ['gpu-pool', 'us-1/deleted', 'GetGpuPool', { region: 'us-1', pool: 'deleted' }],
];

const lookUps: readonly (readonly [string, Row])[] = [
  ['ResolveShard', { map: 'orders', key: 'garden' }],
  ['ResolveShard', { map: 'users', key: 'ann' }],
  ['ResolveShard', { map: 'users', key: 'bob' }],
  ['ResolveRoute', { table: 'edge', host: 'shop.example', path: '/cart/7' }],
];

const lists: readonly (readonly [string, Row])[] = [
  ['ListTenants', {}],
  ['ListTenants', { label: 'plan=gold' }],
  ['ListResources', {}],
  ['ListResources', { owner: 'worker-2' }],
  ['ListResources', { node: 'node-a', label: 'disk=ssd' }],
  ['ListInstances', {}],
  ['ListInstances', { tag: 'canary' }],
  ['ListServices', {}],
  ['ListShards', {}],
  ['ListRoutes', {}],
  ['ListGpuPools', {}],
  ['ListGpuPools', { vendor: 'acme' }],
  ['CountBy', { kind: 'resource', field: 'node' }],
  ['Browse', { kind: 'resource', id: 'acme/' }],
  ['Facets', { kind: 'resource' }],
];

const level3Lists: typeof lists = [
  ['ListCerts', { 'issuer.name': 'ca' }],
  ['GetHistory', { kind: 'cert', id: 'web/shop' }],
  ['_ListLocks', {}],
];

const level4Lists: typeof lists = [
  ['ListRacks', {}],
  ['ListBlades', {}],
  ['GetHistory', { kind: 'rack', id: 'a' }],
  ['Browse', { kind: 'rack', awaits: 'cleanup' }],
];

const level5Lists: typeof lists = [
  ['ListSites', {}],
  ['ListPages', {}],
  ['GetHistory', { kind: 'site', id: 'closing' }],
];

const level6Lists: typeof lists = [
  ['ListDisks', {}],
  ['GetHistory', { kind: 'disk', id: 'renamed' }],
];

const level7Lists: typeof lists = [
  ['ListCells', {}],
  ['ListAccounts', {}],
  ['GetHistory', { kind: 'cell', id: 'full' }],
  ['GetHistory', { kind: 'account', id: 'ann' }],
];

const level11Lists: typeof lists = [
  ['ListVaults', {}],
  ['ListServers', {}],
  ['GetHistory', { kind: 'vault', id: 'main' }],
  ['GetHistory', { kind: 'server', id: 'main/a' }],
];

const level12Lists: typeof lists = [
  ['ListHalls', {}],
  ['ListGuests', {}],
  ['GetHistory', { kind: 'guest', id: 'bob' }],
];

/** Reads the records, their history and the lists of every namespace through a client. */
export async function observeQueries(root: MetadClient, data: DataSet): Promise<Observations> {
  const seen: Observations = {};
  for (const namespace of data.featureLevel >= 7 ? [...namespaces, 'gathered'] : namespaces) {
    const client = root.newSession().in(namespace);
    const find = async (query: string, params: Row): Promise<void> => {
      const reply = await client.find(query, params);
      seen[`${namespace} ${query} ${JSON.stringify(params)}`] = withoutFreshness(reply);
    };
    const list = async (query: string, params: Row): Promise<void> => {
      const items = [];
      for await (const item of client.each(query, params, { limit: 20 })) items.push(item);
      seen[`${namespace} ${query} ${JSON.stringify(params)}`] = items;
    };
    await Promise.all(records.map(([, , query, key]) => find(query, key)));
    await Promise.all(lookUps.map(([query, params]) => find(query, params)));
    for (const [kind, id] of records) {
      await list('GetHistory', { kind, id });
      await find('GetAsOf', { kind, id, at: data.midpoint });
    }
    for (const [query, params] of lists) await list(query, params);
    if (data.featureLevel >= 3)
      for (const [query, params] of level3Lists) await list(query, params);
    if (data.featureLevel >= 4)
      for (const [query, params] of level4Lists) await list(query, params);
    if (data.featureLevel >= 5)
      for (const [query, params] of level5Lists) await list(query, params);
    if (data.featureLevel >= 6)
      for (const [query, params] of level6Lists) await list(query, params);
    if (data.featureLevel >= 11)
      for (const [query, params] of level11Lists) await list(query, params);
    if (namespace === 'gathered') {
      for (const [query, params] of level7Lists) await list(query, params);
      if (data.featureLevel >= 8) await list('ListContracts', {});
      if (data.featureLevel >= 9) await list('GetHistory', { kind: 'queue', id: 'a' });
      if (data.featureLevel >= 12)
        for (const [query, params] of level12Lists) await list(query, params);
      seen['revealed account'] = await client.kind(accountKind).reveal('ann');
      expect(seen['revealed account']).toMatchObject({ data: { email: 'ann@example.com' } });
    }
    await list('ChangedSince', { since: data.midpoint, actor: `deployer-${namespace}` });
  }
  return seen;
}

/** Reads the documented views and functions, and the types of their columns. */
export async function observeSql(cluster: Cluster, data: DataSet): Promise<Observations> {
  const recordViews = ['tenant', 'resource', 'instance', 'shard', 'route', 'gpu_pool'];
  if (data.featureLevel >= 4) recordViews.push('rack', 'blade');
  if (data.featureLevel >= 5) recordViews.push('site', 'page');
  if (data.featureLevel >= 6) recordViews.push('disk');
  if (data.featureLevel >= 7) recordViews.push('cell', 'account');
  if (data.featureLevel >= 8) recordViews.push('contract');
  if (data.featureLevel >= 9) recordViews.push('queue');
  if (data.featureLevel >= 11) recordViews.push('vault', 'server');
  if (data.featureLevel >= 12) recordViews.push('hall', 'guest');
  const rowsOf = (source: string) => cluster.sql(`SELECT * FROM ${source} v ORDER BY v::text`);
  const seen: Observations = {};
  const level3Views = data.featureLevel >= 3 ? ['cert', '_lock', 'history_horizon'] : [];
  for (const view of [...recordViews, ...level3Views, 'history', 'change']) {
    seen[view] = await rowsOf(view);
    const types = await cluster.sql(
      `SELECT column_name, udt_name FROM information_schema.columns
       WHERE table_schema = 'metad' AND table_name = '${view}'`,
    );
    seen[`columns of ${view}`] = Object.fromEntries(
      types.map((row) => [String(row['column_name']), row['udt_name']]),
    );
  }
  for (const view of recordViews) {
    seen[`${view}_as_of`] = await rowsOf(`${view}_as_of('${data.midpoint}')`);
  }
  return seen;
}

/** The output of these command lines depends only on stored data. */
const stableLines = [
  'get resource acme/transferred -n prod',
  'list gpu-pools -n _all',
  'history resource acme/released -n staging',
  'resolve shard orders garden -n prod',
  'kind show gpu-pool',
  'quota list',
  'job list --node n1',
  'schema show',
  'backup status backup',
];

/** The output of these command lines contains process details or prose, so only its shape is kept. */
const volatileLines = [
  'cluster status',
  'cluster level',
  'kind list',
  'member list',
  'partition describe 1',
  'projection list',
];

/** Returns the fields that scripts can read from the output of `volatileLines`. */
export async function observeOutputFields(cluster: Cluster, build: Build): Promise<Observations> {
  const seen: Observations = {};
  for (const line of volatileLines) seen[line] = fieldNames(await cluster.metactl(build, line));
  return seen;
}

export async function observeMetactl(
  cluster: Cluster,
  build: Build,
  data: DataSet,
): Promise<Observations> {
  const seen: Observations = {};
  for (const line of stableLines) seen[line] = withoutFreshness(await cluster.metactl(build, line));
  // The raise of a lower level adds one job, which builds the table of locks.
  if (data.featureLevel < 3)
    seen['job list --node n1'] = seen['job list --node n1'].filter(
      ({ projection }) => projection !== '_lock',
    );
  if (data.featureLevel >= 3) {
    const { keepMs } = await cluster.metactl(build, 'retention show');
    const { factor } = await cluster.metactl(build, 'cluster replicas');
    expect({ keepMs, factor }).toEqual({ keepMs: 30 * dayMs, factor: 3 });
    seen['retention and replicas'] = { keepMs, factor };
  }
  if (data.featureLevel >= 7) seen['secret status'] = await cluster.metactl(build, 'secret status');
  if (data.featureLevel >= 8) {
    const { items } = await cluster.nodes.admin('n1', 'backup.verifications');
    expect(items).toHaveLength(1);
    seen['verifications of backups'] = items;
  }
  return seen;
}

/** Compares one answer at a time, so that a failure names its question. */
export function expectUnchanged(later: Observations, earlier: Observations): void {
  for (const [question, answer] of Object.entries(earlier)) {
    expect({ [question]: withoutAllowedChanges(later[question], answer) }).toEqual({
      [question]: answer,
    });
  }
}

/** Reads up to and including the first message with this event name, and closes the watch. */
export async function readUntil(watch: Watch, event: string): Promise<WatchMessage[]> {
  const messages = [];
  for await (const message of watch) {
    messages.push(message);
    if (message.event === event) break;
  }
  return messages;
}

/** Removes `position` and `lagMs`, which describe the answering node and not the record. */
const withoutFreshness = (reply: unknown): unknown =>
  isObject(reply) ? { ...reply, position: undefined, lagMs: undefined } : reply;

/** Returns the paths of all fields, such as `nodes.state`, as the keys of an object. */
function fieldNames(value: unknown, prefix = ''): Record<string, true> {
  const names: Record<string, true> = {};
  if (Array.isArray(value)) {
    for (const item of value) Object.assign(names, fieldNames(item, prefix));
  } else if (isObject(value)) {
    for (const [name, field] of Object.entries(value)) {
      Object.assign(names, { [prefix + name]: true }, fieldNames(field, `${prefix}${name}.`));
    }
  }
  return names;
}

/**
 * Removes the differences from `later` that an upgrade may cause, so that it can be compared with
 * `earlier` for equality. A later version may add fields and columns, except inside the `data` and
 * `labels` that an application stored. A new leader gives every lease its full time again.
 */
export function withoutAllowedChanges(later: unknown, earlier: unknown, field = ''): unknown {
  if (field === 'data' || field === 'labels') return later;
  if (field === 'ownedUntil' || field === 'expiresAt') {
    const end = Date.parse(String(later));
    const isRenewed = end > Date.parse(String(earlier)) && end <= Date.now() + dayMs;
    return isRenewed ? earlier : later;
  }
  if (Array.isArray(later) && Array.isArray(earlier)) {
    return later.map((item, at) => withoutAllowedChanges(item, earlier[at]));
  }
  if (!isObject(later) || !isObject(earlier)) return later;
  return Object.fromEntries(
    Object.keys(earlier).map((name) => [
      name,
      withoutAllowedChanges(later[name], earlier[name], name),
    ]),
  );
}

/**
 * Checks and takes back what a restore does to the owners in `later`: each has a higher fence, which
 * is the record's new version, and its history has one more claim. `isCurrent` is false for
 * answers about the past, whose fences must not change.
 */
export function withoutNewFences(later: unknown, earlier: unknown, isCurrent: boolean): unknown {
  if (Array.isArray(later) && Array.isArray(earlier)) {
    const isNewClaim = (item: unknown): boolean =>
      isObject(item) && /Claimed$/.test(String(item['type'])) && item['command'] === undefined;
    const claim = (later as Row[]).find(isNewClaim);
    return (later as Row[])
      .filter((item) => item !== claim)
      .map((item) =>
        claim && item['validTo'] === claim['validFrom'] ? { ...item, validTo: null } : item,
      )
      .map((item, at) => withoutNewFences(item, earlier[at], isCurrent));
  }
  if (!isObject(later) || !isObject(earlier)) return later;
  // An item of `ChangedSince` has the current record and a summary of its last change.
  const { fence, version, updatedAt, now, last } = earlier;
  if (isObject(now) && typeof now['fence'] === 'number') {
    expect(later['last']).toMatchObject({ type: expect.stringMatching(/Claimed$/) });
    return { ...later, now: withoutNewFences(later['now'], now, true), last };
  }
  if (isCurrent && typeof fence === 'number') {
    expect(later['fence']).toBeGreaterThan(fence);
    expect(later['version']).toBe(later['fence']);
    return { ...later, fence, version, updatedAt };
  }
  return Object.fromEntries(
    Object.entries(later).map(([name, field]) => [
      name,
      withoutNewFences(field, earlier[name], isCurrent),
    ]),
  );
}

const isObject = (value: unknown): value is Row =>
  Object.prototype.toString.call(value) === '[object Object]';
