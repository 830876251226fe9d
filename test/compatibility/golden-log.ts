import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';

const db1 = { tenantId: 'acme', resourceId: 'db-1' };
const halves = [
  { shardId: 'low', start: '', end: 'm', node: 'n1' },
  { shardId: 'high', start: 'm', end: '', node: 'n2', replicas: ['n3'] },
];
const blue = [{ backend: 'blue', weight: 1 }];

/** Builds a log at the given feature level that exercises every command and rule at least once. */
export function writeGoldenLog(level: number): StateMachineHarness {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  // The files of levels 1 and 2 have expiry, renewal and kind entries of level 1.
  if (level >= 3) log.level = level;
  log.elect();
  const send = (
    command: string,
    data: Record<string, unknown>,
    expect?: Record<string, unknown>,
  ) => {
    log.now += 10;
    return log.send(command, data, expect === undefined ? { level } : { level, expect });
  };
  placements(send);
  ownership(log, send);
  instances(log, send);
  shardMaps(send);
  routes(send);
  ownKinds(log, send);
  send('Batch', {
    commands: [
      { command: 'ReleaseResource', data: { tenantId: 'globex', resourceId: 'q' } },
      { command: 'EvictTenant', data: { tenantId: 'globex' }, expect: { version: 1 } },
    ],
  });
  log.settings({ commandsRememberedMax: 50_000 });
  const commandId = log.freshId();
  for (const cell of ['eu', 'eu', 'us']) {
    log.send('PlaceTenant', { tenantId: 'again', cell }, { commandId, level });
  }
  const late = { level, deadline: '1970-01-01T00:00:00Z' };
  log.send('PlaceTenant', { tenantId: 'late', cell: 'eu' }, late);
  if (level >= 2) {
    recordsSet(send);
    const cells = ['eu', 'us', 'uk'].map((cell) => ({ tenantId: 'joined', cell }));
    send('Batch', { commands: cells.map((data) => ({ command: 'PlaceTenant', data })) });
  }
  if (level >= 3) {
    leasesAcrossLeaders(log, send);
    nestedKind(log, send);
  }
  if (level >= 4) conditionsAndTypeChanges(log, send);
  return log;
}

type Send = (
  command: string,
  data: Record<string, unknown>,
  expect?: Record<string, unknown>,
) => unknown;

function placements(send: Send): void {
  send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1', tier: 'gold', labels: { é: '😀' } });
  send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1', labels: { é: '😀' }, tier: 'gold' });
  send('PlaceTenant', { tenantId: 'acme', cell: 'eu-2', node: 'n1' }, { version: 1 });
  send('PlaceTenant', { tenantId: 'globex', cell: 'us-1' }, { absent: true });
  send('PlaceTenant', { tenantId: 'globex', cell: 'us-2' }, { absent: true });
  send('AssignResource', { ...db1, node: 'n1', type: 'gpu', labels: { qos: 'LS' } });
  send('AssignResource', { tenantId: 'globex', resourceId: 'q', node: 'n3' });
  send('EvictTenant', { tenantId: 'acme' });
  send('AssignResource', { ...db1, node: 'n2' }, { node: 'n9' });
  send('AssignResource', { ...db1, node: 'n2' }, { node: 'n1' });
  send('ReleaseResource', { tenantId: 'acme', resourceId: 'none' });
}

