import { TransferWindow, type LogIndex, type NodeName, type PartitionId } from '@metad/foundation';
import { DecodeError } from '../../codec/index.js';
import type { ConfState } from '../../core/index.js';
import { SnapshotCorruption } from '../../storage/snapshot-port.js';
import {
  decodeBaseChunk,
  decodeBaseChunkRequest,
  encodeBaseChunk,
  encodeBaseChunkRequest,
  type BaseChunk,
  type BaseChunkRequest,
} from '../frame/base-frame.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';

/** A base snapshot that a peer has, with its first chunk. */
export interface BaseOffer {
  readonly peer: NodeName;
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly head: BaseChunk;
}

/** Copies base snapshots between nodes. The node that lacks a base requests its chunks. */
export class BaseTransfer {
  constructor(
    private readonly options: RaftNodeOptions,
    private readonly limits: NodeLimits,
  ) {}

  /** Answers a peer's request for a chunk. A malformed request gets no reply. */
  onFrame(frame: Uint8Array, respond: (reply: Uint8Array) => void): void {
    try {
      void this.readChunk(decodeBaseChunkRequest(frame))
        .catch(() => null)
        .then((chunk) => respond(encodeBaseChunk(chunk)));
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
    }
  }

  /** Resolves with null if the peer has no snapshot at `index`, or does not answer. */
  async findOffer(
    peer: NodeName,
    partition: PartitionId,
    index: LogIndex,
  ): Promise<BaseOffer | null> {
    const head = await this.ask(peer, { partition, index, chunk: 0 });
    return head && { peer, partition, index, head };
  }

  /** Stores the offered base durably. Resolves with false if the peer stops supplying it. */
  async fetch(offer: BaseOffer, conf: ConfState): Promise<boolean> {
    const { partition, index, head } = offer;
    try {
      const meta = { index, term: head.term, conf };
      await this.options.snapshots.write(partition, meta, this.chunksOf(offer));
      return true;
    } catch (error) {
      if (error instanceof TransferInterrupted) return false;
      throw error;
    }
  }

  private async *chunksOf({ peer, partition, index, head }: BaseOffer): AsyncGenerator<Uint8Array> {
    yield head.bytes;
    const fetch = async (chunk: number): Promise<Uint8Array> => {
      const next = await this.ask(peer, { partition, index, chunk });
      if (next?.checksum !== head.checksum) throw new TransferInterrupted();
      return next.bytes;
    };
    const bytes = this.limits.snapshotChunkBytes;
    function* requests() {
      for (let chunk = 1; chunk < head.chunks; chunk += 1)
        yield { bytes, send: () => fetch(chunk) };
    }
    yield* new TransferWindow(this.options.clock).pipeline(requests());
  }

  private async readChunk({
    partition,
    index,
    chunk,
  }: BaseChunkRequest): Promise<BaseChunk | null> {
    const { snapshots } = this.options;
    const stored = snapshots.newestUpTo(partition, index);
    if (stored?.meta.index !== index) return null;
    try {
      const bytes = await snapshots.readChunk(partition, index, chunk);
      const { meta, chunks, checksum } = stored;
      return bytes && { term: meta.term, chunks, checksum, bytes };
    } catch (error) {
      if (error instanceof SnapshotCorruption) snapshots.markDamaged(partition, index, error);
      throw error;
    }
  }

  private async ask(peer: NodeName, request: BaseChunkRequest): Promise<BaseChunk | null> {
    const frame = encodeBaseChunkRequest(request);
    const reply = await new Promise<Uint8Array | null>((resolve) => {
      // The transport may reuse the buffer of a reply after the callback has returned.
      this.options.transport.request(peer, frame, 2 * this.limits.electionMs, (_failure, answer) =>
        resolve(answer && new Uint8Array(answer)),
      );
    });
    try {
      return reply && decodeBaseChunk(reply);
    } catch (error) {
      if (error instanceof DecodeError) return null;
      throw error;
    }
  }
}

class TransferInterrupted extends Error {}
