import {
  asLogIndex,
  asPartitionId,
  asRaftTerm,
  type LogIndex,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import { ByteWriter, readConfState, writeConfState } from '../../codec/index.js';
import type { ConfState, LogPosition } from '../../core/index.js';
import { FRAME_KIND, FRAME_VERSION } from './round-frame.js';
import { createFrameReader } from './frame-reader.js';

/**
 * The answer to a recovery inquiry: a replica's term, configuration and last log position. A
 * replica that may have lost data collects these answers from the other voters before it takes part
 * in Raft again. A node that has no replica of the partition answers null.
 */
export interface ReplicaRecoveryStatusReply {
  readonly term: Term;
  readonly conf: ConfState;
  /** The log index of the membership configuration `conf`. */
  readonly confIndex: LogIndex;
  /** The log index of the latest configuration that is known to be committed. */
  readonly settledIndex: LogIndex;
  /** Index and term of the responder's last log entry. */
  readonly last: LogPosition;
  /** True if the responding replica is itself recovering. */
  readonly isDamaged: boolean;
}

export function encodeRecoveryStatusRequest(partition: PartitionId): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(FRAME_KIND.inquiry);
  writer.u8(FRAME_VERSION);
  writer.varint(partition);
  return writer.view();
}

/**
 * Decodes a status request from a replica that is recovering from data loss, and returns the id of
 * the partition concerned. Throws `DecodeError` if the request is malformed.
 */
export function decodeRecoveryStatusRequest(frame: Uint8Array): PartitionId {
  return asPartitionId(createFrameReader(frame, FRAME_KIND.inquiry).varint());
}

export function encodeRecoveryStatusReply(answer: ReplicaRecoveryStatusReply | null): Uint8Array {
  const writer = new ByteWriter(256);
  writer.u8(FRAME_KIND.inquiry);
  writer.u8(FRAME_VERSION);
  writer.u8(answer === null ? 0 : 1);
  if (answer !== null) {
    writer.varint(answer.term);
    writeConfState(writer, answer.conf);
    writer.varint(answer.last.index);
    writer.varint(answer.last.term);
    writer.u8(answer.isDamaged ? 1 : 0);
    writer.varint(answer.confIndex);
    writer.varint(answer.settledIndex);
  }
  return writer.view();
}

/**
 * Decodes a peer's answer to the status request of a recovering replica. Returns null if the peer
 * has no running replica of the partition. Throws `DecodeError` if the answer is malformed.
 */
export function decodeRecoveryStatusReply(frame: Uint8Array): ReplicaRecoveryStatusReply | null {
  const reader = createFrameReader(frame, FRAME_KIND.inquiry);
  if (reader.u8() === 0) return null;
  const at = asRaftTerm(reader.varint());
  const conf = readConfState(reader);
  const last = { index: asLogIndex(reader.varint()), term: asRaftTerm(reader.varint()) };
  const isDamaged = reader.u8() === 1;
  const confIndex = asLogIndex(reader.varint());
  const settledIndex = asLogIndex(reader.varint());
  return { term: at, conf, confIndex, settledIndex, last, isDamaged };
}
