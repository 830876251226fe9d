import { beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { StoredSnapshot } from '../../storage/snapshot-port.js';
import { MemorySnapshotStore } from '../../testing/memory/memory-snapshot-store.js';
import {
  decodeSnapshotTransferReply,
  encodeSnapshotTransferRequest,
  type SnapshotTransferReply,
  type SnapshotTransferRequest,
} from './snapshot-frames.js';
import { SnapshotReceiver } from './snapshot-receiver.js';

const n1 = asNodeName('n1');
const n2 = asNodeName('n2');
const conf = { voters: [n1, n2], votersOutgoing: [], learners: [], learnersNext: [] };

const snapshotAt = (index: number, chunks = 2): StoredSnapshot => ({
  meta: { index: asLogIndex(index), term: asRaftTerm(1), conf: { ...conf, autoLeave: false } },
  bytes: 10,
  chunks,
  checksum: index,
});

// A leader that crashes during a transfer never cancels it.
describe('a snapshot receiver', () => {
  let applied: number;
  let receiver: SnapshotReceiver;
  let received: number[];

  const ask = (request: SnapshotTransferRequest): Promise<SnapshotTransferReply> =>
    new Promise((resolve) => {
      const respond = (reply: Uint8Array): void => resolve(decodeSnapshotTransferReply(reply));
      receiver.onFrame(n2, encodeSnapshotTransferRequest(request), respond);
    });
  const offer = async (partition: number, index: number): Promise<string> => {
    const snapshot = snapshotAt(index);
    const answer = await ask({ op: 'offer', partition: asPartitionId(partition), snapshot });
    return answer.status;
  };
  const put = (partition: number, index: number, chunk: number): Promise<SnapshotTransferReply> => {
    const bytes = Buffer.from('12345');
    const of = { partition: asPartitionId(partition), checksum: index };
    return ask({ op: 'chunk', ...of, chunk, bytes });
  };

  beforeEach(() => {
    applied = 0;
    received = [];
    receiver = new SnapshotReceiver(new MemorySnapshotStore(), {
      self: n1,
      wants: (_partition, { meta }) => applied < meta.index,
      onReceived: (partition) => received.push(partition),
    });
  });

  it('accepts four transfers at a time', async () => {
    for (const partition of [1, 2, 3, 4]) expect(await offer(partition, 10)).toBe('next');
    expect(await offer(5, 10)).toBe('refused');
  });

  it('queues as many chunks as it announces, and refuses further ones', async () => {
    const partition = asPartitionId(1);
    const snapshot = snapshotAt(10, 100);
    const { chunksInFlightMax = 1 } = await ask({ op: 'offer', partition, snapshot });
    const chunks = Array.from({ length: chunksInFlightMax + 1 }, (_, chunk) => put(1, 10, chunk));
    expect((await Promise.all(chunks)).slice(-2)).toMatchObject([
      { status: 'next', next: 64 },
      { status: 'refused' },
    ]);
  });

  it('abandons transfers whose replicas have caught up from the log', async () => {
    for (const partition of [1, 2, 3, 4]) await offer(partition, 10);
    applied = 10;
    expect(await offer(5, 20)).toBe('next');
  });

  it('abandons transfers that have stalled', async () => {
    for (const partition of [1, 2, 3, 4]) await offer(partition, 10);
    let refused = 0;
    while ((await offer(5, 20)) === 'refused') refused += 1;
    expect(refused).toBeGreaterThan(8);
    expect(refused).toBeLessThan(32);
  });

  it('keeps an active transfer, however many others are offered', async () => {
    for (const partition of [1, 2, 3, 4]) await offer(partition, 10);
    for (let turn = 0; turn < 10; turn += 1) await offer(5, 20);
    await put(1, 10, 0);
    while ((await offer(5, 20)) === 'refused');
    expect(await put(1, 10, 1)).toMatchObject({ status: 'next', next: 2 });
    expect((await put(2, 10, 0)).status).toBe('refused');
  });

  it('discards a snapshot that is no longer needed when it completes', async () => {
    await offer(1, 10);
    await put(1, 10, 0);
    await put(1, 10, 1);
    applied = 10;
    const finish = {
      op: 'finish',
      partition: asPartitionId(1),
      checksum: 10,
      term: asRaftTerm(1),
    } as const;
    expect((await ask(finish)).status).toBe('refused');
    expect(received).toEqual([]);
  });
});
