import { hasSameJsonContent } from '@metad/eventsourcing';
import { change, reject, type Decision, type KindRules, type Rejection } from './decision.js';

/** A number in a hash keyspace. A string in a range keyspace, where '' means unbounded. */
type Bound = number | string;
type Placement = { node: string; replicas?: string[] };
type Shard = Placement & { shardId: string; start: Bound; end: Bound };
type ShardMap = { map: string; keyspace: 'hash' | 'range'; shards: Shard[] };
type Split = Partial<Placement> & { map: string; shardId: string; at: Bound; newShardId: string };
type Merge = { map: string; into: string; from: string };
type Move = Placement & { map: string; shardId: string };
type Command =
  | { name: 'CreateShardMap'; data: ShardMap }
  | { name: 'SplitShard'; data: Split }
  | { name: 'MergeShards'; data: Merge }
  | { name: 'MoveShard'; data: Move }
  | { name: 'DropShardMap'; data: { map: string } };

export const SHARD_MAP_RULES: KindRules<ShardMap, Command> = {
  kind: 'shard-map',
  commands: ['CreateShardMap', 'SplitShard', 'MergeShards', 'MoveShard', 'DropShardMap'],
  keyFields: ['map'],

  decide(value, { name, data }) {
    if (name === 'CreateShardMap') return create(value, data);
    if (value === null) {
      return reject('NOT_FOUND', 'shard-map-exists', `there is no shard map ${data.map}`);
    }
    switch (name) {
      case 'SplitShard':
        return split(value, data);
      case 'MergeShards':
        return merge(value, data);
      case 'MoveShard':
        return move(value, data);
      case 'DropShardMap':
        return change('ShardMapDropped', { map: value.map }, null);
    }
  },
};

function create(value: ShardMap | null, data: ShardMap): Decision {
  const shards = data.shards
    .map((shard) => ({ ...shard, replicas: shard.replicas ?? [] }))
    .sort((a, b) => compareBounds(a.start, b.start));
  const created = { ...data, shards };
  if (value !== null) {
    if (hasSameJsonContent(value, created)) return 'unchanged';
    const message = `shard map ${data.map} is there already; split, merge and move its shards`;
    return reject('RULE_VIOLATED', 'shard-map-created-once', message);
  }
  const seen = new Set<string>();
  for (const { shardId } of shards) {
    if (seen.has(shardId)) return rejectDuplicate(shardId);
    seen.add(shardId);
  }
  const error = findCoverageError(created);
  if (error !== null) return reject('RULE_VIOLATED', 'shards-cover-keyspace', error);
  return change('ShardMapCreated', created, created);
}

function split(value: ShardMap, data: Split): Decision {
  const { map, shardId, at, newShardId } = data;
  const shard = findShard(value, shardId);
  if (shard === undefined) return rejectMissing(shardId);
  if (findShard(value, newShardId) !== undefined) return rejectDuplicate(newShardId);
  const { start, end } = shard;
  if (typeof at !== typeof start || compareBounds(start, at) >= 0 || !isBeforeEnd(at, end)) {
    const message = `${quote(at)} does not lie inside shard ${shardId}`;
    return reject('RULE_VIOLATED', 'split-inside-shard', message);
  }
  const node = data.node ?? shard.node;
  const replicas = data.replicas ?? (data.node === undefined ? shard.replicas : []);
  const halves = [
    { ...shard, end: at },
    { shardId: newShardId, start: at, end, node, replicas },
  ];
  const shards = value.shards.flatMap((each) => (each === shard ? halves : [each]));
  const event = { map, shardId, at, newShardId, node, replicas };
  return change('ShardSplit', event, { ...value, shards });
}

function merge(value: ShardMap, { map, into, from }: Merge): Decision {
  const kept = findShard(value, into);
  const removed = findShard(value, from);
  if (kept === undefined) return rejectMissing(into);
  if (removed === undefined) return rejectMissing(from);
  const distance = value.shards.indexOf(removed) - value.shards.indexOf(kept);
  if (Math.abs(distance) !== 1) {
    const message = `shards ${into} and ${from} are not neighbours`;
    return reject('RULE_VIOLATED', 'merged-shards-are-neighbours', message);
  }
  const merged = distance > 0 ? { ...kept, end: removed.end } : { ...kept, start: removed.start };
  const shards = value.shards
    .filter((each) => each !== removed)
    .map((each) => (each === kept ? merged : each));
  return change('ShardsMerged', { map, into, from }, { ...value, shards });
}

function move(value: ShardMap, { map, shardId, node, replicas = [] }: Move): Decision {
  const shard = findShard(value, shardId);
  if (shard === undefined) return rejectMissing(shardId);
  if (shard.node === node && hasSameJsonContent(shard.replicas, replicas)) return 'unchanged';
  const shards = value.shards.map((each) => (each === shard ? { ...shard, node, replicas } : each));
  return change('ShardMoved', { map, shardId, node, replicas }, { ...value, shards });
}

/** Describes the first gap or overlap among the sorted shards, or returns null. */
function findCoverageError({ keyspace, shards }: ShardMap): string | null {
  let expected: Bound = keyspace === 'hash' ? 0 : '';
  for (const [at, { shardId, start, end }] of shards.entries()) {
    if (!isBeforeEnd(start, end)) return `${shardId} ends at or before its start`;
    const order = compareBounds(start, expected);
    if (order < 0) return `${shardId} overlaps what lies before ${quote(expected)}`;
    if (order > 0) return `there is a gap from ${quote(expected)} to ${quote(start)}`;
    if (end === '' && at < shards.length - 1) return `${shardId} overlaps what follows`;
    expected = end;
  }
  if (expected === (keyspace === 'hash' ? 2 ** 32 : '')) return null;
  return `there is a gap from ${quote(expected)} to the end of the keyspace`;
}

/** Compares two lower bounds. Strings are ordered by their UTF-8 bytes. */
function compareBounds(left: Bound, right: Bound): number {
  if (typeof left === 'number' && typeof right === 'number') return left - right;
  return Buffer.compare(Buffer.from(String(left)), Buffer.from(String(right)));
}

const isBeforeEnd = (bound: Bound, end: Bound): boolean =>
  end === '' || compareBounds(bound, end) < 0;

const quote = (bound: Bound): string => JSON.stringify(bound);

const findShard = ({ shards }: ShardMap, shardId: string): Shard | undefined =>
  shards.find((shard) => shard.shardId === shardId);

const rejectMissing = (shardId: string): Rejection =>
  reject('NOT_FOUND', 'shard-exists', `the map has no shard ${shardId}`);

const rejectDuplicate = (shardId: string): Rejection =>
  reject('RULE_VIOLATED', 'shard-id-unique', `shard id ${shardId} is used twice`);
