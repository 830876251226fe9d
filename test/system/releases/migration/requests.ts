import type { Row } from '../cluster.js';

// Requests in the vocabulary of release 0.1. They cover every command and rejection.

export type Command = readonly [name: string, data: Row, envelope?: Row];
export type Query = readonly [name: string, params: Row];

export const dayMs = 86_400_000;
const resource = (resourceId: string, tenantId = 'acme'): Row => ({ tenantId, resourceId });
const instance = (instanceId: string): Row => ({
  service: 'api',
  instanceId,
  address: 'api.example',
  port: 8443,
  ttlMs: dayMs,
});

const labels = { plan: 'gold', team: 'données', note: 'a "quoted" 中' };
const tenantCommands: Command[] = [
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-1', node: 'node-a', tier: 't1', labels }],
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-1', node: 'node-a', tier: 't1', labels }],
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-2', node: 'node-b', tier: 't1', labels }],
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-3' }, { expect: { absent: true } }],
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-3' }, { expect: { cell: 'eu-1' } }],
  ['PlaceTenant', { tenantId: 'acme', cell: 'eu-3' }, { expect: { version: 999_999 } }],
  ['PlaceTenant', { tenantId: 'late', cell: 'eu-3' }, { deadline: '2020-01-01T00:00:00.000Z' }],
  ['PlaceTenant', { tenantId: 'a b.c*ü', cell: ' eu 1 ', labels: { 'a=b': '' } }],
  ['PlaceTenant', { tenantId: 'evicted', cell: 'us-1' }],
  ['EvictTenant', { tenantId: 'evicted' }],
  ['EvictTenant', { tenantId: 'evicted' }],
];

const assigned = { node: 'node-a', kind: 'database', labels: { disk: 'ssd' } };
const resourceCommands: Command[] = [
  ...['leased', 'transferred', 'unowned', 'released', 'shared.name'].map((id): Command => [
    'AssignResource',
    { ...resource(id), ...assigned },
    { expect: { absent: true } },
  ]),
  ['AssignResource', { ...resource('shared.name', 'zeta'), node: 'node-b' }],
  ['AssignResource', { ...resource('first', 'zeta'), node: 'node-b', kind: 'queue' }],
  ['AssignResource', { ...resource('tried'), ...assigned }, { dryRun: true }],
  ['AssignResource', { ...resource('unowned'), ...assigned }, { expect: { kind: 'queue' } }],
  [
    'AssignResource',
    { ...resource('unowned'), ...assigned, node: 'node-c' },
    { expect: { kind: 'database', tenantId: 'acme', labels: { disk: 'ssd' }, owner: null } },
  ],
  ['EvictTenant', { tenantId: 'acme' }],
  ['ClaimOwnership', { ...resource('missing'), owner: 'worker-1' }],
  ['ClaimOwnership', { ...resource('leased'), owner: 'worker-1', ttlMs: dayMs / 2 }],
  ['ClaimOwnership', { ...resource('leased'), owner: 'worker-1', ttlMs: dayMs }],
  [
    'ClaimOwnership',
    { ...resource('leased'), owner: 'worker-1', ttlMs: dayMs },
    { expect: { ttlMs: dayMs, owner: 'worker-1' } },
  ],
  ['ClaimOwnership', { ...resource('leased'), owner: 'intruder' }],
  ['AssignResource', { ...resource('leased'), ...assigned, node: 'node-b' }],
  ['ReleaseResource', resource('leased')],
  ['ClaimOwnership', { ...resource('transferred'), owner: 'worker-1' }],
  ['ClaimOwnership', { ...resource('transferred'), owner: 'worker-1' }],
  ['TransferOwnership', { ...resource('transferred'), from: 'worker-1', to: 'worker-2' }],
  ['TransferOwnership', { ...resource('transferred'), from: 'worker-1', to: 'worker-2' }],
  ['ClaimOwnership', { ...resource('unowned'), owner: 'worker-3' }],
  ['ReleaseOwnership', { ...resource('unowned'), owner: 'intruder' }],
  ['ReleaseOwnership', { ...resource('unowned'), owner: 'worker-3' }],
  ['ReleaseOwnership', { ...resource('unowned'), owner: 'worker-3' }],
  ['ClaimOwnership', { ...resource('released'), owner: 'worker-4' }],
  ['ReleaseResource', resource('released'), { expect: { owner: 'worker-4' } }],
  ['ReleaseResource', resource('released')],
  [
    'Batch',
    {
      commands: [
        { command: 'AssignResource', data: { ...resource('batched'), ...assigned } },
        {
          command: 'ClaimOwnership',
          data: { ...resource('batched'), owner: 'worker-5', ttlMs: dayMs },
          expect: { kind: 'database' },
        },
      ],
    },
  ],
  [
    'Batch',
    {
      commands: [
        { command: 'AssignResource', data: { ...resource('never'), ...assigned } },
        { command: 'ClaimOwnership', data: { ...resource('batched'), owner: 'intruder' } },
      ],
    },
  ],
];

