import { asPartitionId, asRaftTerm } from '@metad/foundation';
import type { PartitionId, Term } from '@metad/foundation';
import { ByteReader, ByteWriter, readSnapshotMeta, writeSnapshotMeta } from '../../codec/index.js';
import type { StoredSnapshot } from '../../storage/snapshot-port.js';
import { FRAME_KIND, FRAME_VERSION } from '../frame/round-frame.js';

/**
 * A request from the leader in a snapshot transfer. `offer` identifies the snapshot and asks how
 * many chunks the receiver already has. `chunk` sends the next chunk, and `finish` tells the
 * receiver to install the snapshot.
 *
 * Because each step is a separate request, an interrupted transfer can resume with a new `offer`,
 * and other traffic passes between the chunks.
 */
export type SnapshotTransferRequest =
  | { readonly op: 'offer'; readonly partition: PartitionId; readonly snapshot: StoredSnapshot }
  | {
      readonly op: 'chunk';
      readonly partition: PartitionId;
      readonly checksum: number;
      readonly chunk: number;
      /** The chunk's data, which is valid only until the frame handler returns. */
      readonly bytes: Uint8Array;
    }
  | {
      readonly op: 'finish';
      readonly partition: PartitionId;
      readonly checksum: number;
      /** The Raft term of the leader that sends the snapshot. */
      readonly term: Term;
    };

/** The receiver's reply in a snapshot transfer: the next chunk that it wants, or a rejection. */
export type SnapshotTransferReply =
  | { readonly status: 'refused'; readonly next: number }
  | {
      readonly status: 'next';
      readonly next: number;
      /** The number of chunks that the sender may have in flight. */
      readonly chunksInFlightMax: number;
    };

const OPS = ['offer', 'chunk', 'finish'] as const;

export function encodeSnapshotTransferRequest(request: SnapshotTransferRequest): Uint8Array {
  const writer = new ByteWriter(request.op === 'chunk' ? request.bytes.length + 64 : 512);
  writer.u8(FRAME_KIND.snapshot);
  writer.u8(FRAME_VERSION);
  writer.u8(OPS.indexOf(request.op));
  writer.varint(request.partition);
  switch (request.op) {
    case 'offer':
      writeSnapshotMeta(writer, request.snapshot.meta);
      writer.varint(request.snapshot.bytes);
      writer.varint(request.snapshot.chunks);
      writer.u32(request.snapshot.checksum);
      break;
    case 'chunk':
      writer.u32(request.checksum);
      writer.varint(request.chunk);
      writer.bytes(request.bytes);
      break;
    case 'finish':
      writer.u32(request.checksum);
      writer.varint(request.term);
      break;
  }
  return writer.view();
}

/** Decodes a snapshot transfer request. Throws `DecodeError` if it is malformed. */
export function decodeSnapshotTransferRequest(frame: Uint8Array): SnapshotTransferRequest {
  const reader = new ByteReader(frame, 1);
  if (reader.u8() !== FRAME_VERSION) reader.fail('unsupported frame version');
  const op = OPS[reader.u8()] ?? reader.fail('an unknown snapshot request');
  const partition = asPartitionId(reader.varint());
  switch (op) {
    case 'offer': {
      const meta = readSnapshotMeta(reader);
      const bytes = reader.varint();
      const chunks = reader.varint();
      return { op, partition, snapshot: { meta, bytes, chunks, checksum: reader.u32() } };
    }
    case 'chunk': {
      const checksum = reader.u32();
      const chunk = reader.varint();
      return { op, partition, checksum, chunk, bytes: reader.bytesView() };
    }
    case 'finish': {
      const checksum = reader.u32();
      return { op, partition, checksum, term: asRaftTerm(reader.varint()) };
    }
  }
}

export function encodeSnapshotTransferReply(answer: SnapshotTransferReply): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(FRAME_KIND.snapshot);
  writer.u8(FRAME_VERSION);
  writer.u8(answer.status === 'next' ? 0 : 1);
  writer.varint(answer.next);
  if (answer.status === 'next') writer.varint(answer.chunksInFlightMax);
  return writer.view();
}

/** Decodes the reply to a snapshot transfer request. Throws `DecodeError` if it is malformed. */
export function decodeSnapshotTransferReply(frame: Uint8Array): SnapshotTransferReply {
  const reader = new ByteReader(frame);
  if (reader.u8() !== FRAME_KIND.snapshot) reader.fail('not a snapshot answer');
  if (reader.u8() !== FRAME_VERSION) reader.fail('unsupported frame version');
  const status = reader.u8() === 0 ? 'next' : 'refused';
  const next = reader.varint();
  if (status === 'refused') return { status, next };
  return { status, next, chunksInFlightMax: reader.varint() };
}
