import { Rounds, type Clock, type PartitionId } from '@metad/foundation';
import type { OrderedProcessor } from '../processor/processor.js';
import type { SqlDatabase } from '../postgres/sql-database.js';

interface FreshnessPorts {
  readonly database: SqlDatabase;
  readonly processor: OrderedProcessor;
  readonly clock: Clock;
  partitions(): readonly PartitionId[];
  /** Null while this node is cut off from a partition's leader, or there is none. */
  leaderOf(partition: PartitionId): string | null;
  onTrouble(reason: string, error: unknown): void;
}

const everyMs = 1_000;

/**
 * Writes into the schema how fresh its tables are, also while nothing else is written: readers in
 * SQL know of no node that they could ask.
 */
export function noteFreshness(ports: FreshnessPorts): Rounds {
  const rounds = new Rounds(
    ports.clock,
    everyMs,
    () => note(ports),
    (error) => ports.onTrouble('it was not noted how fresh the tables are', error),
  );
  rounds.start();
  return rounds;
}

/**
 * Without a leader this node may lack what others know: then it says nothing. Nor does it of tables
 * that hold less than it has written: the database may have gone back.
 */
async function note(ports: FreshnessPorts): Promise<void> {
  const { database, processor, clock } = ports;
  const isCutOff = ports.partitions().some((partition) => ports.leaderOf(partition) === null);
  if (isCutOff || processor.state !== 'running') return;
  const now = clock.now();
  const sound = processor.versions.filter(({ fault }) => fault === null);
  await database.run({
    name: 'note freshness',
    text: `INSERT INTO projection_freshness AS f (projection, version, current_at)
      SELECT n.projection, n.version, to_timestamp(n.at / 1000.0)
        FROM unnest($1::text[], $2::integer[], $3::bigint[], $4::bigint[])
          AS n(projection, version, indexes, at)
        WHERE n.indexes <= (SELECT coalesce(sum(c.index), 0) FROM projection_checkpoint c
          WHERE c.projection = n.projection AND c.version = n.version)
      ON CONFLICT (projection, version) DO UPDATE SET current_at = EXCLUDED.current_at
        WHERE f.current_at < EXCLUDED.current_at`,
    values: [
      sound.map(({ name }) => name),
      sound.map(({ version }) => version),
      sound.map(({ name }) =>
        processor.durable(name).reduce((sum, { checkpoint }) => sum + checkpoint.index, 0),
      ),
      sound.map(({ name }) => Math.floor(now - (processor.lag(name)?.lagMs() ?? 0))),
    ],
  });
}
