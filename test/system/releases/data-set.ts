import { randomUUID } from 'node:crypto';
import { appendFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandOptions, CommandReply, MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import { expect } from '@jest/globals';
import { generateFieldKey } from '../../fixtures/cluster/field-keys.js';
import { eventually } from '../../fixtures/eventually.js';
import type { Build } from '../../fixtures/releases.js';
import { members, snapshotEntries, type Cluster, type Row } from './cluster.js';

/** A lease that outlasts the test. */
export const dayMs = 86_400_000;

export const namespaces = ['prod', 'staging', 'small'];

export interface SentCommand {
  readonly namespace: string;
  readonly name: string;
  readonly data: Row;
  readonly options: CommandOptions;
}

export interface DataSet {
  readonly accepted: readonly (SentCommand & { readonly reply: CommandReply })[];
  /** This command was rejected, but would be accepted if it were decided again. */
  readonly rejected: SentCommand;
  /** A log time in the middle of the history. */
  readonly midpoint: string;
  /** The position of the last command. */
  readonly position: string;
  readonly rebuildJobId: string;
  /** The highest level whose features the data set uses. */
  readonly featureLevel: number;
}

type Send = (name: string, data: Row, options?: CommandOptions) => Promise<CommandReply>;

const firstGpuPool = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer', min: 0, max: 64 },
    state: { type: 'enum', values: ['building', 'ready'], moves: { building: ['ready'] } },
    node: { type: 'text', optional: true },
    price: { type: 'number', optional: true },
    spot: { type: 'boolean', optional: true },
    since: { type: 'time', optional: true },
    details: { type: 'json', optional: true },
    tags: { type: 'list' },
    labels: { type: 'labels' },
  },
  indexes: ['state', 'labels'],
  unique: [['node']],
  owner: true,
};

const changedGpuPool = {
  ...firstGpuPool,
  fields: {
    ...firstGpuPool.fields,
    size: { type: 'integer', min: 0, max: 4096 },
    vendor: { type: 'text', optional: true },
  },
  indexes: ['state', 'labels', 'vendor'],
};

const certificateKind = {
  kind: 'cert',
  about: 'Certificates',
  key: ['team', 'name'],
  fields: {
    issuer: {
      type: 'object',
      fields: {
        name: { type: 'text', immutable: true },
        group: { type: 'text', default: 'internal' },
      },
    },
    hosts: { type: 'list', of: { type: 'text', pattern: '^[a-z.]+$' } },
    limits: { type: 'map', of: { type: 'integer' } },
    notAfter: { type: 'time' },
    details: { type: 'json' },
  },
  indexes: ['issuer.name'],
};

export const certificate = {
  team: 'web',
  name: 'shop',
  issuer: { name: 'ca' },
  hosts: ['shop.example'],
  limits: { renewals: 3 },
  notAfter: '2027-01-01T02:00:00+02:00',
  details: { revoked: null },
};

const rackKind = {
  kind: 'rack',
  about: 'Racks',
  key: ['rack'],
  reconciled: true,
  finalizers: ['power'],
  fields: {
    serial: { type: 'text' },
    units: { type: 'integer', min: 0 },
    freeUnits: { type: 'integer', remainderOf: 'units' },
  },
  uniqueInNamespace: ['serial'],
};

const bladeKind = {
  kind: 'blade',
  about: 'Servers in a rack',
  key: ['rack', 'name'],
  parent: { kind: 'rack', by: ['rack'], required: true },
  fields: { units: { type: 'integer', min: 0, consumes: 'freeUnits' } },
};

const siteKind = {
  kind: 'site',
  about: 'Sites, whose size is being renamed',
  key: ['site'],
  cascade: true,
  fields: {
    rack: { type: 'id' },
    gb: { type: 'integer', default: 1, from: 'self.mb / 1024' },
    mb: { type: 'integer', default: 1024, from: 'self.gb * 1024' },
  },
  references: [{ kind: 'rack', by: ['rack'] }],
  checks: { growing: { rule: 'self.mb >= oldSelf.mb', message: 'a site cannot shrink' } },
};

