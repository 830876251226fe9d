import type { PartitionId } from '@metad/foundation';
import { reloadProjectionCursors } from '../checkpoint/checkpoint-store.js';
import type { Checkpoint, ProjectionCursor } from '../checkpoint/checkpoint.js';
import type { SqlSession } from '../postgres/sql-database.js';
import { ProjectionVersion } from '../processor/projection-version.js';
import type { DeferredIndexes } from './deferred-indexes.js';
import type { IndexCopier } from './index-copier.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import type { RangeChecksums } from './range-checksums.js';
import type { RebuildLoader } from './rebuild-loader.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import type { RebuildTargets } from './rebuild-targets.js';
import { AheadOfLiveError, NodeBehindError, type RebuildWriter } from './rebuild-writer.js';
import { countDifferingRows, type TableSwitch } from './replaced-rows.js';
import { activateProjectionVersion } from './version-catalog.js';

/** The comparison of the new tables with the tables that they replace. */
interface Comparison {
  readonly tables: TableSwitch;
  /** Null if the checkpoints may differ only because history was trimmed differently. */
  readonly areCheckpointsEqual: boolean | null;
}

/** The version that a switch replaces, and the checkpoints that both versions have reached. */
interface RunningVersion {
  readonly version: number;
  readonly checkpoints: ReadonlyMap<PartitionId, Checkpoint>;
}

/** The last step of a rebuild: switches queries to the new tables, and compares both versions. */
export class RebuildSwitcher {
  /** Null before the switch, and if the versions were not compared. */
  private comparison: Comparison | null = null;

  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
    private readonly targets: RebuildTargets,
    private readonly writer: RebuildWriter,
    private readonly loader: RebuildLoader,
    private readonly indexes: DeferredIndexes,
    private readonly copier: IndexCopier,
  ) {}

  /**
   * Switches queries to the rebuilt tables. With the writers of the live tables blocked, it
   * advances the new tables to exactly the live checkpoints, compares the row digests, and
   * redirects the SQL views. Only that last step blocks queries. If a long query holds a lock on
   * the views, the writers resume and the switch is retried.
   *
   * Returns whether the old and new checkpoints were equal, or null if they were not compared.
   * Equal checkpoints do not prove that the stored rows are equal; see `countDifferingRows`.
   *
   * The projection's writers, and all projections on this node, wait for about as long as the last
   * pass took, plus about a dozen round trips to the database. Queries wait for the last two of
   * these. Wrong rows in the replaced tables do not prevent the switch.
   */
  activate(): Promise<boolean | null> {
    const { processor, database } = this.ports;
    let wasJoined = false;
    return this.writer.withRetry(async () => {
      // On PGlite, the rebuild writes inside the transaction that switches the tables. If an
      // earlier attempt failed, those writes were rolled back, so reload the checkpoints.
      if (wasJoined) await this.writer.loadCheckpoints();
      await this.indexes.analyzeOnce();
      // Indexes are absent if the job skipped `verify`, or if the database has lost commits since.
      await this.indexes.createAll(() => this.loader.drainBacklog());
      // A load from current records and a verification can take the new tables beyond the live ones.
      const outcome = await this.targets.waitForRunningVersion(
        new Map([...this.version.cursors].map(([partition, { index }]) => [partition, index])),
      );
      // The administrator's indexes come last, so that one which was added during the job is found.
      do await this.loader.catchUp();
      while (await this.copier.copyAll(() => this.loader.drainBacklog()));
      return processor.exclusive(async () => {
        let comparison = null as Comparison | null;
        await activateProjectionVersion(database, this.version, async (session, inUse) => {
          wasJoined = session.isExclusive === true;
          const running = await this.catchUpWithLive(session, inUse, outcome === 'stalled');
          if (running && this.options.compareWithLive !== false) comparison = this.compare(running);
          await this.copier.exchangeNames(session);
        });
        processor.replace(this.version);
        this.writer.backlog.release();
        this.comparison = comparison;
        return comparison?.areCheckpointsEqual ?? null;
      });
    });
  }

  /**
   * Returns the number of rows in which the tables that `activate` replaced differ from the rebuilt
   * tables, or null if the two cannot be compared.
   */
  async countDifferingRows(checksums: RangeChecksums): Promise<number | null> {
    const { comparison } = this;
    if (comparison === null) return null;
    const { source, database, clock } = this.ports;
    const horizonOf = (partition: PartitionId): number => source.horizon(partition).index;
    return this.throttle.runScan((turn) =>
      countDifferingRows(
        { source, database, clock, turn },
        comparison.tables,
        horizonOf,
        checksums,
      ),
    );
  }

  /**
   * Advances the rebuilt tables to the checkpoints of the running version, whose writers are
   * blocked, and returns that version. Returns null if there is none: the live version is absent,
   * has stopped on this node, or has stopped advancing before it reached the rebuilt tables.
   */
  private async catchUpWithLive(
    session: SqlSession,
    inUse: number | null,
    isLiveStalled: boolean,
  ): Promise<RunningVersion | null> {
    const partitions = this.ports.partitions();
    const live = this.targets.findLiveVersion();
    // Another node has just switched the projection to a different table version. Retry, because
    // this node will start using that version shortly.
    if (inUse !== null && inUse !== live?.version)
      throw new NodeBehindError(
        `another node has just switched the projection to table version ${inUse}`,
      );
    if (live) await reloadProjectionCursors(session, [live], partitions);
    // Copy the live tables' log positions now. A checkpoint poll that is already running could
    // overwrite them with older values.
    const cursors = live && !live.fault ? [...live.cursors.values()] : [];
    const checkpoints = new Map(cursors.map((cursor) => [cursor.partition, cursor.checkpoint()]));
    const targets = new Map(
      partitions.map((one) => [one, checkpoints.get(one)?.index ?? this.targets.current(one)]),
    );
    const ahead = [...checkpoints].find(
      ([partition, { index }]) => (this.version.cursors.get(partition)?.index ?? 0) > index,
    );
    if (ahead && !isLiveStalled) throw new AheadOfLiveError(ahead[0]);
    await this.writer.replay(targets, { name: 'switch', session }, async () => {
      // PostgreSQL ends a transaction that stays idle, and the batches use other connections.
      if (!session.isExclusive) await session.run({ text: 'SELECT 1' });
    });
    return live && checkpoints.size > 0 && !ahead ? { version: live.version, checkpoints } : null;
  }

  private compare(running: RunningVersion): Comparison {
    const digests = new Map(
      [...this.version.cursors].map(([partition, { index, digest }]) => [
        partition,
        { index, digest: digest.clone() },
      ]),
    );
    const replaced = new ProjectionVersion(this.version.definition, running.version);
    const tables = { replaced, rebuilt: this.version, digests };
    const areCheckpointsEqual = this.compareCheckpoints(running.checkpoints);
    return { tables, areCheckpointsEqual };
  }

  private compareCheckpoints(
    liveCheckpoints: ReadonlyMap<PartitionId, Checkpoint>,
  ): boolean | null {
    const different = [...this.version.cursors.values()].filter((cursor: ProjectionCursor) => {
      const other = liveCheckpoints.get(cursor.partition);
      return other?.index !== cursor.index || !other.digest.equals(cursor.digest);
    });
    if (different.length === 0) return true;
    // Two correct history tables have different digests while they are trimmed differently.
    const isHistory = this.version.definition.handler.rowsOf === undefined;
    const isTrimmed = different.every((one) => this.ports.source.horizon(one.partition).index > 0);
    return isHistory && isTrimmed ? null : false;
  }
}
