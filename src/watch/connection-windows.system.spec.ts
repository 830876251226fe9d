import { beforeEach, describe, expect, it } from '@jest/globals';
import { WATCH_WINDOW } from '@metad/contract';
import {
  ConnectionWindows,
  connectionTokenOf,
  connectionBytesMax,
  ConnectionWindow,
  type Watcher,
} from '@metad/reads';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode } from './testing/watched-node.js';

const recordBytes = 8 * 1024;
/** Allows for the message that fills the window, and for probes and progress messages. */
const bytesInFlightMax = connectionBytesMax + 64 * 1024;

let log: FakeWatchLog;
let node: WatchTestNode;
let written: number;

beforeEach(() => {
  log = new FakeWatchLog(1);
  node = new WatchTestNode(log);
  written = 0;
});

function write(count: number): void {
  for (const end = written + count; written < end; written += 1)
    log.append(1, { key: `r${written}`, value: { note: 'x'.repeat(recordBytes) } });
}

class TestWatch {
  watcher!: Watcher;
  records = 0;
  /** If false, the consumer acknowledges only probes, as the Node client does for a watch that is not read. */
  isRead = true;
}

/** A client connection. Its messages stay in the broker until the test delivers them. */
class TestConnection {
  readonly window = new ConnectionWindow();
  bytesInFlight = 0;
  peakBytes = 0;
  probes = 0;
  losesAcknowledgements = false;
  private queue: { watch: TestWatch; message: Uint8Array; mark: number | null }[] = [];

  open(count: number, from = 'now', batches = false): TestWatch[] {
    return Array.from({ length: count }, () => {
      const watch = new TestWatch();
      watch.watcher = node.watchOn(from, {}, 'prod', {
        connectionWindow: this.window,
        ...(batches && { changeBatchBytesMax: 32 * 1024 }),
        send: (message, mark) => {
          this.queue.push({ watch, message, mark });
          this.bytesInFlight += message.length;
          this.peakBytes = Math.max(this.peakBytes, this.bytesInFlight);
        },
        close: () => undefined,
      });
      return watch;
    });
  }

  /** Delivers the messages that have been sent so far. Returns false if there were none. */
  async deliver(): Promise<boolean> {
    await node.settle();
    const arrived = this.queue.splice(0);
    for (const { watch, message, mark } of arrived) {
      this.bytesInFlight -= message.length;
      const { event, runs } = JSON.parse(Buffer.from(message).toString());
      if (event === 'probe') this.probes += 1;
      if (event === 'change' || event === 'snapshot') watch.records += 1;
      for (const { changes } of runs ?? []) watch.records += changes.length;
      const isAnswered = (watch.isRead || event === 'probe') && !this.losesAcknowledgements;
      if (mark !== null && isAnswered) watch.watcher.answered(mark);
    }
    return arrived.length > 0;
  }

  async deliverAll(): Promise<void> {
    await this.deliverUntil((hasDelivered) => !hasDelivered);
  }

  async deliverUntil(isDone: (hasDelivered: boolean) => boolean): Promise<void> {
    for (let round = 0; round < 20_000; round += 1) if (isDone(await this.deliver())) return;
    throw new Error('the watches make no progress');
  }
}

const countsOf = (watches: TestWatch[]) => [...new Set(watches.map(({ records }) => records))];

async function sweepAfter(ms: number): Promise<void> {
  node.now += ms;
  node.sessions.sweep();
  await node.settle();
}

describe('a frozen connection with 200 watches', () => {
  it.each([false, true])(
    'fills one window, delays nobody, and catches up (batches: %s)',
    async (batches) => {
      const [frozen, healthy] = [new TestConnection(), new TestConnection()];
      const [waiting, others] = [frozen.open(200, 'now', batches), healthy.open(2)];
      write(12);
      await healthy.deliverAll();
      await sweepAfter(4_000);
      expect(countsOf(others)).toEqual([12]);
      await frozen.deliverAll();
      expect(countsOf(waiting)).toEqual([12]);
      expect(frozen.peakBytes).toBeLessThan(bytesInFlightMax);
    },
  );

  it("begins no further snapshots, and holds none of the node's slots", async () => {
    write(8);
    const [frozen, healthy] = [new TestConnection(), new TestConnection()];
    const [waiting, others] = [frozen.open(200, 'snapshot'), healthy.open(1, 'snapshot')];
    await healthy.deliverUntil(() => others[0].records === 8);
    expect(frozen.bytesInFlight).toBeLessThan(bytesInFlightMax + 8 * 9 * recordBytes);
    await frozen.deliverUntil(() => waiting.every(({ records }) => records >= 8));
    expect(countsOf(waiting)).toEqual([8]);
  });

  it('loses all its watches, also those that have been sent nothing', async () => {
    const frozen = new TestConnection();
    frozen.open(200);
    write(4);
    await node.settle();
    frozen.open(40, 'snapshot');
    for (let second = 0; second < 20; second += 1) await sweepAfter(1_000);
    await sweepAfter(15_000);
    expect([...node.sessions.resets]).toEqual([['SLOW_CONSUMER', 240]]);
    expect(frozen.peakBytes).toBeLessThan(3 * bytesInFlightMax);
  });
});