const pageKind = {
  kind: 'page',
  about: 'Pages of a site',
  key: ['site', 'name'],
  parent: { kind: 'site', by: ['site'], required: true },
  reconciled: true,
  finalizers: ['cache'],
};

/** The declarations by which a field is renamed: before, with both fields, and after. */
const diskKind = { kind: 'disk', about: 'Disks, whose size has been renamed', key: ['name'] };
const diskDeclarations = [
  { ...diskKind, fields: { gb: { type: 'integer', default: 1 } } },
  { ...diskKind, fields: { gb: siteKind.fields.gb, mb: siteKind.fields.mb } },
  { ...diskKind, fields: { mb: { type: 'integer', default: 1024 } }, dropped: ['gb'] },
];

const cellKind = {
  kind: 'cell',
  about: 'Cells, whose room the accounts use',
  key: ['cell'],
  fields: {
    slots: { type: 'integer', min: 0 },
    freeSlots: { type: 'integer', remainderOf: 'slots' },
  },
};

export const accountKind = {
  kind: 'account',
  about: 'Accounts in a cell',
  key: ['name'],
  references: [{ kind: 'cell', by: ['cell'] }],
  consumes: 'cell.freeSlots',
  fields: { cell: { type: 'id' }, email: { type: 'text', secret: true } },
};

const contractKind = {
  kind: 'contract',
  about: 'Contracts for a cell',
  key: ['name'],
  references: [
    { kind: 'cell', by: ['cell'], whenSet: { 'cell-is-large': { rule: 'target.slots > 1' } } },
  ],
  fields: {
    cell: { type: 'id' },
    signed: { type: 'boolean' },
    terms: { type: 'text', secret: true, optional: true },
  },
  checks: { 'signed-is-final': { rule: '!oldSelf.signed', bindsSecrets: true } },
};

const queueKind = {
  kind: 'queue',
  about: 'Queues, which a change of their kind has rewritten',
  key: ['name'],
  fields: { depth: { type: 'integer' } },
};

const vaultKind = {
  kind: 'vault',
  about: 'Groups of servers',
  key: ['vault'],
  includes: ['server'],
};

const serverKind = {
  kind: 'server',
  about: 'Servers, of which a vault has one primary',
  key: ['vault', 'name'],
  parent: { kind: 'vault', by: ['vault'], required: true },
  fields: { role: { type: 'enum', values: ['primary', 'standby'] } },
  unique: [{ fields: ['role'], where: { role: 'primary' } }],
  commands: {
    PromoteServer: {
      about: 'Makes a server the primary',
      event: 'ServerPromoted',
      set: { role: "'primary'" },
    },
  },
};

const hallKind = {
  kind: 'hall',
  about: 'Halls, which may have fewer seats than their guests use',
  key: ['hall'],
  fields: {
    seats: { type: 'integer', min: 0 },
    free: { type: 'integer', remainderOf: 'seats', allowsDeficit: true },
  },
};

const guestKind = {
  kind: 'guest',
  about: 'Guests, whom metad seats and sends off',
  key: ['name'],
  references: [{ kind: 'hall', by: ['hall'] }],
  consumes: 'hall.free',
  commandsOnly: ['create'],
  fields: {
    hall: { type: 'id' },
    host: { type: 'text', commandsOnly: true },
    leavesAt: { type: 'time', optional: true },
  },
  commands: {
    SeatGuest: {
      effect: 'create',
      input: { until: { type: 'time' } },
      set: { host: 'actor', leavesAt: 'input.until' },
      choose: { hall: { sort: '-free' } },
      event: 'GuestSeated',
    },
    EndVisit: { at: 'self.leavesAt', set: { leavesAt: null }, event: 'VisitEnded' },
  },
};

const keyFileOf = (cluster: Cluster): string => join(cluster.nodes.folder, 'field-keys');
const addFieldKey = (cluster: Cluster): void =>
  appendFileSync(keyFileOf(cluster), `${generateFieldKey().line}\n`);

/** Returns the settings that the nodes need for the data set, and creates their key file. */
export function prepareSettings(cluster: Cluster, featureLevel: number): NodeJS.ProcessEnv {
  if (featureLevel < 7) return {};
  addFieldKey(cluster);
  return { METAD_GATHERED_NAMESPACES: 'gathered', METAD_FIELD_KEYS_FILE: keyFileOf(cluster) };
}

