import { beforeEach, describe, expect, it } from '@jest/globals';
import {
  asLogIndex,
  asNodeName,
  asPartitionId,
  asRaftTerm,
  type LogIndex,
  type NodeName,
} from '@metad/foundation';
import type { ConfState, Entry, HardState, LogPosition } from '../../core/index.js';
import { LogFailure, JOINING_REPLICA_NO_VOTE_REASON } from '../../storage/log-port.js';
import { MemoryLogContent, MemoryNodeLog } from '../../testing/memory/memory-node-log.js';
import { encodeRecoveryStatusReply } from '../frame/inquiry-frame.js';
import { FRAME_KIND } from '../frame/round-frame.js';
import { decodeLogTailRequest, encodeLogTail } from '../frame/tail-frame.js';
import type { RaftNodeOptions } from '../node-options.js';
import { readLogTail } from './log-tail.js';
import type { Partition } from './partition.js';
import { ReplicaRecovery, type ReplicaRecoveryCallbacks } from './replica-recovery.js';

const p1 = asPartitionId(1);
const [n1, n2, n3, n4] = ['n1', 'n2', 'n3', 'n4'].map(asNodeName) as [
  ...[NodeName, NodeName, NodeName, NodeName],
];
const conf = (voters: NodeName[], learners: NodeName[] = []): ConfState => {
  return { voters, learners, votersOutgoing: [], learnersNext: [], autoLeave: false };
};
const all = conf([n1, n2, n3]);
const base = { index: asLogIndex(0), term: asRaftTerm(0), conf: all };

const contents = new WeakMap<MemoryNodeLog, MemoryLogContent>();
const hardStateOf = (log: MemoryNodeLog): HardState | undefined =>
  contents.get(log)?.partitions.get(p1)?.hardState;

async function logOf(last: number, lastTerm = 1): Promise<MemoryNodeLog> {
  const content = new MemoryLogContent();
  const log = new MemoryNodeLog(content);
  contents.set(log, content);
  log.create(p1, base);
  const entries = Array.from({ length: last }, (_, at): Entry => {
    const data = Buffer.from(`${at + 1}`);
    const of = asRaftTerm(at + 1 === last ? lastTerm : 1);
    return { index: asLogIndex(at + 1), term: of, kind: 'command', change: null, data };
  });
  await log.append([{ partition: p1, hardState: null, snapshot: null, entries }], true);
  return log;
}

interface Peer {
  readonly log: MemoryNodeLog;
  readonly conf: ConfState;
  /** The log index of the configuration, if it is known to be committed. */
  readonly settledIndex?: number;
}

