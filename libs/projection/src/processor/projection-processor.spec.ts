import { afterEach, describe, expect, it } from '@jest/globals';
import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm, type Clock } from '@metad/foundation';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import type { ProjectionLogEntrySource } from './entry-source.js';
import { directCallProjectionEventBus } from '../handler/projection-event-delivery.js';
import { ProjectionProcessor } from './projection-processor.js';
import { ProjectionVersion } from './projection-version.js';

const one = asPartitionId(1);
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A fake clock that a test advances one millisecond at a time. */
class ManualClock implements Clock {
  private time = 0;
  private readonly timers = new Map<object, { readonly at: number; readonly fire: () => void }>();

  now = (): number => this.time;
  monotonic = (): number => this.time;

  after(delayMs: number, fire: () => void): () => void {
    const timer = {};
    this.timers.set(timer, { at: this.time + delayMs, fire });
    return () => this.timers.delete(timer);
  }

  async advance(ms: number): Promise<void> {
    for (const end = this.time + ms; this.time < end; this.time += 1) {
      for (const [timer, { at, fire }] of this.timers) {
        if (at <= this.time && this.timers.delete(timer)) fire();
      }
      await turn();
    }
  }
}

const entry = (index: number): AppliedEntry => ({
  partition: one,
  index: asLogIndex(index),
  term: asRaftTerm(1),
  time: asLogTime(index),
  changes: [],
  prolonged: [],
  commandId: null,
  command: null,
  rejected: null,
  actor: null,
  provedBy: null,
  reason: null,
});

/** A fake log of one partition, which notifies its listeners when it grows. */
class Log implements ProjectionLogEntrySource {
  private length = 1;
  private advanced: () => void = () => undefined;

  head = () => asLogIndex(this.length);

  async read(_partition: unknown, after: number, entriesMax: number) {
    const count = Math.min(entriesMax, this.length - after);
    return Array.from({ length: count }, (_, at) => entry(after + at + 1));
  }

  onAdvance(listener: (partition: typeof one) => void): () => void {
    this.advanced = () => listener(one);
    return () => undefined;
  }

  append(): void {
    this.length += 1;
    this.advanced();
  }
}

const refused = (): never => {
  throw Object.assign(new Error('a column refuses it'), { code: '23514' });
};

/** A fake database with one checkpoint. `answer` decides the outcome of each batch. */
class Database implements SqlDatabase {
  readonly writtenAt: number[] = [];
  answer: () => number = () => 1;
  index = '0';
  /** Delays queries while the processor loads its checkpoints. */
  isSlow = false;
  /** The number of times that a transaction has locked the checkpoints. */
  locks = 0;
  onBegin: () => void = () => undefined;

  constructor(private readonly clock: Clock) {}

  run: SqlSession['run'] = async ({ name, text, values }) => {
    if (this.isSlow) {
      for (let left = 20; left > 0; left -= 1) await turn();
      // Simulates a query that starts before any checkpoint exists and returns after one does.
      if (name === 'read cursors') return { rows: [], count: 0 };
    }
    if (name === 'lock checkpoints') this.locks += 1;
    if (name === 'move checkpoints') {
      this.writtenAt.push(this.clock.now());
      const count = this.answer();
      if (count === 1) this.index = String((values[6] as number[])[0]);
      return { rows: [], count };
    }
    if (text.includes('FROM projection_version')) {
      const inUse = { projection: 'thing', version: 1, indexes: Number(this.index), isWhole: true };
      return { rows: [inUse as never], count: 1 };
    }
    const checkpoint = {
      projection: 'thing',
      partition: 1,
      index: this.index,
      term: '1',
      log_time: '0',
      incarnation: 'abc',
      digest: '3-0000000000000000',
      row_count: '0',
    };
    const isAsked = text.includes('FROM projection_checkpoint');
    return { rows: isAsked ? [checkpoint as never] : [], count: 0 };
  };

  transaction<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    this.onBegin();
    return work(this);
  }

  async close(): Promise<void> {}
}

const definition: ProjectionDefinition = {
  name: 'thing',
  tables: [],
  events: new Set(),
  handler: { handle: () => undefined },
};

let clock: ManualClock;
let log: Log;
let database: Database;
let processor: ProjectionProcessor;
let troubles: string[];

function begin(answer: () => number, isSlow = false, otherPorts = {}): void {
  clock = new ManualClock();
  log = new Log();
  database = new Database(clock);
  database.answer = answer;
  database.isSlow = isSlow;
  troubles = [];
  processor = new ProjectionProcessor(
    {
      eventBus: directCallProjectionEventBus,
      source: log,
      database,
      clock,
      incarnation: 'abc',
      partitions: () => [one],
      onTrouble: (reason) => troubles.push(reason),
      ...otherPorts,
    },
    [new ProjectionVersion(definition, 1)],
  );
  processor.start();
}

afterEach(async () => {
  const stopped = processor.stop();
  await clock.advance(5_000);
  await stopped;
});

/** Advances the clock and applies an entry every 10 ms. */
async function underLoad(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 10) {
    log.append();
    await clock.advance(10);
  }
}

const waits = (): number[] =>
  database.writtenAt.slice(1).map((at, place) => at - (database.writtenAt[place] ?? 0));