export const heldLock = { group: 'nightly', name: 'held', owner: 'worker-1', ttlMs: dayMs };

/**
 * Stores the data set with a release's own client and metactl, and makes the backup `backup`.
 * The records of `prod` end up in snapshots and the archive; those of `staging` are written last.
 */
export async function storeDataSet(
  cluster: Cluster,
  release: Build,
  client: MetadClient,
  featureLevel: number,
): Promise<DataSet> {
  const accepted: DataSet['accepted'][number][] = [];
  const sendIn =
    (namespace: string): Send =>
    async (name, data, extra) => {
      const meta = { actor: `deployer-${namespace}`, reason: `step ${accepted.length}: größer ✓` };
      const options = { commandId: randomUUID(), meta, ...extra };
      const reply = await client.in(namespace).command(name, data, options);
      accepted.push({ namespace, name, data, options, reply });
      return reply;
    };
  const applyKind = async (...declarations: object[]): Promise<void> => {
    const documents = declarations.map((declaration) => JSON.stringify(declaration));
    writeFileSync(join(cluster.nodes.folder, 'kinds.yaml'), documents.join('\n---\n'));
    await cluster.metactl(release, 'kind apply -f kinds.yaml');
  };
  const prod = sendIn('prod');

  if (featureLevel >= 3) {
    await cluster.metactl(release, 'cluster replicas 3 --wait');
    await eraseAndTrim(cluster, release, client, featureLevel);
    await applyKind(certificateKind);
    await storeLevel3Records(prod);
  }
  if (featureLevel >= 4) {
    for (const kind of [rackKind, bladeKind]) await applyKind(kind);
    await cluster.nodes.settled();
    await storeLevel4Records(prod);
  }
  if (featureLevel >= 5) {
    for (const kind of [siteKind, pageKind]) await applyKind(kind);
    await cluster.nodes.settled();
    await storeLevel5Records(prod);
  }
  if (featureLevel >= 6) {
    // From level 6, the cluster remembers a finished rename, and converts the earlier versions.
    for (const [at, declaration] of diskDeclarations.entries()) {
      await applyKind(declaration);
      await cluster.nodes.settled();
      if (at === 0) await prod('PutDisk', { name: 'renamed', gb: 2 });
    }
  }
  if (featureLevel >= 7) {
    for (const kind of [cellKind, accountKind]) await applyKind(kind);
    await cluster.nodes.settled();
    await storeLevel7Records(cluster, release, sendIn('gathered'));
  }
  if (featureLevel >= 8) {
    await applyKind(contractKind);
    await cluster.nodes.settled();
    await storeLevel8Records(cluster, release, sendIn('gathered'));
  }
  if (featureLevel >= 9) await storeLevel9Records(cluster, client.in('gathered'), applyKind);
  if (featureLevel >= 11) {
    await applyKind(vaultKind, serverKind);
    await cluster.nodes.settled();
    await storeLevel11Records(prod);
  }
  if (featureLevel >= 12) {
    await applyKind(hallKind, guestKind);
    await cluster.nodes.settled();
    await storeLevel12Records(client.in('gathered'), sendIn('gathered'));
  }
  await applyKind(firstGpuPool);
  await cluster.metactl(release, 'quota set small --records 1 --watches 7');
  await storeRecords(prod);
  const { record } = await sendIn('small')('PlaceTenant', { tenantId: 'only', cell: 'eu-1' });
  const midpoint = String(record?.updatedAt);

  const contested = { tenantId: 'acme', resourceId: 'contested' };
  await prod('AssignResource', { ...contested, node: 'node-a' });
  await prod('ClaimOwnership', { ...contested, owner: 'first' });
  const rejected = {
    namespace: 'prod',
    name: 'ClaimOwnership',
    data: { ...contested, owner: 'second' },
    options: { commandId: randomUUID() },
  };
  await expect(resend(client, rejected)).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
  await prod('ReleaseOwnership', { ...contested, owner: 'first' });

  await prod('RegisterInstance', { ...instance('expired'), ttlMs: 1_000 });
  await applyKind(changedGpuPool);
  await prod('PatchGpuPool', { region: 'eu-1', pool: 'a100', size: 512, vendor: 'acme' });
  await eventually('the instance expires', async () => {
    return (await client.find('GetInstance', { service: 'api', instanceId: 'expired' })) === null;
  });
  await fillUntilArchived(cluster, client);

  await cluster.nodes.settled();
  const job = await cluster.metactl(release, 'projection rebuild resource --node n1');
  expect(job).toMatchObject({ state: 'done' });
  await storeRecords(sendIn('staging'));
  await cluster.metactl(release, 'backup create backup');
  if (featureLevel >= 8) await cluster.metactl(release, 'backup verify backup');
  const position = String(client.position());
  return {
    accepted,
    rejected,
    midpoint,
    position,
    rebuildJobId: String(job['jobId']),
    featureLevel,
  };
}

