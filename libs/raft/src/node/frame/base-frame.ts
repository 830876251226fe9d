import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import { ByteWriter } from '../../codec/index.js';
import { createFrameReader } from './frame-reader.js';
import { FRAME_KIND, FRAME_VERSION } from './round-frame.js';

/** Asks a peer for one chunk of its snapshot at exactly `index`. */
export interface BaseChunkRequest {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly chunk: number;
}

/** One chunk of a peer's snapshot, with the term, chunk count and checksum of the whole snapshot. */
export interface BaseChunk {
  readonly term: Term;
  readonly chunks: number;
  readonly checksum: number;
  readonly bytes: Uint8Array;
}

export function encodeBaseChunkRequest({ partition, index, chunk }: BaseChunkRequest): Uint8Array {
  const writer = new ByteWriter(32);
  writer.u8(FRAME_KIND.base);
  writer.u8(FRAME_VERSION);
  writer.varint(partition);
  writer.varint(index);
  writer.varint(chunk);
  return writer.view();
}

/** Decodes a request for a chunk of a base snapshot. Throws `DecodeError` if it is malformed. */
export function decodeBaseChunkRequest(frame: Uint8Array): BaseChunkRequest {
  const reader = createFrameReader(frame, FRAME_KIND.base);
  const partition = asPartitionId(reader.varint());
  return { partition, index: asLogIndex(reader.varint()), chunk: reader.varint() };
}

/** Encodes the reply to a `BaseChunkRequest`. Null means that the node lacks the snapshot. */
export function encodeBaseChunk(chunk: BaseChunk | null): Uint8Array {
  const writer = new ByteWriter((chunk?.bytes.length ?? 0) + 64);
  writer.u8(FRAME_KIND.base);
  writer.u8(FRAME_VERSION);
  writer.u8(chunk === null ? 0 : 1);
  if (chunk !== null) {
    writer.varint(chunk.term);
    writer.varint(chunk.chunks);
    writer.u32(chunk.checksum);
    writer.bytes(chunk.bytes);
  }
  return writer.view();
}

/** Decodes the reply to a `BaseChunkRequest`. Throws `DecodeError` if it is malformed. */
export function decodeBaseChunk(frame: Uint8Array): BaseChunk | null {
  const reader = createFrameReader(frame, FRAME_KIND.base);
  if (reader.u8() === 0) return null;
  const term = asRaftTerm(reader.varint());
  return { term, chunks: reader.varint(), checksum: reader.u32(), bytes: reader.bytesView() };
}
