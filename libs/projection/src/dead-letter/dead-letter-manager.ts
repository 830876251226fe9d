import type { RecordChange } from '@metad/eventsourcing';
import { asPartitionId, PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import { Any } from '../typeorm/index.js';
import { FencedError } from '../checkpoint/checkpoint.js';
import { reloadProjectionCursors } from '../checkpoint/checkpoint-store.js';
import { currentDatabaseTimeSql } from '../postgres/columns.js';
import { typeOrmRepositoryForSession } from '../postgres/repository.js';
import { classifySqlError, type SqlDatabase, type SqlSession } from '../postgres/sql-database.js';
import { prepareRowBatchForWrite, writeBatch } from '../processor/batch-writer.js';
import { describeFailure } from '../processor/delivery.js';
import { HandlerFailure } from '../processor/feed.js';
import type { ProjectionProcessor } from '../processor/projection-processor.js';
import { recordKey, type ProjectionVersion } from '../processor/projection-version.js';
import { DeadLetterEntity, type DeadLetterState } from './dead-letter.entity.js';
import { PREVIOUS_CHANGE_SKIPPED_REASON } from './parked.js';

export type StoredDeadLetter = DeadLetterEntity;

interface DeadLetterPorts {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly incarnation: string;
  readonly clock: Clock;
  /**
   * Returns true if this node is responsible for writing the given partition's rows to SQL. If the
   * function is omitted, this node writes the rows of all partitions.
   */
  writes?(partition: PartitionId): boolean;
  onTrouble(reason: string, error: unknown): void;
}

/**
 * How often a background task looks for dead letters to retry automatically. A dead letter is
 * retried automatically after an operator has skipped the previous change of the same record.
 */
const resumeIntervalMs = 1_000;
/**
 * Maximum number of attempts to write a retried dead letter. An attempt is repeated if it conflicts
 * with another node's write to the same partition.
 */
const attemptsMax = 20;

/**
 * Lists, retries and skips dead letters. A dead letter is a record change on which a projection's
 * handler threw, and which waits for an operator. While a record has a waiting dead letter, the
 * record is "parked": its later changes are also stored as dead letters, so that they stay in
 * order.
 */
export class DeadLetterManager {
  private readonly rounds: PeriodicTask;

  constructor(private readonly ports: DeadLetterPorts) {
    const onTrouble = (error: unknown): void =>
      ports.onTrouble('failed to retry dead letters', error);
    this.rounds = new PeriodicTask(
      ports.clock,
      resumeIntervalMs,
      () => this.resumeAfterSkips(),
      onTrouble,
    );
  }

  /** Returns the dead letters in the given state, oldest first. */
  async list(
    limit: number,
    state: DeadLetterState = 'waiting',
  ): Promise<readonly StoredDeadLetter[]> {
    const letters = await typeOrmRepositoryForSession(this.ports.database, DeadLetterEntity);
    return letters.find({ where: { state }, order: { id: 'ASC' }, take: limit });
  }

  async show(id: number): Promise<StoredDeadLetter | null> {
    const letters = await typeOrmRepositoryForSession(this.ports.database, DeadLetterEntity);
    return letters.findOneBy({ id });
  }

  /**
   * Starts a background task that retries a record's remaining dead letters after an operator has
   * skipped an earlier dead letter of that record.
   */
  start(): void {
    this.rounds.start();
  }

  async stop(): Promise<void> {
    await this.rounds.stop();
  }

  /**
   * Retries all waiting dead letters of the record to which `letter` belongs. Passes the changes to
   * the projection's handler in order and writes their rows in one transaction. Returns the number
   * of changes. If the handler throws, nothing is written and the promise rejects.
   */
  retry(letter: StoredDeadLetter, actor: string): Promise<number> {
    return this.ports.processor.exclusive(() => this.replay(letter, actor));
  }

  /**
   * Discards a dead letter without calling the projection's handler. The record's SQL rows then
   * stay out of date until the record changes again, and table verification reports them as
   * differences. Only the oldest unresolved dead letter of a record can be skipped. For any other,
   * this method does nothing and returns false.
   */
  skip(letter: StoredDeadLetter, actor: string): Promise<boolean> {
    const { database, processor } = this.ports;
    return processor.exclusive(async () => {
      this.versionOf(letter);
      const letters = await this.unapplied(letter);
      const [oldest, ...later] = letters.filter(({ state }) => state === 'waiting');
      if (oldest?.id !== letter.id) return false;
      const work = async (session: SqlSession): Promise<void> => {
        await resolveLetters(session, [letter.id], 'skipped', actor);
        await setReason(session, later, PREVIOUS_CHANGE_SKIPPED_REASON);
      };
      return database.transaction(work, { durable: true }).then(
        () => true,
        (error: unknown) => {
          if (error instanceof FencedError) return false;
          throw error;
        },
      );
    });
  }

  /**
   * Retries the remaining dead letters of each record for which an operator has skipped an earlier
   * dead letter. If the projection's handler throws or PostgreSQL rejects the rows, the error is
   * stored as the dead letters' failure reason.
   */
  private async resumeAfterSkips(): Promise<void> {
    const { database, processor } = this.ports;
    const letters = await typeOrmRepositoryForSession(database, DeadLetterEntity);
    const onePerRecord = await letters
      .createQueryBuilder()
      .distinctOn(['projection', 'version', 'kind', 'namespace', 'record_key'])
      .where({ state: 'waiting', reason: PREVIOUS_CHANGE_SKIPPED_REASON })
      .getMany();
    for (const letter of onePerRecord) {
      const isOurs = this.ports.writes?.(asPartitionId(letter.partition)) !== false;
      if (!isOurs || !this.find(letter)) continue;
      await processor.exclusive(async () => {
        try {
          await this.replay(letter, 'metad');
        } catch (error) {
          if (!(error instanceof HandlerFailure) && classifySqlError(error) !== 'badData')
            throw error;
          await setReason(database, await this.unapplied(letter), describeFailure(error));
        }
      });
    }
  }

  /**
   * Applies a record's waiting dead letters. Must be called while the projection processor has no
   * write in progress. If another node writes the same rows or resolves the same dead letters
   * meanwhile, this method reloads the checkpoints and tries again.
   */
  private async replay(letter: StoredDeadLetter, actor: string): Promise<number> {
    const version = this.versionOf(letter);
    for (let attempt = 1; ; attempt += 1) {
      const letters = await this.unapplied(letter);
      const waiting = letters.filter(({ state }) => state === 'waiting');
      try {
        await this.write(version, waiting, letters[0]?.change.before ?? null, actor);
        version.parked.delete(recordKey(letter.change));
        return waiting.length;
      } catch (error) {
        if (!(error instanceof FencedError) || attempt === attemptsMax) throw error;
        await reloadProjectionCursors(
          this.ports.database,
          [version],
          [asPartitionId(letter.partition)],
        );
      }
    }
  }

  /**
   * Passes the changes in dead letters to the projection's handler and commits the resulting rows.
   * `before` is the state of the record that the SQL tables currently show. Rejects with
   * `FencedError` if another node has committed a conflicting write.
   */
  private async write(
    version: ProjectionVersion,
    letters: readonly StoredDeadLetter[],
    before: RecordChange['before'],
    actor: string,
  ): Promise<void> {
    const batch = this.ports.processor.createBatch();
    for (const [at, letter] of letters.entries()) {
      const cursor = version.cursors.get(asPartitionId(letter.partition));
      if (!cursor)
        throw new Error(
          `cannot retry the dead letter: this node has no checkpoint for partition ${letter.partition}`,
        );
      const change = at === 0 ? { ...letter.change, before } : letter.change;
      // A dead letter stores a single change, so the handler does not see the other changes of the
      // same log entry.
      const entry = { ...letter.entry, changes: [change], prolonged: [] };
      try {
        batch.applyChange(version, cursor, change, entry);
      } catch (error) {
        throw new HandlerFailure(version, cursor.partition, entry, change, error);
      }
    }
    const ids = letters.map((letter) => letter.id);
    await writeBatch(this.ports, prepareRowBatchForWrite(batch), (session) =>
      resolveLetters(session, ids, 'retried', actor),
    );
  }

  /**
   * Returns a record's dead letters whose changes are missing from the SQL tables, oldest first.
   * These are all dead letters after the last one that was retried successfully. Those that an
   * operator skipped come before those that are still unresolved.
   */
  private async unapplied(letter: StoredDeadLetter): Promise<readonly StoredDeadLetter[]> {
    const { projection, version, kind, namespace } = letter;
    const letters = await typeOrmRepositoryForSession(this.ports.database, DeadLetterEntity);
    const all = await letters.find({
      where: { projection, version, kind, namespace, recordKey: letter.recordKey },
      order: { id: 'ASC' },
    });
    return all.slice(all.findLastIndex(({ state }) => state === 'retried') + 1);
  }

  private find({ projection, version }: StoredDeadLetter): ProjectionVersion | undefined {
    const { versions } = this.ports.processor;
    return versions.find((found) => found.name === projection && found.version === version);
  }

  private versionOf(letter: StoredDeadLetter): ProjectionVersion {
    const found = this.find(letter);
    if (found) return found;
    const { projection, version } = letter;
    throw new Error(
      `version ${version} of ${projection} is not live, so its dead letters cannot be retried or skipped`,
    );
  }
}

async function resolveLetters(
  session: SqlSession,
  ids: readonly number[],
  state: 'retried' | 'skipped',
  actor: string,
): Promise<void> {
  const letters = await typeOrmRepositoryForSession(session, DeadLetterEntity);
  const { affected } = await letters.update(
    { id: Any(ids), state: 'waiting' },
    { state, decidedBy: actor, decidedAt: currentDatabaseTimeSql },
  );
  if (affected !== ids.length)
    throw new FencedError('another node has already retried or skipped the dead letters');
}

async function setReason(
  session: SqlSession,
  letters: readonly StoredDeadLetter[],
  reason: string,
): Promise<void> {
  const repository = await typeOrmRepositoryForSession(session, DeadLetterEntity);
  await repository.update({ id: Any(letters.map(({ id }) => id)), state: 'waiting' }, { reason });
}