export const resend = (client: MetadClient, command: SentCommand): Promise<CommandReply> =>
  client.in(command.namespace).command(command.name, command.data, command.options);

const instance = (instanceId: string): Row => ({
  service: 'api',
  instanceId,
  address: 'api.example',
  port: 8443,
  ttlMs: dayMs,
});

/** Sends every built-in command and every command of the declared kind. */
export async function storeRecords(send: Send): Promise<void> {
  const labels = { plan: 'gold', team: 'données' };
  await send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1', node: 'node-a', tier: 't1', labels });
  await send('PlaceTenant', { tenantId: 'acme', cell: 'eu-2', node: null });
  await send('PlaceTenant', { tenantId: 'evicted', cell: 'us-1' });
  await send('EvictTenant', { tenantId: 'evicted' });

  const resource = (resourceId: string): Row => ({ tenantId: 'acme', resourceId });
  for (const id of ['leased', 'transferred', 'unowned', 'released']) {
    const data = { ...resource(id), node: 'node-a', type: 'database', labels: { disk: 'ssd', id } };
    await send('AssignResource', data, { expect: { absent: true } });
  }
  await send('ClaimOwnership', { ...resource('leased'), owner: 'worker-1', ttlMs: dayMs });
  await send('ClaimOwnership', { ...resource('transferred'), owner: 'worker-1' });
  await send('TransferOwnership', { ...resource('transferred'), from: 'worker-1', to: 'worker-2' });
  await send('ClaimOwnership', { ...resource('unowned'), owner: 'worker-3' });
  await send('ReleaseOwnership', { ...resource('unowned'), owner: 'worker-3' });
  await send('ReleaseResource', resource('released'));
  await send('Batch', {
    commands: [
      { command: 'AssignResource', data: { ...resource('batched'), node: 'node-b' } },
      { command: 'AssignResource', data: { ...resource('unowned'), node: 'node-b' } },
    ],
  });

  const placement = { zone: 'eu-1a', tags: ['canary', 'v2'], metadata: { build: '42' } };
  await send('RegisterInstance', { ...instance('running'), ...placement });
  await send('RegisterInstance', instance('deregistered'));
  await send('RenewInstances', { service: 'api', instanceIds: ['running'] });
  await send('DeregisterInstance', { service: 'api', instanceId: 'deregistered' });

  const shards = [
    { shardId: 's1', start: '', end: 'm', node: 'node-a' },
    { shardId: 's2', start: 'm', end: '', node: 'node-b', replicas: ['node-c'] },
  ];
  await send('CreateShardMap', { map: 'orders', keyspace: 'range', shards });
  await send('SplitShard', { map: 'orders', shardId: 's1', at: 'f', newShardId: 's3' });
  await send('SplitShard', { map: 'orders', shardId: 's2', at: 't', newShardId: 's4' });
  await send('MergeShards', { map: 'orders', into: 's2', from: 's4' });
  await send('MoveShard', { map: 'orders', shardId: 's3', node: 'node-c' });
  await send('CreateShardMap', { map: 'dropped', keyspace: 'range', shards });
  await send('DropShardMap', { map: 'dropped' });
  const hashed = [
    { shardId: 'low', start: 0, end: 2 ** 31, node: 'node-a' },
    { shardId: 'high', start: 2 ** 31, end: 2 ** 32, node: 'node-b' },
  ];
  await send('CreateShardMap', { map: 'users', keyspace: 'hash', shards: hashed });

  const targets = [
    { backend: 'shop-v1', weight: 90 },
    { backend: 'shop-v2', weight: 10 },
  ];
  for (const routeId of ['cart', 'removed']) {
    const match = { host: 'shop.example', pathPrefix: `/${routeId}` };
    await send('PutRoute', { table: 'edge', routeId, match, targets, priority: 5 });
  }
  await send('RemoveRoute', { table: 'edge', routeId: 'removed' });

  const a100 = { region: 'eu-1', pool: 'a100' };
  await send('PutGpuPool', {
    ...a100,
    size: 8,
    state: 'building',
    node: 'node-g',
    price: 1.25,
    spot: false,
    since: '2026-01-31T05:00:00.000Z',
    details: { racks: [1, 2], note: { cooled: true } },
    tags: ['fast'],
    labels: { zone: 'b' },
  });
  await send('PatchGpuPool', { ...a100, state: 'ready' });
  await send('ClaimGpuPool', { ...a100, owner: 'team-a', ttlMs: dayMs });
  await send('TransferGpuPool', { ...a100, from: 'team-a', to: 'team-b', ttlMs: dayMs });
  const deleted = { region: 'us-1', pool: 'deleted' };
  await send('PutGpuPool', { ...deleted, size: 1, state: 'ready' });
  await send('ClaimGpuPool', { ...deleted, owner: 'team-a' });
  await send('ReleaseGpuPool', { ...deleted, owner: 'team-a' });
  await send('DeleteGpuPool', deleted);
}