describe('a processor under load', () => {
  it('retries a failing batch with increasing delays, and reports the failure once', async () => {
    begin(refused);
    await underLoad(10_500);
    const expected = [50, 100, 200, 400, 800, 1_600, 2_000, 2_000, 2_000];
    const tolerated = waits().map((ms, at) => ms >= expected[at]! && ms <= expected[at]! + 20);
    expect([waits(), tolerated]).toEqual([waits(), expected.map(() => true)]);
    expect(troubles).toEqual(['23514: a column refuses it']);
  });

  it('resets the retry delay after a batch was written', async () => {
    begin(refused);
    await underLoad(4_000);
    database.answer = () => 1;
    await underLoad(2_000);
    const before = database.writtenAt.length;
    database.answer = refused;
    await underLoad(500);
    expect(waits().at(before)).toBeLessThan(80);
    expect(troubles).toHaveLength(2);
  });
});

describe('a processor that writes', () => {
  it('batches changes while no reader waits, and writes sooner for a waiting reader', async () => {
    begin(() => 1);
    await underLoad(1_000);
    expect(waits()).toEqual(Array.from({ length: 9 }, () => 100));
    for (let at = 0; at < 10; at += 1) {
      log.append();
      const reached = processor.watermark('thing')?.wait(one, log.head(), 20);
      await clock.advance(20);
      expect(await reached).toBe(true);
    }
  });
});

describe('a reader that starts to wait before the checkpoints are loaded', () => {
  it('gets its rows although the checkpoints are polled at the same time', async () => {
    begin(() => 1, true);
    const reached = processor.watermark('thing')?.wait(one, asLogIndex(1), 1_000);
    await clock.advance(50);
    database.isSlow = false;
    await clock.advance(1_000);
    expect(await reached).toBe(true);
  });
});

describe('a processor that asks for a sole writer', () => {
  it("follows that writer's checkpoints, even if no further entry arrives", async () => {
    let isWriter = true;
    const requestSoleWriter = () => {
      if (isWriter) processor.followWriters();
      isWriter = false;
    };
    const wholeReads = { isEnabled: () => true, isSoleWriter: () => false, requestSoleWriter };
    begin(() => 1, false, { writes: () => isWriter, wholeReads });
    await clock.advance(200);
    log.read = async () => [{ ...entry(2), link: { part: 1, needs: [], others: [] } }];
    log.append();
    await clock.advance(200);
    expect([isWriter, database.index]).toEqual([false, '1']);
    database.index = '2';
    await clock.advance(1_200);
    expect(processor.watermark('thing')?.at(one)).toBe(2);
  });
});

describe('a processor whose partition passes to another node', () => {
  let isWriter: boolean;

  async function beginAsWriter(): Promise<void> {
    isWriter = true;
    begin(() => 1, false, { writes: () => isWriter });
    await clock.advance(200);
    expect([database.locks, database.index]).toEqual([1, '1']);
  }

  it('takes no lock for a batch that it has collected, and writes it if the partition returns', async () => {
    await beginAsWriter();
    database.onBegin = () => void (isWriter = false);
    await underLoad(200);
    expect([database.locks, database.index, troubles]).toEqual([1, '1', []]);
    database.onBegin = () => undefined;
    isWriter = true;
    await clock.advance(1_200);
    expect(database.index).toBe(String(log.head()));
  });

  it("does not repeat a batch that has failed, and follows the new writer's checkpoints", async () => {
    await beginAsWriter();
    database.answer = () => {
      isWriter = false;
      throw Object.assign(new Error('terminating connection'), { code: '57P01' });
    };
    log.append();
    await clock.advance(200);
    database.index = '2';
    await clock.advance(1_200);
    expect([database.locks, processor.watermark('thing')?.at(one)]).toEqual([2, 2]);
    expect([processor.state, processor.reason]).toEqual(['running', null]);
  });
});

describe('a database that has lost commits', () => {
  it('is detected within a second, even when idle, and is filled again', async () => {
    begin(() => 1);
    await clock.advance(100);
    expect(database.index).toBe('1');
    database.index = '0';
    await clock.advance(1_200);
    expect(database.index).toBe('1');
    expect(troubles).toEqual([
      'the database has lost committed data: the tables of projection thing reflect 0 log entries, but 1 had already been applied',
    ]);
    expect(processor.state).toBe('running');
  });
});

describe('a processor that backs off after a failure', () => {
  const untilItWaits = async (): Promise<void> => {
    begin(refused);
    // The delay starts at 50 ms and doubles each time, so the next delay is 1,600 ms.
    await clock.advance(1_600);
    expect([processor.state, database.writtenAt.length]).toEqual(['waiting', 6]);
  };

  it('is not woken by a waiting reader', async () => {
    await untilItWaits();
    const reached = processor.watermark('thing')?.wait(one, asLogIndex(1), 100);
    await clock.advance(1_000);
    expect(await reached).toBe(false);
    expect(database.writtenAt).toHaveLength(6);
  });

  it('starts exclusive work immediately', async () => {
    await untilItWaits();
    let isDone = false;
    const work = processor.exclusive(async () => void (isDone = true));
    database.answer = () => 1;
    await clock.advance(50);
    expect(isDone).toBe(true);
    await work;
  });

  it('stops immediately', async () => {
    await untilItWaits();
    let isStopped = false;
    const stopped = processor.stop().then(() => (isStopped = true));
    await clock.advance(50);
    expect(isStopped).toBe(true);
    await stopped;
  });
});
