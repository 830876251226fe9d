import {
  formatMultiPartitionPosition,
  MetadError,
  parseLogPosition,
  READER_LIMITS,
  type ReaderStatus,
  type ReaderWaitReply,
} from '@metad/contract';
import type { ReaderMonitor } from './reader-monitor.js';
import type { ReaderPorts, WaitRequest } from './reader-ports.js';
import { limitStatuses, withClockMargin } from './reader-rules.js';
import type { Registration } from './registration.js';

/** The reason of a wait names at most this many readers. */
const namedMax = 10;

interface Coverage extends Pick<ReaderWaitReply, 'covered' | 'pending'> {
  readonly failed: readonly ReaderStatus[];
}

/**
 * Answers the requests of waits, on the leader of the namespace's partition. A client repeats its
 * request until the wait is done, so no node keeps the state of a wait.
 */
export class ReaderWaits {
  private readonly running = new Map<string, number>();

  constructor(
    private readonly ports: ReaderPorts,
    private readonly monitor: ReaderMonitor,
  ) {}

  async check(request: WaitRequest): Promise<ReaderWaitReply> {
    const { namespace } = request;
    const { waitsMax: max } = READER_LIMITS;
    const count = (): number => this.running.get(namespace) ?? 0;
    if (count() >= max) {
      const message = `namespace ${namespace} already has ${max} waits for readers`;
      throw new MetadError('OVERLOADED', message, { limit: 'readerWaits', max, namespace });
    }
    this.running.set(namespace, count() + 1);
    try {
      return await this.evaluate(request);
    } finally {
      if (count() > 1) this.running.set(namespace, count() - 1);
      else this.running.delete(namespace);
    }
  }

  private async evaluate(request: WaitRequest): Promise<ReaderWaitReply> {
    const { ports, monitor } = this;
    const { namespace, kind, expect, assumeBoundMs, requireSuccess } = request;
    const position = completePosition(request.position, await ports.readPosition(request));
    const table = await ports.readTable(namespace);
    const incompleteMs = withClockMargin(assumeBoundMs) - ports.registeringMs(namespace);
    const listed = table.list(namespace).filter((one) => one.kind === kind);
    const group = { namespace, kind, registrations: listed };
    const survey = await monitor.survey(group, position);
    const registrations = await monitor.retire(group);
    const { covered, pending, failed } = this.classify(registrations, position, request);
    const absent = expect.filter(
      (name) => !registrations.some((one) => one.name === name && !one.isLapsed),
    );
    const reason = describeObstacles(pending, requireSuccess ? failed : [], absent, incompleteMs);
    return {
      done: reason === '',
      position,
      covered: covered.slice(0, READER_LIMITS.listedMax),
      pending: limitStatuses(pending).items,
      failed: failed.slice(0, READER_LIMITS.failuresMax),
      ...survey,
      buckets: ports.bucketsOf(request),
      ...(reason !== '' && { reason }),
    };
  }

  private classify(
    registrations: readonly Registration[],
    position: string,
    { namespace, waitedMs }: WaitRequest,
  ): Coverage {
    const [target, now] = [parseLogPosition(position), this.ports.clock.monotonic()];
    const covered = new Map<string, { reader: string; answered: number; expired: number }>();
    const pending: ReaderStatus[] = [];
    const failed: ReaderStatus[] = [];
    for (const one of registrations) {
      const progress = this.monitor.progressOf(namespace, one);
      const hasAnswered = progress.hasReached(target);
      if (progress.failure !== undefined)
        failed.push(progress.describe(namespace, one, now, hasAnswered));
      if (hasAnswered || waitedMs >= withClockMargin(one.maxStaleMs ?? Infinity)) {
        const counts = covered.get(one.name) ?? { reader: one.name, answered: 0, expired: 0 };
        counts[hasAnswered ? 'answered' : 'expired'] += 1;
        covered.set(one.name, counts);
      } else pending.push(progress.describe(namespace, one, now, false));
    }
    return {
      covered: [...covered.values()].sort((a, b) => (a.reader < b.reader ? -1 : 1)),
      pending,
      failed,
    };
  }
}

/** Adds the partitions that a position omits, because it may be that of only one part of a transaction. */
function completePosition(given: string | undefined, newest: string): string {
  if (given === undefined) return newest;
  const { incarnation, indexes } = parseLogPosition(given);
  return formatMultiPartitionPosition(
    incarnation,
    new Map([...parseLogPosition(newest).indexes, ...indexes]),
  );
}

/** Returns an empty text if nothing keeps the wait from being done. */
function describeObstacles(
  pending: readonly ReaderStatus[],
  failed: readonly ReaderStatus[],
  absent: readonly string[],
  incompleteMs: number,
): string {
  const obstacles = pending
    .slice(0, namedMax)
    .map(({ reader, instance, state }) => `${reader} ${instance} is ${state}`);
  if (pending.length > namedMax)
    obstacles.push(`${pending.length} readers in all have not answered`);
  for (const { reader, instance, failure } of failed.slice(0, namedMax))
    obstacles.push(`${reader} ${instance} reports a failure (${failure})`);
  if (failed.length > namedMax) obstacles.push(`${failed.length} readers in all report a failure`);
  if (absent.length > 0) obstacles.push(`no reader is registered as ${absent.join(' or ')}`);
  if (incompleteMs > 0) {
    obstacles.push(
      `after a restore or an upgrade, readers have another ${Math.ceil(incompleteMs / 1_000)} s to register`,
    );
  }
  return obstacles.join('; ');
}