/** Leaves an erasure, a retention policy and a base. The history that follows stays complete. */
async function eraseAndTrim(
  cluster: Cluster,
  release: Build,
  client: MetadClient,
  featureLevel: number,
): Promise<void> {
  await client.in('erased').command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
  await client.in('erased').command('EvictTenant', { tenantId: 'acme' });
  await cluster.metactl(release, `retention set --keep 30d${featureLevel >= 11 ? ' --yes' : ''}`);
  await cluster.metactl(release, 'erase tenant acme -n erased --yes');
  await cluster.metactl(release, 'retention trim --before now --yes --wait');
}

async function storeLevel3Records(send: Send): Promise<void> {
  await send('_AcquireLock', heldLock);
  await send('PutCert', certificate);
  await send('Batch', {
    commands: [
      { command: 'check', data: { kind: 'cert', id: 'web/shop' }, expect: { 'issuer.name': 'ca' } },
      { command: 'PatchCert', data: { team: 'web', name: 'shop', limits: { renewals: 4 } } },
    ],
  });
}

/** Leaves a transaction over both partitions, unique values, used capacity and a pending deletion. */
async function storeLevel4Records(send: Send): Promise<void> {
  const commands = ['a', 'b', 'c', 'd', 'retired'].map((rack) => ({
    command: 'PutRack',
    data: { rack, serial: `serial-${rack}`, units: 8 },
  }));
  const { position } = await send('Transaction', { commands });
  expect(parseLogPosition(position).indexes.size).toBe(2);
  await send('PutBlade', { rack: 'a', name: 'first', units: 5 });
  await send('DeleteRack', { rack: 'retired' });
}

/** Leaves references, a computed pair, and a cascade that waits for the finalizer of a child. */
async function storeLevel5Records(send: Send): Promise<void> {
  await send('PutSite', { site: 'shop', rack: 'b', gb: 2 });
  await send('PutSite', { site: 'closing', rack: 'c', mb: 4096 });
  await send('PutPage', { site: 'closing', name: 'index' });
  await send('DeleteSite', { site: 'closing' });
}

