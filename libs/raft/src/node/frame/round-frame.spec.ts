import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import fc from 'fast-check';
import { ByteReader, ByteWriter, DecodeError, DURABILITY_MARK_BYTES } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import {
  readFrameHeader,
  readFrameItems,
  writeWakePartitionNotice,
  writeFrameHeader,
  writeRaftMessageToFrame,
  writeQuiesceNotice,
  writeReplicaStoppedNotice,
  type NodeHeartbeat,
} from './round-frame.js';

const ends = { from: asNodeName('n1'), to: asNodeName('n2') };
const index = fc.nat().map(asLogIndex);
const termOf = fc.nat().map(asRaftTerm);
const envelope = { from: fc.constant(ends.from), to: fc.constant(ends.to), term: termOf };
const data = fc.uint8Array({ maxLength: 300 }).map((bytes) => new Uint8Array(bytes));
const names = fc.array(fc.constantFrom('a', 'b', 'c').map(asNodeName), { maxLength: 3 });
const conf = fc.record({
  voters: names,
  votersOutgoing: names,
  learners: names,
  learnersNext: names,
  autoLeave: fc.boolean(),
});

const entries = fc
  .tuple(fc.nat(), fc.array(fc.tuple(termOf, data), { maxLength: 20 }))
  .map(([first, items]) =>
    items.map(([at, bytes], offset) => ({
      index: asLogIndex(first + offset),
      term: at,
      kind: 'command' as const,
      data: bytes,
      change: null,
    })),
  );

const candidacy = { ...envelope, lastIndex: index, lastTerm: termOf, transfer: fc.boolean() };
const message: fc.Arbitrary<Message> = fc.oneof(
  fc.record({ kind: fc.constant('vote' as const), ...candidacy }),
  fc.record({ kind: fc.constant('preVote' as const), ...candidacy }),
  fc.record({ kind: fc.constant('voteResponse' as const), ...envelope, granted: fc.boolean() }),
  fc.record({ kind: fc.constant('preVoteResponse' as const), ...envelope, granted: fc.boolean() }),
  fc.record({
    kind: fc.constant('append' as const),
    ...envelope,
    entries,
    prevIndex: index,
    prevTerm: termOf,
    commit: index,
  }),
  fc.record({
    kind: fc.constant('appendResponse' as const),
    ...envelope,
    index,
    rejected: fc.constant(true),
    hintIndex: index,
    hintTerm: termOf,
  }),
  fc.record({
    kind: fc.constant('appendResponse' as const),
    ...envelope,
    index,
    rejected: fc.constant(false),
    hintIndex: fc.constant(asLogIndex(0)),
    hintTerm: fc.constant(asRaftTerm(0)),
  }),
  fc.record({
    kind: fc.constant('heartbeat' as const),
    ...envelope,
    commit: index,
    readRound: fc.nat(),
  }),
  fc.record({ kind: fc.constant('commit' as const), ...envelope, commit: index }),
  fc.record({ kind: fc.constant('heartbeatResponse' as const), ...envelope, readRound: fc.nat() }),
  fc.record({
    kind: fc.constant('installSnapshot' as const),
    ...envelope,
    snapshot: fc.record({ index, term: termOf, conf }),
  }),
  fc.record({ kind: fc.constant('readIndex' as const), ...envelope, context: fc.nat() }),
  fc.record({
    kind: fc.constant('readIndexResponse' as const),
    ...envelope,
    context: fc.nat(),
    index,
  }),
  fc.record({ kind: fc.constant('timeoutNow' as const), ...envelope }),
);

const item = fc.oneof(
  fc.record({ tag: fc.constant('message' as const), partition: fc.nat(1e6), message }),
  fc.record({
    tag: fc.constant('quiet' as const),
    partition: fc.nat(1e6),
    term: termOf,
    commit: index,
  }),
  fc.record({ tag: fc.constantFrom('awake' as const, 'stopped' as const), partition: fc.nat(1e6) }),
);
type Item = typeof item extends fc.Arbitrary<infer T> ? T : never;