// The replica on n1 is damaged. n2 and n3 answer it from their own logs and configurations.
describe('replica recovery', () => {
  let own: MemoryNodeLog;
  let partition: Partition;
  let options: RaftNodeOptions;
  let refill: ReplicaRecovery;
  let host: ReplicaRecoveryCallbacks;
  let setTerm: (own: number) => void;
  let leader: NodeName | null;
  let peers: Map<NodeName, Peer>;
  let tailsAsked: LogIndex[];
  let restarts: { term: number; floor: LogPosition }[];
  let failures: unknown[];
  let logFailures: unknown[];
  let commit: LogIndex;
  let healed: HardState | null;

  const endOf = (log: MemoryNodeLog): LogPosition => {
    return { index: log.partition(p1).lastIndex(), term: log.lastTerm(p1) };
  };
  const reply = (to: NodeName, frame: Uint8Array): Uint8Array => {
    const peer = peers.get(to);
    if (peer === undefined) return encodeRecoveryStatusReply(null);
    const { log, conf: known, settledIndex: settled = 0 } = peer;
    if (frame[0] === FRAME_KIND.inquiry) {
      const told = {
        conf: known,
        confIndex: asLogIndex(settled),
        settledIndex: asLogIndex(settled),
      };
      return encodeRecoveryStatusReply({
        term: asRaftTerm(4),
        ...told,
        last: endOf(log),
        isDamaged: false,
      });
    }
    const { from } = decodeLogTailRequest(frame);
    tailsAsked.push(from);
    return encodeLogTail(readLogTail(log.partition(p1), from, 40)); // A few entries at a time.
  };
  const step = async (times = 1): Promise<void> => {
    for (let left = times; left > 0; left -= 1) {
      refill.step();
      for (let turns = 0; turns < 50; turns += 1) await Promise.resolve();
    }
  };

  const refillOf = (of: Partition): ReplicaRecovery => {
    const made = new ReplicaRecovery(of, options, host);
    of.refill = made;
    return made;
  };

  beforeEach(async () => {
    own = await logOf(2);
    [leader, tailsAsked, restarts, failures, logFailures] = [null, [], [], [], []];
    [commit, healed] = [asLogIndex(1), null];
    peers = new Map([
      [n2, { log: await logOf(5), conf: all }],
      [n3, { log: await logOf(4), conf: all }],
    ]);
    let at = asRaftTerm(3);
    partition = {
      id: p1,
      stored: own.partition(p1),
      state: 'corrupt',
      openBatch: null,
      applying: { isEmpty: true },
      snapshotting: false,
      appliedIndex: asLogIndex(1),
      replica: {
        status: () => {
          const { index, term: lastTerm } = endOf(own);
          const ends = { lastIndex: index, lastTerm, confIndex: 0, confInForceIndex: 0 };
          return { term: at, confInForce: all, leader, vote: null, commit, ...ends };
        },
        restrain: () => undefined,
      },
    } as unknown as Partition;
    options = {
      self: n1,
      log: own,
      transport: {
        request: (
          to: NodeName,
          frame: Uint8Array,
          _timeoutMs: number,
          done: (failure: null, reply: Uint8Array) => void,
        ) => done(null, reply(to, frame)),
      },
    } as unknown as RaftNodeOptions;
    host = {
      reserveSpace: () => true,
      restart: (from, floor) => {
        at = from.term;
        restarts.push({ term: from.term, floor });
      },
      onHealed: () => (healed = hardStateOf(own) ?? null),
      onLogFailed: (error) => logFailures.push(error),
      onFailed: (error) => failures.push(error),
    };
    refill = refillOf(partition);
    setTerm = (own) => (at = asRaftTerm(own));
  });

  it('does not raise the term of a joining replica that cannot have voted in it', async () => {
    options = { ...options, members: () => [n1, n2, n3] };
    const terms: number[] = [];
    // First a new replica, then one that crashed and may have lost a vote in the latest term.
    for (const own of [0, 3, 4]) {
      setTerm(own);
      refill = refillOf({ ...partition, reason: JOINING_REPLICA_NO_VOTE_REASON } as Partition);
      await step();
      terms.push(restarts.at(-1)?.term ?? 0);
    }
    expect(terms).toEqual([4, 4, 5]);
  });

  it('needs no answer from nodes that a committed change has removed', async () => {
    const later = conf([n1, n2, n4]);
    peers = new Map([n2, n4].map((name) => [name, { log: own, conf: later }]));
    await step();
    expect(restarts).toEqual([]); // n1 and n3 may have committed more entries together.
    peers = new Map([n2, n4].map((name) => [name, { log: own, conf: later, settledIndex: 2 }]));
    await step();
    expect(restarts).toHaveLength(1);
  });

  it('waits for a leader to send the entries if a voter has them', async () => {
    await step();
    expect(restarts).toEqual([{ term: 1_004, floor: { index: 5, term: 1 } }]);
    await step(100);
    expect(tailsAsked).toEqual([]);
    expect(endOf(own).index).toBe(2);
  });

  it('restarts in a durable term far above all others', async () => {
    await step();
    expect(hardStateOf(own)).toEqual({ term: 1_004, vote: null, commit: 1 });
  });

  it('completes with a commit index no higher than its stored log', async () => {
    await step();
    const { log } = peers.get(n2) as Peer;
    const entries = log.partition(p1).entries(asLogIndex(3), asLogIndex(6), 1_000) ?? [];
    await own.append([{ partition: p1, hardState: null, snapshot: null, entries }], true);
    commit = asLogIndex(8);
    await step();
    expect(healed?.commit).toBe(5);
  });

  it('continues from its known commit index, applied or not', async () => {
    own = await logOf(5);
    Object.assign(partition, { stored: own.partition(p1), appliedIndex: asLogIndex(0) });
    Object.assign(options, { log: own });
    commit = asLogIndex(4);
    const log = await logOf(9);
    log.compact(p1, { ...base, index: asLogIndex(3), term: asRaftTerm(1) }, asLogIndex(3));
    peers.set(n2, { log, conf: conf([n1, n3], [n2]) });
    await step();
    expect(tailsAsked[0]).toBe(5);
    expect(hardStateOf(own)?.commit).toBe(4);
    expect(endOf(own).index).toBe(9);
  });

  it('continues from its applied index if its commit index belongs to a different log', async () => {
    own = await logOf(5, 2);
    Object.assign(partition, { stored: own.partition(p1) });
    Object.assign(options, { log: own });
    commit = asLogIndex(5);
    peers.set(n2, { log: await logOf(9, 3), conf: conf([n1, n3], [n2]) });
    await step();
    expect([tailsAsked[0], tailsAsked[1]]).toEqual([6, 2]);
    expect(endOf(own)).toEqual({ index: 9, term: 3 });
  });

  it('does not restart a partition that has stopped meanwhile', async () => {
    const { append } = own;
    own.append = (...writes) => {
      partition.state = 'stopped';
      return append.apply(own, writes);
    };
    await step();
    expect(restarts).toEqual([]);
  });

  it('copies entries that only a learner has, starting after its applied index', async () => {
    peers.set(n2, { log: await logOf(9), conf: conf([n1, n3], [n2]) });
    await step();
    expect(tailsAsked[0]).toBe(2);
    expect(endOf(own).index).toBe(9);
    expect(restarts).toEqual([{ term: 1_004, floor: { index: 9, term: 1 } }]);
    await step(2);
    expect(own.damageOf(p1)).toBeNull();
    expect(failures).toEqual([]);
  });

  it('postpones copying entries until the disk has room for them', async () => {
    peers.set(n2, { log: await logOf(9), conf: conf([n1, n3], [n2]) });
    host.reserveSpace = () => false;
    await step(2);
    expect([endOf(own).index, restarts]).toEqual([2, []]);
    host.reserveSpace = () => true;
    await step();
    expect([endOf(own).index, restarts.length]).toEqual([9, 1]);
  });

  it('prefers a voter as the holder of the most up-to-date log', async () => {
    peers.set(n2, { log: await logOf(4), conf: conf([n1, n3], [n2]) });
    await step();
    expect(restarts).toEqual([{ term: 1_004, floor: { index: 4, term: 1 } }]);
    expect(tailsAsked).toEqual([]);
  });

  it('suspends the replica before copying a log, and only while there is no leader', async () => {
    await step();
    peers.set(n2, { log: await logOf(9), conf: conf([n1, n3], [n2]) });
    leader = n3;
    await step(20);
    expect(refill.isFilling).toBe(true);
    leader = null;
    partition.openBatch = {} as Partition['openBatch'];
    await step(20);
    expect(refill.isFilling).toBe(true); // A write of the Raft core is still in progress.
    partition.openBatch = null;
    partition.state = 'installing';
    await step(20);
    expect(refill.isFilling).toBe(true);
    partition.state = 'corrupt';
    await step(20);
    expect(refill.isFilling).toBe(false);
    expect(tailsAsked).toEqual([]);
    await step();
    expect(endOf(own).index).toBe(9);
    expect(restarts.at(-1)).toEqual({ term: 2_004, floor: { index: 9, term: 1 } });
  });

  it('keeps its own log if the other log does not continue from it', async () => {
    const log = await logOf(9);
    const compacted = { ...base, index: asLogIndex(6), term: asRaftTerm(1) };
    log.compact(p1, compacted, asLogIndex(6));
    peers.set(n2, { log, conf: conf([n1, n3], [n2]) });
    await step();
    expect(endOf(own).index).toBe(2);
    expect(restarts).toHaveLength(1);
  });

  it('copies no entry whose term is above all reported terms', async () => {
    peers.set(n2, { log: await logOf(9, 8), conf: conf([n1, n3], [n2]) });
    await step();
    expect(tailsAsked.length).toBeGreaterThan(0);
    expect(endOf(own).index).toBe(2);
    expect(restarts).toHaveLength(1);
  });

  it('reports a log failure', async () => {
    peers.set(n2, { log: await logOf(9), conf: conf([n1, n3], [n2]) });
    own.append = () => Promise.reject(new LogFailure('no space left on device'));
    await step();
    expect(logFailures).toEqual([new LogFailure('no space left on device')]);
    expect([failures, restarts]).toEqual([[], []]);
  });
});