/** Leaves a full target of references, secret values whose key has been rotated, and a KV bucket. */
async function storeLevel7Records(cluster: Cluster, release: Build, send: Send): Promise<void> {
  await send('PutCell', { cell: 'full', slots: 2 });
  const commands = ['ann', 'bob'].map((name) => ({
    command: 'PutAccount',
    data: { name, cell: 'full', email: `${name}@example.com` },
  }));
  await send('Transaction', { commands });
  addFieldKey(cluster);
  await eventually('the new key seals both values', async () => {
    await cluster.metactl(release, 'secret rotate');
    const { keys } = await cluster.metactl<{ keys: Row[] }>(release, 'secret status');
    return keys[1]?.['values'] === 2;
  });
  await cluster.metactl(release, 'bucket set accounts --kind account -n gathered');
}

/** Leaves a reference with a condition, a check that binds secrets, and a pause that has ended. */
async function storeLevel8Records(cluster: Cluster, release: Build, send: Send): Promise<void> {
  await send('PutCell', { cell: 'small', slots: 1 });
  await send('PutContract', { name: 'final', cell: 'full', signed: true });
  await cluster.metactl(release, 'cluster pause-writes');
  await cluster.metactl(release, 'cluster resume-writes');
}

/** Leaves ordered commands, rewrites that share an entry, and a named reader that has closed. */
async function storeLevel9Records(
  cluster: Cluster,
  client: MetadClient,
  applyKind: (declaration: object) => Promise<void>,
): Promise<void> {
  await applyKind(queueKind);
  await cluster.nodes.settled();
  const put = (name: string, depth: number) => client.command('PutQueue', { name, depth });
  await Promise.all([1, 2, 3].flatMap((depth) => [put('a', depth), put('b', depth)]));
  const doubled = { type: 'integer', from: 'self.depth * 2' };
  await applyKind({ ...queueKind, fields: { ...queueKind.fields, doubled } });
  await cluster.nodes.settled();
  const cache = client.cache('queue', { reader: 'closed' });
  await cache.ready();
  expect([...cache.all()].map(({ data }) => data['doubled'])).toEqual([6, 6]);
  await cache.close();
}

/** Leaves included children, the event of a declared command, and a unique value with a condition. */
async function storeLevel11Records(send: Send): Promise<void> {
  await send('PutVault', { vault: 'main' });
  for (const name of ['a', 'b']) await send('PutServer', { vault: 'main', name, role: 'standby' });
  await send('PromoteServer', { vault: 'main', name: 'a' });
}

/** Leaves choices, a deficit, a due command that has been sent, and one whose time has not come. */
async function storeLevel12Records(client: MetadClient, send: Send): Promise<void> {
  const after = (ms: number): string => new Date(Date.now() + ms).toISOString();
  await send('PutHall', { hall: 'east', seats: 2 });
  await send('SeatGuest', { name: 'ann', until: after(dayMs) });
  await send('SeatGuest', { name: 'bob', until: after(0) });
  await send('PatchHall', { hall: 'east', seats: 1 });
  await eventually('the visit has ended', async () => {
    const { item } = await client.query('GetGuest', { name: 'bob' });
    return !item.data.leavesAt;
  });
}

/** Writes until every partition, including partition 0, has a snapshot and an archive everywhere. */
async function fillUntilArchived(cluster: Cluster, client: MetadClient): Promise<void> {
  const isArchived = (node: string, partition: number): boolean =>
    ['snapshots', 'archive'].every((folder) =>
      readdirSync(join(cluster.nodes.disk(node), folder)).some((file) =>
        new RegExp(`^p${partition}\\..*\\.(snap|arc)$`).test(file),
      ),
    );
  const isArchivedEverywhere = (partition: number): boolean =>
    members.every((node) => isArchived(node, partition));

  let round = 0;
  await eventually('the user partitions are archived', async () => {
    round += 1;
    const writes = Array.from({ length: snapshotEntries }, (_, at) =>
      client.command('PlaceTenant', { tenantId: `filler-${at}`, cell: `cell-${round}` }),
    );
    await Promise.all(writes);
    return isArchivedEverywhere(1) && isArchivedEverywhere(2);
  });
  await eventually('partition 0 is archived', async () => {
    round += 1;
    await cluster.nodes.admin('_any', 'quota.set', {
      namespace: 'staging',
      quota: { records: 1_000 + round },
    });
    return isArchivedEverywhere(0);
  });
}
