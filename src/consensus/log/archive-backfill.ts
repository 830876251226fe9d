import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import {
  asPartitionId,
  PeriodicTask,
  TransferWindows,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { requestWholeEntries, type Entry } from '@metad/raft';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import {
  holdersOf,
  horizonOf,
  rangesOf,
  subtractRanges,
  type HistorySurvey,
  type IndexRange,
  type SurveyedMember,
} from './history-copies.js';
import { HistorySurveyor, logSourceSchema } from './history-surveyor.js';

const surveyEveryMs = 5_000;
/** A large cluster is surveyed less often: this much time passes for each replica in it. */
const surveyMsPerReplica = 2;
/** Minimum interval between two surveys while a move is waiting for this node's copy. */
const moveSurveyMs = 1_000;
const firstSurveyMs = 1_000;
const pollMs = 250;
const askMs = 5_000;
const readBytesMax = 256 * 1024;
/**
 * A copied file ends when it reaches one of these sizes. Reading an entry scans its file from the
 * beginning, and an interrupted copy loses the file that it was writing.
 */
const fileEntriesMax = 10_000;
const fileBytesMax = 16 * 1024 * 1024;
/** After each request, the copying pauses for as long as the request took, up to this limit. */
const pauseMsMax = 100;
/**
 * Number of partitions that are copied at once. A partition has one request in flight, because each
 * reply determines the next request. The peer's `TransferWindow` limits the requests of all
 * partitions together, to one on a local network.
 */
const partitionsAtOnceMax = 8;

interface HistoryRequest {
  readonly partition: PartitionId;
  readonly from: LogIndex;
  readonly writtenSince: number;
}

interface HistoryBatch {
  /** Consecutive entries that start at the requested index. Empty if the node has none to offer. */
  readonly entries: readonly Entry[];
  /** The time of the archive file that holds the entries, or null if they are still in the log. */
  readonly writtenAt: number | null;
  /** If the requested entry is too old, the index up to which entries are too old. Otherwise 0. */
  readonly expiredThrough: number;
}

const entry = z.object({
  index: z.int(),
  term: z.int(),
  kind: z.enum(['noop', 'command', 'conf']),
  data: z.string(),
  change: z.custom<Entry['change']>((given) => typeof given === 'object'),
});

const historyReply = z.object({
  source: logSourceSchema,
  entries: z.array(entry).optional(),
  part: entry.extend({ offset: z.int(), bytes: z.int() }).optional(),
  writtenAt: z.number().nullable(),
  expiredThrough: z.int(),
});

/** Reads the entries with which this node answers a peer's `log.history` request. */
export async function readHistory(
  { node, archive, readArchived }: RaftNodeResources,
  { partition, from, writtenSince }: HistoryRequest,
): Promise<HistoryBatch> {
  const logged = node.readCommitted(partition, from, readBytesMax);
  if (logged !== null) return { entries: logged, writtenAt: null, expiredThrough: 0 };
  const files = archive.files(partition).filter(({ last }) => last >= from);
  const [file] = files;
  if (file === undefined || file.first > from) {
    return { entries: [], writtenAt: null, expiredThrough: 0 };
  }
  const { writtenAt } = file;
  if (writtenAt < writtenSince) {
    const young = files.find((one) => one.writtenAt >= writtenSince);
    const end = young === undefined ? archive.lastIndex(partition) : young.first - 1;
    return { entries: [], writtenAt, expiredThrough: Math.max(file.last, end) };
  }
  const entries = (await readArchived(partition, from)) ?? [];
  return { entries, writtenAt, expiredThrough: 0 };
}

/**
 * Keeps this node's archive complete from the horizon on. A replica that installs a
 * snapshot skips the entries before it, as does every node that joins a restored cluster. This
 * class copies those entries from the members that have them. Each step is derived from the files
 * that exist, so copying resumes after a restart.
 */
@Injectable()
@RunsInBackground()
export class ArchiveBackfill implements BackgroundTask {
  private readonly surveys: PeriodicTask;
  private readonly copying: PeriodicTask;
  private readonly windows: TransferWindows;
  /** The latest survey, if no round of copying has used it yet. */
  private pending: HistorySurvey | null = null;
  private nextSurveyAt = -Infinity;
  private nextMoveCheckAt = -Infinity;
  private isStopped = false;

  constructor(
    private readonly raft: RaftNodeResources,
    private readonly surveyor: HistorySurveyor,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'ask'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.windows = new TransferWindows(clock);
    const survey = async (): Promise<void> => {
      await raft.closeDeletedArchiveFiles();
      if (clock.monotonic() < this.nextSurveyAt) return;
      this.pending = await surveyor.survey();
      const replicas = this.pending.partitions.length * this.pending.members.length;
      this.nextSurveyAt = clock.monotonic() + replicas * surveyMsPerReplica;
    };
    const onSurveyError = (err: unknown): void =>
      logger.debug({ err }, 'failed to count the copies of the history; retrying');
    this.surveys = new PeriodicTask(clock, surveyEveryMs, survey, onSurveyError);
    const copy = async (): Promise<void> => {
      if (this.pending === null && clock.monotonic() >= this.nextMoveCheckAt) {
        if (surveyor.hasArrivingReplica()) await survey().catch(onSurveyError);
        this.nextMoveCheckAt = clock.monotonic() + moveSurveyMs;
      }
      const { pending } = this;
      this.pending = null;
      if (pending !== null) await this.fill(pending);
    };
    this.copying = new PeriodicTask(clock, pollMs, copy);
  }

  start(): void {
    this.surveys.start(firstSurveyMs);
    this.copying.start();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all([this.surveys.stop(), this.copying.stop()]);
  }

  /** Copies the entries that this node lacks from the members that had them in the survey. */
  async fill(survey: HistorySurvey): Promise<void> {
    const { self } = this.raft.node;
    const failures = new Map<string, { partition: number; err: unknown }>();
    const fillPartition = async (partition: PartitionId): Promise<void> => {
      if (survey.holders?.get(partition)?.includes(self) === false) return;
      const sources = holdersOf(survey, partition).filter(
        (one) => one.hasAnswered && one.node !== self,
      );
      for (const source of sources) {
        if (this.isStopped) return;
        try {
          await this.fillFrom(source, partition, horizonOf(survey, partition));
        } catch (err) {
          failures.set(source.node, { partition, err });
        }
      }
    };
    const remaining = survey.partitions.map(asPartitionId).values();
    const fillRemaining = async (): Promise<void> => {
      for (const partition of remaining) await fillPartition(partition);
    };
    await Promise.all(Array.from({ length: partitionsAtOnceMax }, fillRemaining));
    if (this.isStopped) return;
    for (const [peer, failure] of failures) {
      this.logger.warn(
        { peer, ...failure },
        'failed to copy log entries from a peer to the archive; retrying',
      );
    }
  }

  private async fillFrom(
    source: SurveyedMember,
    partition: PartitionId,
    horizon: number,
  ): Promise<void> {
    const offered = rangesOf(source, partition);
    for (let from = horizon + 1; !this.isStopped;) {
      const own = this.surveyor.holdingsOf(partition);
      if (own === null) return;
      const [gap] = subtractRanges(offered, [
        ...own.ranges,
        [1, Math.max(own.expiredThrough, own.horizon ?? 0, from - 1)],
        [own.compactedThrough + 1, Infinity],
      ]);
      // The space that remains on a full disk is reserved for the log.
      if (gap === undefined || this.raft.log.isStorageFull()) return;
      from = await this.copyFile(source.node, partition, gap);
    }
  }

  /** Copies the beginning of a gap into one archive file, and returns the index that is next. */
  private async copyFile(
    peer: string,
    partition: PartitionId,
    [first, last]: IndexRange,
  ): Promise<number> {
    const fetch = (from: number) => this.fetch(peer, partition, [from, last]);
    const head = await fetch(first);
    if (head.expiredThrough >= first) {
      this.surveyor.skipThrough(partition, Math.min(head.expiredThrough, last));
      return first;
    }
    // The peer has pruned the entries since the survey.
    if (head.entries.length === 0) return last + 1;
    const { log } = this.raft;
    let next = first;
    async function* runs(): AsyncGenerator<readonly Entry[]> {
      let bytes = 0;
      // The file ends where the peer's file does, so that both expire at the same time.
      for (let batch = head; batch.entries.length > 0 && batch.writtenAt === head.writtenAt;) {
        yield batch.entries;
        next += batch.entries.length;
        for (const { data } of batch.entries) bytes += data.length;
        if (next > last || next - first >= fileEntriesMax || bytes >= fileBytesMax) return;
        if (log.isStorageFull()) return;
        batch = await fetch(next);
      }
    }
    await this.raft.archive.write(partition, runs(), head.writtenAt ?? undefined);
    this.logger.debug(
      { partition, peer, first, last: next - 1 },
      'copied log entries to the archive',
    );
    return next;
  }

  private async fetch(
    peer: string,
    partition: PartitionId,
    [from, last]: IndexRange,
  ): Promise<HistoryBatch> {
    const writtenSince = Math.max(0, this.clock.now() - this.surveyor.retentionMs);
    const answer = await requestWholeEntries((continuation) =>
      this.askForHistory(peer, { partition, from, writtenSince, ...continuation }),
    );
    // A file that is written after the deletion of the replica would never be removed.
    if (this.raft.node.status(partition) === null) throw new Error('the replica has been deleted');
    if (answer === null || answer.entries.some(({ index }, at) => index !== from + at)) {
      throw new Error(`${peer} did not return consecutive entries from index ${from}`);
    }
    const { writtenAt, expiredThrough } = answer.reply;
    return { entries: answer.entries.slice(0, last - from + 1), writtenAt, expiredThrough };
  }

  private async askForHistory(peer: string, body: object): Promise<z.infer<typeof historyReply>> {
    const send = (): Promise<unknown> =>
      this.isStopped ? Promise.resolve(null) : this.peers.ask(peer, 'log', 'history', body, askMs);
    const pauseMs = (tookMs: number): number => Math.min(tookMs, pauseMsMax);
    const answer = await this.windows.of(peer).send({ bytes: readBytesMax, send, pauseMs });
    if (this.isStopped) throw new Error('the node is stopping');
    const reply = historyReply.parse(answer);
    if (!this.raft.isMemberSource(peer, reply.source)) {
      throw new Error(`${peer} answered from a disk that does not belong to this cluster`);
    }
    return reply;
  }
}
