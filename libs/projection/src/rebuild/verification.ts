import type { StoredRecord } from '@metad/eventsourcing';
import type { Clock, LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { Cursor } from '../checkpoint/checkpoint.js';
import { loadCursors } from '../checkpoint/checkpoint-store.js';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import { ProjectionVersion, type VersionedTable } from '../processor/projection-version.js';
import { Slices } from '../processor/slices.js';
import { RowDigest } from '../table/row-digest.js';
import { differingPast, type PastSource } from './differing-past.js';
import { differencesMax, differingRows, expectedRows, visitRows } from './differing-rows.js';
import type { KeyDifference } from './differing-rows.js';
import { missingIndexes } from './missing-indexes.js';
import { digestRows } from './row-scan.js';
import type { Row } from '../table/table-shape.js';

/** The state of one partition at one index, from a state machine. */
export interface RecordsAt {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: LogTime;
  /** To be gone through once, with turns of the event loop in between if it takes long. */
  readonly records: Iterable<StoredRecord>;
}

/** Where verification gets the state machine's side from. */
export interface RecordSource extends PastSource {
  recordsAt(partition: PartitionId, index: LogIndex): Promise<RecordsAt>;
}

/** One partition: three digests of the same rows at the same index, which must be equal. */
interface PartitionFinding {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly rows: number;
  /** Kept batch by batch, beside the checkpoint. */
  readonly kept: string;
  /** Of the rows that are there. */
  readonly found: string;
  /** Of the rows that the state machine's records make; null when rows tell of the past. */
  readonly machine: string | null;
  readonly equal: boolean;
}

export interface VerificationReport {
  readonly projection: string;
  readonly version: number;
  readonly equal: boolean;
  readonly partitions: readonly PartitionFinding[];
  /** The first `differencesMax` keys that differ from the state machine, or from the log. */
  readonly differences: readonly KeyDifference[];
  /** Statements that bring back the indexes which the tables lack. */
  readonly missingIndexes: readonly string[];
}

export interface VerificationPorts {
  readonly database: SqlDatabase;
  readonly source: RecordSource;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Asked every few milliseconds: resolves when the work may go on, throws what ends it. */
  turn(): Promise<void>;
}

/** Digests of the rows that the state machine's records make, and the index that they are of. */
export type MachineDigests = ReadonlyMap<
  PartitionId,
  { readonly index: LogIndex; readonly digest: RowDigest }
>;

/** The end of the last verification of each database. */
const queues = new WeakMap<SqlDatabase, Promise<unknown>>();

/**
 * Proves a version: reads its rows in one frozen view of the database, digests them, and compares
 * with the digest kept beside the checkpoint and with the state machine at the same index. Where
 * they differ, the keys are named: the records are then gone through a second time, so that a
 * version that is sound costs no hash and no memory per key. One after another: each holds a
 * connection for as long as it takes, and the writers need theirs. `known`: what need not be asked
 * of the source where the tables stand at the same index.
 */
export function verifyVersion(
  ports: VerificationPorts,
  version: ProjectionVersion,
  known: MachineDigests = new Map(),
): Promise<VerificationReport> {
  const before = queues.get(ports.database) ?? Promise.resolve();
  const verified = before.then(() => verify(ports, version, known));
  queues.set(
    ports.database,
    verified.catch(() => undefined),
  );
  return verified;
}

/** Also ends or pauses where the job does. */
class PacedSlices extends Slices {
  constructor(private readonly ports: Pick<VerificationPorts, 'clock' | 'turn'>) {
    super(ports.clock);
  }

  override async next(): Promise<void> {
    await this.ports.turn();
    await super.next();
  }
}

async function verify(
  ports: VerificationPorts,
  version: ProjectionVersion,
  known: MachineDigests,
): Promise<VerificationReport> {
  const { database, source } = ports;
  await ports.turn();
  const lacking = await missingIndexes(database, version);
  return database.transaction(
    async (session) => {
      const slices = new PacedSlices(ports);
      const cursors = await frozenCursors(session, version);
      const found = await digestRows(session, version.tables, slices);
      const partitions: PartitionFinding[] = [];
      const differences: KeyDifference[] = [];
      const isPresent = version.definition.handler.rowsOf !== undefined;
      const isPast = version.tables.every(({ shape }) => shape.writes === 'append');
      for (const cursor of cursors) {
        const { partition, index } = cursor;
        const rows = found.get(partition) ?? new RowDigest();
        const machine = isPresent ? await machineDigest(ports, version, cursor, known) : null;
        const finding = judge(cursor, rows, machine);
        partitions.push(finding);
        if (finding.equal) continue;
        const scan = { session, version, partition, slices };
        const expected = expectedRows(version, cursor, source, slices);
        if (isPresent) differences.push(...(await differingRows(scan, expected)));
        else if (isPast) differences.push(...(await differingPast(scan, source, index)));
      }
      const equal = partitions.every((finding) => finding.equal);
      return {
        projection: version.name,
        version: version.version,
        equal,
        partitions,
        differences: differences.slice(0, differencesMax),
        missingIndexes: lacking,
      };
    },
    { frozen: true },
  );
}

/** The checkpoints as of the frozen view; the version's own cursors are not touched. */
async function frozenCursors(
  session: SqlSession,
  version: ProjectionVersion,
): Promise<readonly Cursor[]> {
  const frozen = new ProjectionVersion(version.definition, version.version);
  await loadCursors(session, frozen, [], '');
  return [...frozen.cursors.values()];
}

function judge(cursor: Cursor, found: RowDigest, machine: RowDigest | null): PartitionFinding {
  const { partition, index, digest } = cursor;
  return {
    partition,
    index,
    rows: found.rows,
    kept: digest.toString(),
    found: found.toString(),
    machine: machine?.toString() ?? null,
    equal: digest.equals(found) && (machine === null || machine.equals(found)),
  };
}

async function machineDigest(
  ports: VerificationPorts,
  version: ProjectionVersion,
  { partition, index }: Cursor,
  known: MachineDigests,
): Promise<RowDigest> {
  const held = known.get(partition);
  if (held?.index === index) return held.digest;
  const { records } = await ports.source.recordsAt(partition, index);
  return digestRecords(ports, version, records);
}

/** Of the rows that records make. */
export async function digestRecords(
  ports: Pick<VerificationPorts, 'clock' | 'turn'>,
  version: ProjectionVersion,
  records: Iterable<StoredRecord>,
): Promise<RowDigest> {
  const digest = new RowDigest();
  const add = (table: VersionedTable, row: Row): void => digest.include(table, row);
  await visitRows(version, records, new PacedSlices(ports), add);
  return digest;
}
