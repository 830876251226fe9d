import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import { backlogError } from '../limits/backlog-errors.js';
import { RetryPacer } from '../limits/retry-pacer.js';

/** Under overload, a namespace's lists in progress are limited to the work of this period. */
const finishMs = 1_000;
const inProgressMin = 32;
/** A list takes a node about as much time as this many commands. */
const commandsPerList = 4;
/** An overload ends this long after its last refusal. */
const overloadMs = 10_000;

/**
 * Refuses an excess of lists before they cost anything.
 *
 * A list first waits until the tables are fresh, which costs a message to every partition's leader, and only then
 * for a connection. If the connections refused the whole excess, the node would spend its time preparing lists
 * that never run. Their first refusal therefore limits the namespace's lists here.
 */
@Injectable()
export class ListAdmission {
  private readonly inProgress = new Map<string, number>();
  private readonly overloadEnds = new Map<string, number>();
  private readonly retryPacer: RetryPacer;

  constructor(@Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>) {
    this.retryPacer = new RetryPacer(clock, commandsPerList);
  }

  /** Runs a list, or throws OVERLOADED. */
  async run<Result>(namespace: string, list: () => Promise<Result>): Promise<Result> {
    if (!this.hasRoom(namespace)) {
      this.prolongOverload(namespace);
      throw backlogError(namespace, 'lists', this.retryPacer.countRefusal());
    }
    this.count(namespace, 1);
    try {
      const result = await list();
      this.retryPacer.countCompletion();
      return result;
    } catch (error) {
      if (isRefusalOfConnection(error)) this.prolongOverload(namespace);
      throw error;
    } finally {
      this.count(namespace, -1);
    }
  }

  private hasRoom(namespace: string): boolean {
    if (this.clock.monotonic() >= (this.overloadEnds.get(namespace) ?? -Infinity)) return true;
    const limit = Math.max(inProgressMin, this.retryPacer.measureRate() * finishMs);
    return (this.inProgress.get(namespace) ?? 0) < limit;
  }

  private prolongOverload(namespace: string): void {
    const now = this.clock.monotonic();
    const ends = this.overloadEnds;
    if (!ends.has(namespace)) for (const [other, at] of ends) if (at <= now) ends.delete(other);
    ends.set(namespace, now + overloadMs);
  }

  private count(namespace: string, change: number): void {
    const lists = (this.inProgress.get(namespace) ?? 0) + change;
    if (lists > 0) this.inProgress.set(namespace, lists);
    else this.inProgress.delete(namespace);
  }
}

const isRefusalOfConnection = (error: unknown): boolean =>
  error instanceof MetadError &&
  error.code === 'OVERLOADED' &&
  (error.details['limit'] === 'lists' || error.details['limit'] === 'listsMax');
