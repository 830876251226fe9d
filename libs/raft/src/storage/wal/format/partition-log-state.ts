import { asLogIndex, asNodeName, asRaftTerm } from '@metad/foundation';
import type { LogIndex, Term } from '@metad/foundation';
import type { HardState, SnapshotMeta } from '../../../core/index.js';
import { readSnapshotMeta, writeSnapshotMeta } from '../../../codec/index.js';
import type { ByteReader, ByteWriter } from '../../../codec/index.js';
import type { DeletionStage } from '../../log-port.js';

/**
 * Values of the byte that ends the state record of a deleted partition. Other state records lack
 * the byte, so only a cluster at feature level 3, which can delete replicas, ever stores it.
 */
const DELETION_CODES = { started: 1, finished: 2 } as const;

/**
 * The metadata of a partition's log: index bounds, snapshot, hard state and damage. It is stored in
 * a partition state record (record type `standing`). A new state record is written when the
 * partition is created, takes a snapshot, is compacted, is marked corrupt or repaired, or is
 * deleted. One is also written before the segment that holds the latest state record is deleted.
 */
export interface PartitionLogState {
  readonly first: LogIndex;
  /** Term of the entry that directly precedes the first entry of the log. */
  readonly termBefore: Term;
  readonly last: LogIndex;
  readonly lastTerm: Term;
  readonly snapshot: SnapshotMeta;
  readonly hardState: HardState;
  /** Why the partition is corrupt and must not vote or lead, or null if it is intact. */
  readonly damage: string | null;
  /** Present only if the partition is deleted. The record is then the partition's tombstone. */
  readonly deletion?: DeletionStage;
}

export function writeVote(writer: ByteWriter, hardState: HardState): void {
  writer.string(hardState.vote ?? '');
}

export function readVote(reader: ByteReader, termOf: number, commit: number): HardState {
  const vote = reader.string();
  return {
    term: asRaftTerm(termOf),
    vote: vote === '' ? null : asNodeName(vote),
    commit: asLogIndex(commit),
  };
}

/**
 * Encodes the body of the log record that stores a partition's metadata. The last index and last
 * term are omitted, because the record header holds them.
 */
export function writePartitionLogState(writer: ByteWriter, standing: PartitionLogState): void {
  writer.varint(standing.first);
  writer.varint(standing.termBefore);
  writeSnapshotMeta(writer, standing.snapshot);
  writer.varint(standing.hardState.term);
  writer.varint(standing.hardState.commit);
  writeVote(writer, standing.hardState);
  writer.string(standing.damage ?? '');
  if (standing.deletion !== undefined) writer.u8(DELETION_CODES[standing.deletion]);
}

export function readPartitionLogState(
  reader: ByteReader,
  last: number,
  lastTerm: number,
): PartitionLogState {
  const first = asLogIndex(reader.varint());
  const termBefore = asRaftTerm(reader.varint());
  const snapshot = readSnapshotMeta(reader);
  const hardTerm = reader.varint();
  const commit = reader.varint();
  const hardState = readVote(reader, hardTerm, commit);
  const reason = reader.string();
  return {
    first,
    termBefore,
    last: asLogIndex(last),
    lastTerm: asRaftTerm(lastTerm),
    snapshot,
    hardState,
    damage: reason === '' ? null : reason,
    ...(reader.remaining > 0 && { deletion: readDeletionStage(reader) }),
  };
}

const readDeletionStage = (reader: ByteReader): DeletionStage =>
  reader.u8() === DELETION_CODES.finished ? 'finished' : 'started';