describe('a healthy connection', () => {
  it('gives a single watch its whole window, and no probe', async () => {
    const connection = new TestConnection();
    const watches = connection.open(1);
    write(600);
    await connection.deliverAll();
    expect([countsOf(watches), connection.probes]).toEqual([[600], 0]);
    expect(connection.peakBytes).toBeGreaterThanOrEqual(WATCH_WINDOW.bytesMax);
  });

  it('needs no probe for many watches that each receive little', async () => {
    const connection = new TestConnection();
    const watches = connection.open(100);
    for (let round = 0; round < 6; round += 1) {
      write(1);
      await connection.deliverAll();
    }
    expect([countsOf(watches), connection.probes]).toEqual([[6], 0]);
  });

  it('serves every watch although it cannot keep up with them all', async () => {
    const connection = new TestConnection();
    const watches = connection.open(40);
    for (let round = 0; round < 8; round += 1) {
      write(32);
      await connection.deliver();
    }
    expect(Math.min(...countsOf(watches))).toBeGreaterThan(0);
  });

  it.each(['now', 'snapshot'])(
    'serves a watch whose 30 neighbours are not read (from %s)',
    async (from) => {
      const connection = new TestConnection();
      if (from === 'snapshot') write(24);
      const unread = connection.open(30, from);
      for (const watch of unread) watch.isRead = false;
      const [read] = connection.open(1, from);
      if (from === 'now') write(40);
      await connection.deliverUntil(() => read.records >= written);
      expect([read.records, node.sessions.resets.size]).toEqual([written, 0]);
    },
  );

  it('is probed by a sweep if the first probes get no answer', async () => {
    const connection = new TestConnection();
    connection.losesAcknowledgements = true;
    connection.open(200);
    write(2);
    await connection.deliverAll();
    const late = connection.open(20, 'm1.aa.1.0');
    await connection.deliverAll();
    connection.losesAcknowledgements = false;
    expect(countsOf(late)).toEqual([0]);
    await sweepAfter(1_000);
    await connection.deliverAll();
    expect(countsOf(late)).toEqual([2]);
  });

  it('gets room again with each reset if all its acknowledgements are lost', async () => {
    const connection = new TestConnection();
    connection.losesAcknowledgements = true;
    connection.open(200);
    write(2);
    await connection.deliverAll();
    for (const ms of [4_000, 10_000]) await sweepAfter(ms);
    const late = connection.open(1, 'm1.aa.1.0');
    await sweepAfter(5_000);
    await connection.deliverAll();
    expect(countsOf(late)).toEqual([2]);
  });
});

describe('the connection of a request', () => {
  const token = 'kAbCdEfGhIjKlMnOpQrStU';
  const namespace = 'a-namespace-with-a-long-name';

  it.each([
    [`_INBOX.${token}.7`, token],
    [`_INBOX.${namespace}.${token}.7`, token],
    [`_INBOX.${token}`, null],
    [`_INBOX.prod.${token}`, null],
    [`_INBOX.${namespace}.${token}`, null],
    [`_R_.${token}.7`, null],
    ['', null],
  ])('with the reply subject %p is %p', (subject, expected) => {
    expect(connectionTokenOf(subject, '_INBOX.prod.w1', namespace)).toBe(expected);
  });

  it.each([
    [`_INBOX.prod.${token}~w1`, token],
    ['_INBOX.prod.short~w1', null],
    [`_INBOX.${token}~w1.more`, null],
    [7, null],
  ])('from another account, with the inbox %p, is %p', (inbox, expected) => {
    expect(connectionTokenOf('_R_.a.b', inbox, namespace)).toBe(expected);
  });

  it('has one window until its last watch has ended', () => {
    const windows = new ConnectionWindows();
    const first = windows.acquire(token);
    expect(windows.acquire(token)).toBe(first);
    expect(windows.acquire('other')).not.toBe(first);
    windows.release(token);
    expect(windows.acquire(token)).toBe(first);
    for (let count = 0; count < 2; count += 1) windows.release(token);
    expect(windows.acquire(token)).not.toBe(first);
  });
});