function ownership(log: StateMachineHarness, send: Send): void {
  send('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 1_000 });
  send('ClaimOwnership', { ...db1, owner: 'b', ttlMs: 1_000 });
  send('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 1_000 });
  send('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 2_000 });
  send('TransferOwnership', { ...db1, from: 'b', to: 'c' });
  send('TransferOwnership', { ...db1, from: 'a', to: 'c', ttlMs: 500 });
  send('ReleaseResource', db1);
  log.now += 400;
  log.expire();
  log.elect();
  log.expire();
  log.now += 501;
  log.expire();
  send('ClaimOwnership', { ...db1, owner: 'd' });
  send('ReleaseOwnership', { ...db1, owner: 'c' });
  send('ReleaseOwnership', { ...db1, owner: 'd' });
  send('ClaimOwnership', { ...db1, owner: 'e', ttlMs: 30_000 });
}

/** Lets a lease run out, with its grace period, while the leader changes every two seconds. */
function leasesAcrossLeaders(log: StateMachineHarness, send: Send): void {
  const lock = { tenantId: 'acme', resourceId: 'lock' };
  send('AssignResource', { ...lock, node: 'n1' });
  send('ClaimOwnership', { ...lock, owner: 'a', ttlMs: 8_000 });
  for (let handOvers = 0; handOvers < 6; handOvers += 1) {
    log.handOver(2_000);
    log.expire();
  }
  log.now += 999;
  log.expire();
  log.now += 1;
  log.expire();
  send('ClaimOwnership', { ...lock, owner: 'b', ttlMs: 8_000 });
  log.handOver(7_000);
}

function instances(log: StateMachineHarness, send: Send): void {
  const api = { service: 'api', address: '10.0.0.1', port: 8080, ttlMs: 1_000 };
  for (const instanceId of ['i-1', 'i-2', 'i-3']) send('RegisterInstance', { ...api, instanceId });
  send('RegisterInstance', {
    ...api,
    instanceId: 'i-1',
    zone: 'a',
    tags: ['x'],
    metadata: { v: '1' },
  });
  log.now += 600;
  send('RenewInstances', { service: 'api', instanceIds: ['i-1', 'gone'] });
  const renewal = { commandId: log.freshId(), data: { service: 'api', instanceIds: ['i-2'] } };
  log.renew('RenewInstances', [renewal, renewal]);
  log.now += 500;
  log.expire();
  send('DeregisterInstance', { service: 'api', instanceId: 'i-2' });
  send('DeregisterInstance', { service: 'api', instanceId: 'i-2' });
}

function shardMaps(send: Send): void {
  const map = 'users';
  send('CreateShardMap', { map, keyspace: 'range', shards: halves.slice(0, 1) });
  send('CreateShardMap', { map, keyspace: 'range', shards: halves });
  send('SplitShard', { map, shardId: 'high', at: 't', newShardId: 'top' });
  send('SplitShard', { map, shardId: 'high', at: 'a', newShardId: 'other' });
  send('MergeShards', { map, into: 'low', from: 'top' });
  send('MergeShards', { map, into: 'low', from: 'high' });
  send('MoveShard', { map, shardId: 'low', node: 'n7', replicas: ['n8'] });
  const all = [{ shardId: 'all', start: 0, end: 2 ** 32, node: 'n1' }];
  send('CreateShardMap', { map: 'blobs', keyspace: 'hash', shards: all });
  send('SplitShard', { map: 'blobs', shardId: 'all', at: 2 ** 31, newShardId: 'up', node: 'n4' });
  send('CreateShardMap', { map: 'gone', keyspace: 'hash', shards: all });
  send('DropShardMap', { map: 'gone' });
}

function routes(send: Send): void {
  const put = (routeId: string, match: object, more: object = {}) =>
    send('PutRoute', { table: 'web', routeId, match, targets: blue, ...more });
  put('r1', { host: 'A.example.org', pathPrefix: '/v1/', headers: { 'X-Env': 'prod' } });
  put('r2', { host: '*.example.org' }, { priority: 5 });
  put('r3', { host: '*.EXAMPLE.org' }, { priority: 5 });
  put('r4', {}, { targets: [{ backend: 'off', weight: 0 }] });
  send('RemoveRoute', { table: 'web', routeId: 'r2' });
  send('RemoveRoute', { table: 'web', routeId: 'r2' });
}

/** Sends SetRecord commands (added in feature level 2) that set and delete records of each kind. */
function recordsSet(send: Send): void {
  const set = (kind: string, id: string, data: object | null, expect?: Record<string, unknown>) =>
    send('SetRecord', { kind, id, data }, expect);
  set('tenant', 'acme', { tenantId: 'acme', cell: 'eu-9', labels: {} }, { exists: true });
  set('tenant', 'acme', null);
  set('tenant', 'new', { tenantId: 'new', cell: 'eu' }, { absent: true });
  set('tenant', 'new', null);
  set('resource', 'acme/db-1', null);
  set('resource', 'acme/db-1', { ...db1, node: 'n8', labels: {} });
  const instance = { service: 'api', instanceId: 'i-9', address: 'h', port: 1, ttlMs: 1_000 };
  set('instance', 'api/i-9', { ...instance, tags: [], metadata: {} });
  set('shard-map', 'users', { map: 'users', keyspace: 'range', shards: halves.slice(0, 1) });
  set('shard-map', 'users', { map: 'users', keyspace: 'range', shards: halves });
  set('shard-map', 'blobs', null);
  const routes = ['r5', 'r6'].map((routeId, priority) => {
    return { routeId, match: {}, targets: blue, priority };
  });
  set('routing-table', 'web', { table: 'web', routes });
  set('routing-table', 'web', null);
  set('pool', 'eu/a100', { region: 'eu', pool: 'a100', size: 2 }, { owner: 'a' });
  set('flag', 'eu/a', null);
}

/**
 * Creates and changes an applied kind, attempts an invalid change, and adds and removes another
 * kind.
 */
function ownKinds(log: StateMachineHarness, send: Send): void {
  const field = { type: 'integer', min: 0 };
  const pool = { kind: 'pool', about: 'Pools', key: ['region', 'pool'], owner: true };
  const apply = (written: object): void => {
    log.kinds({ type: 'ApplyKind', written: { ...pool, ...written } });
    log.settleKinds();
  };
  const a100 = { region: 'eu', pool: 'a100' };
  apply({ fields: { size: field } });
  send('PutPool', { ...a100, size: 8 });
  apply({ fields: { size: field, note: { type: 'text', optional: true } } });
  send('PatchPool', { ...a100, note: 'new' });
  apply({ fields: { size: { ...field, max: 4 }, note: { type: 'text', optional: true } } });
  apply({ kind: 'flag', fields: {} });
  log.kinds({ type: 'RemoveKind', kind: 'flag', withRecords: false });
  log.settleKinds();
  send('ClaimPool', { ...a100, owner: 'a' });
}

/** Writes records of a kind with the field types and options of level 3, and changes its defaults. */
function nestedKind(log: StateMachineHarness, send: Send): void {
  const host = { type: 'text', pattern: '^[a-z.]+$', maxLength: 253 };
  const apply = (issuerFields: object): void => {
    const fields = {
      issuer: {
        type: 'object',
        fields: { name: { type: 'text', immutable: true }, ...issuerFields },
      },
      rules: { type: 'list', of: { type: 'object', fields: { host } } },
      limits: { type: 'map', of: { type: 'integer' }, optional: true },
      not_after: { type: 'time' },
    };
    const written = { kind: 'cert', about: 'Certificates', key: ['team', 'name'], fields };
    log.kinds({ type: 'ApplyKind', written: { ...written, unique: [['issuer.name']] } });
    log.settleKinds();
  };
  const key = { team: 'web', name: 'a' };
  const cert = { ...key, issuer: { name: 'ca' }, not_after: '2027-01-01T02:00:00+02:00' };
  apply({});
  send('PutCert', { ...cert, rules: [{ host: 'a.example' }], limits: { renewals: 3 } });
  send('PatchCert', { ...key, not_after: '2027-01-01T00:00:00Z' });
  send('PutCert', { ...cert, name: 'b' });
  send('PatchCert', { ...key, issuer: { name: 'other' } });
  send('PatchCert', { ...key, rules: [{ host: 'A' }] });
  apply({ group: { type: 'text', default: 'internal' } });
  apply({ group: { type: 'text', default: 'public' } });
  send('PatchCert', { ...key, issuer: { group: null } }, { 'issuer.group': 'internal' });
  apply({});
}

/** Uses the rules of level 4 that the golden logs of managed fields and transactions leave out. */
function conditionsAndTypeChanges(log: StateMachineHarness, send: Send): void {
  const apply = (tier: object, pattern = '^[a-z]+$'): void => {
    const fields = { name: { type: 'id', pattern }, size: { type: 'integer' }, tier };
    const written = { kind: 'disk', about: 'Disks', key: ['name'], fields };
    log.kinds({ type: 'ApplyKind', written });
  };
  apply({ type: 'text' });
  send('PutDisk', { name: 'a', size: 5, tier: 'hot' });
  for (const operator of ['gt', 'gte', 'lt', 'lte']) {
    send('PatchDisk', { name: 'a', tier: operator }, { size: { [operator]: 5 } });
  }
  send('PatchDisk', { name: 'a', tier: 'hot' });
  apply({ type: 'enum', values: ['hot', 'cold'] }, '^[a-c]$');
  send('PutDisk', { name: 'b', size: 1, tier: 'warm' });
  send('PutDisk', { name: 'z', size: 1, tier: 'cold' });
  log.settleKinds();
  apply({ type: 'text' });
  log.settleKinds();
  send('PutDisk', { name: 'z', size: 1, tier: 'warm' });
  for (const owner of ['a', 'b']) {
    const claim = { group: 'g', name: 'l', owner, ttlMs: 5_000 };
    log.send('_AcquireLock', claim, { wait: { ms: 2_000, ticket: 'abc' } });
  }
}