const placement = { zone: 'eu-1a', tags: ['v2', 'canary'], metadata: { build: '42' } };
const instanceCommands: Command[] = [
  ['RegisterInstance', { ...instance('running'), ...placement }],
  ['RegisterInstance', { ...instance('running'), ...placement }],
  ['RegisterInstance', { ...instance('running'), ...placement, ttlMs: dayMs / 2 }],
  [
    'RegisterInstance',
    { ...instance('running'), ...placement, port: 9443 },
    { expect: { ttlMs: dayMs / 2 } },
  ],
  ['RegisterInstance', instance('plain')],
  ['RegisterInstance', instance('deregistered')],
  ['RenewInstances', { service: 'api', instanceIds: ['running', 'missing'] }],
  ['RenewInstances', { service: 'api', instanceIds: ['plain'] }],
  ['RenewInstances', { service: 'api', instanceIds: ['missing'] }],
  ['DeregisterInstance', { service: 'api', instanceId: 'deregistered' }],
  ['DeregisterInstance', { service: 'api', instanceId: 'deregistered' }],
];

const ranges = [
  { shardId: 's1', start: '', end: 'm', node: 'node-a' },
  { shardId: 's2', start: 'm', end: '', node: 'node-b', replicas: ['node-c'] },
];
const hashes = [
  { shardId: 'low', start: 0, end: 2 ** 31, node: 'node-a' },
  { shardId: 'high', start: 2 ** 31, end: 2 ** 32, node: 'node-b' },
];
const shardCommands: Command[] = [
  ['CreateShardMap', { map: 'orders', keyspace: 'range', shards: ranges }],
  ['CreateShardMap', { map: 'orders', keyspace: 'hash', shards: hashes }],
  ['CreateShardMap', { map: 'gap', keyspace: 'hash', shards: hashes.slice(1) }],
  ['CreateShardMap', { map: 'users', keyspace: 'hash', shards: hashes }],
  ['SplitShard', { map: 'orders', shardId: 's1', at: 'f', newShardId: 's3' }],
  ['SplitShard', { map: 'orders', shardId: 's2', at: 't', newShardId: 's4', node: 'node-d' }],
  ['SplitShard', { map: 'orders', shardId: 's1', at: 'z', newShardId: 's5' }],
  ['SplitShard', { map: 'orders', shardId: 's1', at: 'b', newShardId: 's2' }],
  ['MergeShards', { map: 'orders', into: 's1', from: 's4' }],
  ['MergeShards', { map: 'orders', into: 's2', from: 's4' }],
  ['MoveShard', { map: 'orders', shardId: 's3', node: 'node-c', replicas: ['node-a'] }],
  ['MoveShard', { map: 'orders', shardId: 'missing', node: 'node-c' }],
  ['CreateShardMap', { map: 'dropped', keyspace: 'range', shards: ranges }],
  ['DropShardMap', { map: 'dropped' }],
  ['DropShardMap', { map: 'dropped' }],
];

const route = (routeId: string, table = 'edge'): Row => ({
  table,
  routeId,
  match: { host: 'Shop.example', pathPrefix: `/${routeId}`, headers: { 'X-Beta': 'yes' } },
  targets: [
    { backend: 'shop-v1', weight: 90 },
    { backend: 'shop-v2', weight: 10 },
  ],
});
const routeCommands: Command[] = [
  ['PutRoute', { ...route('cart'), priority: 5 }],
  ['PutRoute', { ...route('cart'), priority: 5, routeId: 'same-match' }],
  ['PutRoute', { ...route('idle'), targets: [{ backend: 'shop-v1', weight: 0 }] }],
  ['PutRoute', { ...route('any'), match: {} }],
  ['PutRoute', route('removed')],
  ['RemoveRoute', { table: 'edge', routeId: 'removed' }],
  ['RemoveRoute', { table: 'edge', routeId: 'removed' }],
  ['PutRoute', route('only', 'emptied')],
  ['RemoveRoute', { table: 'emptied', routeId: 'only' }],
  ['RemoveRoute', { table: 'missing', routeId: 'only' }],
];

const invalidCommands: Command[] = [
  ['PaintFence', {}],
  ['AssignResource', { tenantId: 'acme' }],
  ['AssignResource', { ...resource('invalid'), node: 'node-a', kind: '' }],
];

export const commands: readonly Command[] = [
  ...tenantCommands,
  ...resourceCommands,
  ...instanceCommands,
  ...shardCommands,
  ...routeCommands,
  ...invalidCommands,
];

const resourceIds = ['leased', 'transferred', 'unowned', 'released', 'batched', 'shared.name'];

/** The look-up of every record that `commands` changes. The state machines answer these queries. */
export const lookUps: readonly Query[] = [
  ...['acme', 'a b.c*ü', 'evicted'].map((tenantId): Query => ['GetTenant', { tenantId }]),
  ...resourceIds.map((id): Query => ['GetResource', resource(id)]),
  ...['shared.name', 'first'].map((id): Query => ['GetResource', resource(id, 'zeta')]),
  ...['running', 'plain', 'deregistered'].map((instanceId): Query => [
    'GetInstance',
    { service: 'api', instanceId },
  ]),
  ...['orders', 'users', 'dropped'].map((map): Query => ['GetShardMap', { map }]),
  ...['edge', 'emptied'].map((table): Query => ['GetRoutingTable', { table }]),
];