const beat: NodeHeartbeat = {
  boot: 0xdeadbeef,
  draining: true,
  faulty: false,
  slow: false,
  standby: false,
  gathers: true,
  diskSpace: 'low',
  memoryFull: false,
  leaders: 3,
  load: 1200,
  mark: new Uint8Array(DURABILITY_MARK_BYTES).fill(7),
};
const witness = { kept: new Uint8Array(DURABILITY_MARK_BYTES).fill(9), checked: 5 };

function write(items: readonly Item[]): Uint8Array {
  const writer = new ByteWriter();
  writeFrameHeader(writer, beat, witness);
  for (const one of items) {
    const partition = asPartitionId(one.partition);
    if (one.tag === 'message') writeRaftMessageToFrame(writer, partition, one.message);
    else if (one.tag === 'quiet') writeQuiesceNotice(writer, { ...one, partition });
    else if (one.tag === 'awake') writeWakePartitionNotice(writer, partition);
    else writeReplicaStoppedNotice(writer, partition);
  }
  return writer.copy();
}

function read(frame: Uint8Array, said = beat): Item[] {
  const reader = new ByteReader(frame);
  expect(readFrameHeader(reader)).toEqual({ beat: said, witness });
  const found: Item[] = [];
  readFrameItems(reader, ends, {
    onMessage: (partition, received) =>
      found.push({ tag: 'message', partition, message: received }),
    onQuiet: (_from, notice) => found.push({ tag: 'quiet', ...notice }),
    onAwake: (partition) => found.push({ tag: 'awake', partition }),
    onStopped: (_from, partition) => found.push({ tag: 'stopped', partition }),
  });
  return found;
}

describe('a round frame', () => {
  it('round-trips every kind of message and notice', () => {
    fc.assert(
      fc.property(fc.array(item, { maxLength: 30 }), (items) => {
        expect(read(write(items))).toEqual(items);
      }),
    );
  });

  it('throws only DecodeError for arbitrary bytes', () => {
    fc.assert(
      fc.property(fc.array(item, { minLength: 1 }), fc.nat(), fc.nat(255), (items, at, value) => {
        const frame = write(items);
        const head = write([]).length;
        frame[head + (at % (frame.length - head))] = value;
        try {
          read(frame.subarray(0, frame.length - (at % 3)));
        } catch (error) {
          expect(error).toBeInstanceOf(DecodeError);
        }
      }),
    );
  });

  it('takes a dozen bytes for a heartbeat', () => {
    const one = {
      kind: 'heartbeat',
      ...ends,
      term: asRaftTerm(7),
      commit: asLogIndex(5_000),
    } as const;
    const items: Item[] = [{ tag: 'message', partition: 300, message: { ...one, readRound: 0 } }];
    expect(write(items).length - write([]).length).toBeLessThan(12);
  });

  it('shows a slow node as draining to a release that does not know the flag', () => {
    const slow = { ...beat, draining: false, slow: true };
    const writer = new ByteWriter();
    writeFrameHeader(writer, slow, witness);
    const frame = writer.copy();
    expect(read(frame, slow)).toEqual([]);
    frame[2] = (frame[2] ?? 0) & ~8;
    expect(read(frame, beat)).toEqual([]);
  });

  it('keeps its wire format compatible', () => {
    const marks = `${'07'.repeat(DURABILITY_MARK_BYTES)}05000000${'09'.repeat(DURABILITY_MARK_BYTES)}`;
    const items = '0102080700' + '0203070a' + '0304';
    const frame = Buffer.from(`010103efbeadde03b009${marks}${items}`, 'hex');
    // The release that wrote these bytes never concentrates leaders, so its peers do not either.
    expect(read(frame, { ...beat, gathers: false, diskSpace: 'enough' })).toEqual([
      {
        tag: 'message',
        partition: 2,
        message: { kind: 'heartbeatResponse', ...ends, term: 7, readRound: 0 },
      },
      { tag: 'quiet', partition: 3, term: 7, commit: 10 },
      { tag: 'awake', partition: 4 },
    ]);
  });
});
