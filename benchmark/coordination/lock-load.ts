import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { LockClient, PeerClient } from '../peers/peer.js';

/**
 * Time for which waiters wait before the first timed handover. The watch of an etcd waiter starts at
 * a past revision, and etcd catches up such watches only every 100 ms.
 */
const waitMs = 250;
/** Idle time before each timed step, in which the store finishes the previous step. */
const idleMs = 20;
/** Time at the start of a contended load that is not counted, in which the waiters line up. */
const leadInMs = 250;

/** Latencies in milliseconds, one of each kind per sample. */
export interface HandoverSamples {
  readonly commandMs: readonly number[];
  readonly handoverMs: readonly number[];
}

/**
 * Times lock handovers, from the holder's call to release until the waiter has the lock. Each
 * sample also times one plain write after the same idle time, as the unit of comparison.
 */
export async function sampleHandovers(
  clients: { holder: LockClient; waiter: LockClient; writer: PeerClient },
  samples: number,
): Promise<HandoverSamples> {
  const { holder, waiter, writer } = clients;
  const commandMs: number[] = [];
  const handoverMs: number[] = [];
  const names = Array.from({ length: samples }, (_, at) => `handover-${at}`);
  const locks = await Promise.all(
    names.map(async (name) => {
      const release = await holder.lock(name);
      const waiting = waiter.lock(name).then((release) => ({ release, at: performance.now() }));
      await Promise.race([waiting, sleep(waitMs)]);
      return { name, release, waiting };
    }),
  );
  for (const [sample, { name, release, waiting }] of locks.entries()) {
    await sleep(idleMs);
    const releasedAt = performance.now();
    const [next] = await Promise.all([waiting, release()]);
    if (next.at < releasedAt) throw overlap(name);
    handoverMs.push(next.at - releasedAt);
    await next.release();

    await sleep(idleMs);
    const sentAt = performance.now();
    await write(writer, sample);
    commandMs.push(performance.now() - sentAt);
  }
  return { commandMs, handoverMs };
}

const write = (writer: PeerClient, key: number): Promise<void> =>
  new Promise((resolve, reject) => {
    writer.put(key, String(performance.now()), (error) => (error ? reject(error) : resolve()));
  });

/** Writes one key with one request in flight. Returns the number of writes per second. */
export async function sequentialWriteRate(writer: PeerClient, seconds: number): Promise<number> {
  const startedAt = performance.now();
  let writes = 0;
  for (; performance.now() < startedAt + seconds * 1_000; writes += 1) await write(writer, 0);
  return (writes * 1_000) / (performance.now() - startedAt);
}

/**
 * Locks and releases in `loops` concurrent loops, each with a lock of its own. Returns the number
 * of acquisitions per second.
 */
export async function uncontendedRate(
  client: LockClient,
  loops: number,
  seconds: number,
): Promise<number> {
  const startedAt = performance.now();
  let acquisitions = 0;
  const loop = async (name: string): Promise<void> => {
    while (performance.now() < startedAt + seconds * 1_000) {
      const release = await client.lock(name);
      await release();
      acquisitions += 1;
    }
  };
  await Promise.all(Array.from({ length: loops }, (_, at) => loop(`uncontended-${at}`)));
  return (acquisitions * 1_000) / (performance.now() - startedAt);
}

export interface Contention {
  readonly acquisitionsPerSecond: number;
  /** Rate of the acquisitions in which the lock went to another client than its last holder. */
  readonly handoversPerSecond: number;
  /** Acquisitions of the least successful client divided by the average. A fair lock gives 1. */
  readonly leastShare: number;
  /** Acquisitions of the least successful client. */
  readonly leastTurns: number;
}

/**
 * Lets all clients lock and release one lock in a loop. A holder keeps the lock for one turn of the
 * event loop. Throws an error if two clients hold the lock at once.
 */
export async function contend(
  clients: readonly LockClient[],
  seconds: number,
): Promise<Contention> {
  const name = 'contended';
  const startsAt = performance.now() + leadInMs;
  const endsAt = startsAt + seconds * 1_000;
  let isHeld = false;
  let lastHolder: LockClient | null = null;
  let handovers = 0;
  const loop = async (client: LockClient): Promise<number> => {
    let acquisitions = 0;
    while (performance.now() < endsAt) {
      const release = await client.lock(name);
      if (isHeld) throw overlap(name);
      // Acquisitions after the end do not count, because even a starved client gets the lock then.
      const now = performance.now();
      if (now >= startsAt && now < endsAt) {
        acquisitions += 1;
        if (lastHolder !== null && lastHolder !== client) handovers += 1;
      }
      lastHolder = client;
      isHeld = true;
      await nextTurn();
      isHeld = false;
      await release();
    }
    return acquisitions;
  };
  const counts = await Promise.all(clients.map(loop));
  const total = counts.reduce((sum, count) => sum + count, 0);
  return {
    acquisitionsPerSecond: total / seconds,
    handoversPerSecond: handovers / seconds,
    leastTurns: Math.min(...counts),
    leastShare: total === 0 ? 0 : (Math.min(...counts) * clients.length) / total,
  };
}

const overlap = (name: string): Error => new Error(`two clients held the lock ${name} at once`);
