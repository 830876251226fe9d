import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@metad/foundation';
import type { Done, PeerClient } from '../peers/peer.js';
import { Histogram } from './histogram.js';
import type { LoadPlan, LoadResult, RecordPair } from './load-plan.js';
import { Pacer } from './pacer.js';
import { ProcessorUse } from './processor-use.js';

/** How long to wait for replies after an interval. Requests still pending then count as failed. */
const drainMsMax = 10_000;
/** Limits of the repetition of failed inserts, which must outlast an election. */
const insertRetry = { passesMax: 20, pauseMs: 500 };

/** Runs a load plan against a store and returns the throughput, latency and errors. */
export async function runLoad(client: PeerClient, plan: LoadPlan): Promise<LoadResult> {
  const run = new LoadRun(client, plan);
  if (plan.operation === 'insert') return run.insertAll();
  if (plan.warmupSeconds > 0) await run.interval(plan.warmupSeconds);
  return run.measured(plan.seconds);
}

class LoadRun {
  private readonly histogram = new Histogram();
  private readonly random = seededRandom(1);
  private readonly filler: string;
  private readonly freePairs: RecordPair[];
  private sequence = 0;
  private outstanding = 0;
  private failed = 0;
  private unsent = 0;
  private firstError: string | null = null;
  private active = false;

  constructor(
    private readonly client: PeerClient,
    private readonly plan: LoadPlan,
  ) {
    this.filler = 'v'.repeat(Math.max(0, plan.valueBytes - 16));
    this.freePairs = [...(plan.pairs ?? [])];
    this.sequence = Date.now() * 1_000;
  }

  async measured(seconds: number): Promise<LoadResult> {
    this.histogram.reset();
    this.failed = 0;
    this.unsent = 0;
    this.firstError = null;
    const use = new ProcessorUse(this.plan.serverPids);
    const startedAt = performance.now();
    await this.interval(seconds);
    return this.result(use, (performance.now() - startedAt) / 1000);
  }

  /**
   * Inserts every record, in order, as fast as the in-flight limit allows. Later loads rely on the
   * records, so failed inserts are repeated. Throws if a record is never acknowledged.
   */
  async insertAll(): Promise<LoadResult> {
    const { arrival } = this.plan;
    const outstandingMax = arrival.kind === 'closed' ? arrival.outstanding : arrival.outstandingMax;
    const use = new ProcessorUse(this.plan.serverPids);
    const startedAt = performance.now();
    const isInserted = new Array<boolean>(this.plan.records).fill(false);
    for (let pass = 1; pass <= insertRetry.passesMax; pass += 1) {
      for (let record = 0; record < this.plan.records; record += 1) {
        if (isInserted[record]) continue;
        while (this.outstanding >= outstandingMax) await sleep(1);
        this.send(record, performance.now(), () => (isInserted[record] = true));
      }
      await this.drained();
      if (!isInserted.includes(false))
        return this.result(use, (performance.now() - startedAt) / 1000);
      await sleep(insertRetry.pauseMs);
    }
    throw new Error(`failed to insert record ${isInserted.indexOf(false)}: ${this.firstError}`);
  }

  async interval(seconds: number): Promise<void> {
    const { arrival } = this.plan;
    this.active = true;
    const until = performance.now() + seconds * 1000;
    if (arrival.kind === 'closed') {
      for (let at = 0; at < arrival.outstanding; at += 1) this.sendNext(performance.now());
      await sleep(seconds * 1000);
    } else {
      await this.paced(arrival.perSecond, arrival.outstandingMax, until);
    }
    this.active = false;
    await this.drained();
  }

  /**
   * Runs an open loop: sends every due request and measures it from its scheduled time. The timer
   * has a resolution of 1 ms, and its delay counts as latency. Busy-waiting would be more precise
   * but would take a core away from the servers.
   */
  private async paced(perSecond: number, outstandingMax: number, until: number): Promise<void> {
    const pacer = new Pacer(perSecond, performance.now(), until);
    for (let now = performance.now(); now < until; now = performance.now()) {
      while (this.outstanding < outstandingMax) {
        const due = pacer.take(now);
        if (due === null) break;
        this.sendNext(due);
      }
      await sleep(1);
    }
    this.unsent += pacer.left;
  }

  private sendNext(intendedAt: number): void {
    this.send(this.random.below(this.plan.records), intendedAt);
  }

  private send(record: number, intendedAt: number, onSuccess?: () => void): void {
    this.outstanding += 1;
    const done = (error: Error | null): void => {
      if (!error) onSuccess?.();
      this.settle(error, intendedAt);
    };
    if (this.plan.operation === 'get') return this.client.get(record, done);
    this.sequence += 1;
    // Every value is unique, so the store cannot treat a write as a no-op.
    const value = this.sequence.toString(36).padStart(16, '0') + this.filler;
    if (this.plan.operation === 'put') this.client.put(record, value, done);
    else if (this.plan.operation === 'transact') this.transact(value, done);
    else this.client.insert(record, value, done);
  }

  private transact(value: string, done: Done): void {
    if (!this.client.transact) throw new Error('this client has no transactions');
    const pair = this.freePairs.shift();
    if (!pair) throw new Error('the plan has fewer pairs than outstanding requests');
    this.client.transact(pair, value, (error) => {
      this.freePairs.push(pair);
      done(error);
    });
  }

  private settle(error: Error | null, intendedAt: number): void {
    this.outstanding -= 1;
    const now = performance.now();
    if (error) {
      this.failed += 1;
      this.firstError ??= error.message;
    } else {
      this.histogram.record((now - intendedAt) * 1000);
    }
    if (!this.active || this.plan.arrival.kind !== 'closed') return;
    if (!error) this.sendNext(now);
    // Delay after an error, or a store that fails synchronously would cause an endless loop.
    else setTimeout(() => this.active && this.sendNext(performance.now()), 5);
  }

  private async drained(): Promise<void> {
    const until = performance.now() + drainMsMax;
    while (this.outstanding > 0 && performance.now() < until) await sleep(1);
    this.failed += this.outstanding;
    if (this.outstanding > 0) this.firstError ??= `no answer within ${drainMsMax} ms`;
    this.outstanding = 0;
  }

  private result(use: ProcessorUse, seconds: number): LoadResult {
    const completed = this.histogram.count;
    return {
      perSecond: Math.round(completed / seconds),
      completed,
      failed: this.failed,
      unsent: this.unsent,
      seconds: Math.round(seconds * 1000) / 1000,
      latency: this.histogram.summary(),
      cores: use.stop(),
      firstError: this.firstError,
    };
  }
}
