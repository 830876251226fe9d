import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';

/** How long a request looks for a leader, all attempts together. */
export const searchMsMax = 2_000;
/**
 * Requests of this node that wait for a leader; the next one is refused at once. More than the
 * commands of several namespaces: one alone must not keep the others from waiting.
 */
const waitingMax = 16_384;
/** How often one of the requests that wait for the same partition tries again. */
const probeMs = 20;

/** Refusals for want of the right leader. All are definite: the request surely had no effect. */
const LEADERLESS: ReadonlySet<string> = new Set(['NO_LEADER', 'NOT_LEADER', 'PARTITION_MOVED']);

export const isLeaderless = (error: unknown): error is MetadError =>
  error instanceof MetadError && LEADERLESS.has(error.code);

/**
 * Turns a change of leader into a delay: what was refused for want of a leader is tried again until
 * a leader takes it, for `searchMsMax` at most. However many requests wait for a partition, one at
 * a time asks whether it is led again; the others follow once that one has its answer.
 *
 * Only the node that received a request from a client searches. A leader's own subject rejects at
 * once, because the sender does its own searching.
 */
@Injectable()
export class LeaderSearches {
  /** By partition; the one that asked longest ago comes first. */
  private readonly waiting = new Map<number, Set<LeaderSearch>>();
  private count = 0;
  private cancelProbe: (() => void) | null = null;
  private isStopped = false;

  constructor(@Inject(CLOCK) private readonly clock: Clock) {}

  /** Requests that wait now. */
  get size(): number {
    return this.count;
  }

  /** `deadline`: when the request is of no use any more, as a date; null for never. */
  begin(deadline: string | null = null, startedAt = this.clock.monotonic()): LeaderSearch {
    const leftMs = deadline === null ? searchMsMax : Date.parse(deadline) - this.clock.now();
    return new LeaderSearch(this, startedAt, Math.min(searchMsMax, leftMs));
  }

  /** Runs `attempt` until no leader is wanting. Throws what else it throws, and NO_LEADER. */
  async through<Result>(attempt: () => Promise<Result>, deadline?: string): Promise<Result> {
    const startedAt = this.clock.monotonic();
    let search: LeaderSearch | null = null;
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          if (!isLeaderless(error)) throw error;
          const begun = (search ??= this.begin(deadline, startedAt));
          await new Promise<void>((resolve, reject) => begun.refused(error, resolve, reject));
        }
      }
    } finally {
      search?.end();
    }
  }

  /** Ends every search, and those that would begin: this node can hand nothing on. */
  stop(): void {
    this.isStopped = true;
    this.cancelProbe?.();
    for (const partition of [...this.waiting.keys()]) {
      for (const search of this.takeAll(partition)) search.giveUp(this.clock.monotonic());
    }
  }

  /** For `LeaderSearch`: calls its `again` or `giveUp`, later or at once. */
  wait(partition: number, search: LeaderSearch): void {
    const now = this.clock.monotonic();
    if (this.isStopped || this.count >= waitingMax || search.dueAt <= now) {
      search.giveUp(now);
      return;
    }
    const row = this.waiting.get(partition) ?? new Set();
    this.waiting.set(partition, row.add(search));
    this.count += 1;
    this.cancelProbe ??= this.clock.after(probeMs, this.probe);
  }

  /** For `LeaderSearch`: the partition answers, so whoever waits for it may try. */
  found(partition: number): void {
    for (const search of this.takeAll(partition)) search.again();
  }

  private readonly probe = (): void => {
    this.cancelProbe = null;
    const now = this.clock.monotonic();
    for (const [partition, row] of [...this.waiting]) {
      const overdue = [...row].filter(({ dueAt }) => dueAt <= now);
      for (const search of overdue) this.take(partition, search);
      const [first] = row;
      if (first !== undefined) this.take(partition, first);
      for (const search of overdue) search.giveUp(now);
      first?.again();
    }
    if (this.count > 0) this.cancelProbe ??= this.clock.after(probeMs, this.probe);
  };

  private take(partition: number, search: LeaderSearch): void {
    const row = this.waiting.get(partition);
    if (row?.delete(search) !== true) return;
    this.count -= 1;
    if (row.size === 0) this.waiting.delete(partition);
  }

  private takeAll(partition: number): Iterable<LeaderSearch> {
    const row = this.waiting.get(partition) ?? new Set<LeaderSearch>();
    this.waiting.delete(partition);
    this.count -= row.size;
    return row;
  }
}

/** The search of one request, from its first refusal to its answer. */
class LeaderSearch {
  readonly dueAt: number;
  private refusal: MetadError | null = null;
  private onAgain: () => void = () => undefined;
  private onGivenUp: (error: MetadError) => void = () => undefined;

  constructor(
    private readonly searches: LeaderSearches,
    private readonly startedAt: number,
    msMax: number,
  ) {
    this.dueAt = startedAt + msMax;
  }

  /** Calls `again` when the request should be tried again, or `giveUp` with what to answer. */
  refused(refusal: MetadError, again: () => void, giveUp: (error: MetadError) => void): void {
    this.refusal = refusal;
    this.onAgain = again;
    this.onGivenUp = giveUp;
    this.searches.wait(partitionOf(refusal), this);
  }

  /** The request has its answer. */
  end(): void {
    if (this.refusal !== null) this.searches.found(partitionOf(this.refusal));
  }

  again(): void {
    this.onAgain();
  }

  giveUp(now: number): void {
    const { refusal } = this;
    if (refusal === null) return;
    this.refusal = null; // Others learn nothing from this end.
    this.onGivenUp(noLeaderFound(refusal, Math.round(now - this.startedAt)));
  }
}

const partitionOf = ({ details }: MetadError): number => Number(details['partition'] ?? 0);

/** "Ask another" would send the caller to a node that this one has asked already. */
function noLeaderFound({ code, message, details }: MetadError, searchedMs: number): MetadError {
  if (code !== 'NOT_LEADER') return new MetadError(code, message, { ...details, searchedMs });
  const found = 'no leader of this partition was found; retry';
  return new MetadError('NO_LEADER', found, { ...details, searchedMs });
}
