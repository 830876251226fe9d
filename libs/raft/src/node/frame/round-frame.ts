import { logIndex, partitionId, term } from '@metad/foundation';
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import { MARK_BYTES } from '../../codec/index.js';
import type { ByteReader, ByteWriter } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import { readMessage, writeMessage } from './message-codec.js';
import type { Ends } from './message-codec.js';

/**
 * What one node says to another in one round, for all partitions they share: a beat of the sending
 * node, then items, each a tag, a partition and its fields, up to the end of the frame. Requests
 * and replies have the same form; a frame without items is a beat, or an answer to one.
 */
export const FRAME_VERSION = 1;

/** First byte of a frame: what the rest is. */
export const FRAME_KIND = { round: 1, snapshot: 2, inquiry: 3, tail: 4 } as const;

/** What a node says about itself in every frame, and to each peer about that one. */
export interface Beat {
  /** Chosen at random when the process starts: a change tells that the node was restarted. */
  readonly boot: number;
  readonly draining: boolean;
  /** It lets one node lead everything: see `Leisure`. */
  readonly gathers: boolean;
  /** Partitions it leads, and entries per second it commits as their leader. */
  readonly leaders: number;
  readonly load: number;
  /** How far its log has come: see `NodeLog.mark`. */
  readonly mark: Uint8Array;
}

/** What a node says to one peer about that one's log. */
export interface Witness {
  /** The newest mark of the receiver that the sender has; null where it has none. */
  readonly kept: Uint8Array | null;
  /** Id of the mark of its own that the sender heard from the receiver, and has answered for. */
  readonly checked: number;
}

/** A leader tells a follower that the partition goes quiet at this term and commit. */
export interface QuietNotice {
  readonly partition: PartitionId;
  readonly term: Term;
  readonly commit: LogIndex;
}

const TAG = { message: 1, quiet: 2, awake: 3, stopped: 4 } as const;

const FLAG = { draining: 1, marked: 2, gathers: 4 } as const;

export function writeBeat(writer: ByteWriter, beat: Beat, { kept, checked }: Witness): void {
  writer.u8(FRAME_KIND.round);
  writer.u8(FRAME_VERSION);
  writer.u8(
    (beat.draining ? FLAG.draining : 0) |
      (beat.gathers ? FLAG.gathers : 0) |
      (kept === null ? 0 : FLAG.marked),
  );
  writer.u32(beat.boot);
  writer.varint(beat.leaders);
  writer.varint(Math.round(beat.load));
  writer.raw(beat.mark);
  writer.u32(checked);
  if (kept !== null) writer.raw(kept);
}

export function writeMessageItem(
  writer: ByteWriter,
  partition: PartitionId,
  message: Message,
): void {
  writer.u8(TAG.message);
  writer.varint(partition);
  writeMessage(writer, message);
}

export function writeQuietItem(writer: ByteWriter, notice: QuietNotice): void {
  writer.u8(TAG.quiet);
  writer.varint(notice.partition);
  writer.varint(notice.term);
  writer.varint(notice.commit);
}

/** A follower that could not go quiet tells its leader. */
export function writeAwakeItem(writer: ByteWriter, partition: PartitionId): void {
  writer.u8(TAG.awake);
  writer.varint(partition);
}

/** The sender's replica of this partition has stopped for good, though its node lives. */
export function writeStoppedItem(writer: ByteWriter, partition: PartitionId): void {
  writer.u8(TAG.stopped);
  writer.varint(partition);
}

/** Receives the items of a frame in the order in which they were written. */
interface RoundFrameVisitor {
  onMessage(partition: PartitionId, message: Message): void;
  onQuiet(from: Ends['from'], notice: QuietNotice): void;
  onAwake(partition: PartitionId): void;
  onStopped(from: Ends['from'], partition: PartitionId): void;
}

/** Reads the beat; the reader stands at the first item afterwards. Throws `DecodeError`. */
export function readBeat(reader: ByteReader): { beat: Beat; witness: Witness } {
  if (reader.u8() !== FRAME_KIND.round) reader.fail('not a round frame');
  if (reader.u8() !== FRAME_VERSION) reader.fail('a frame version this node does not know');
  const flags = reader.u8();
  const draining = (flags & FLAG.draining) !== 0;
  const gathers = (flags & FLAG.gathers) !== 0;
  const boot = reader.u32();
  const leaders = reader.varint();
  const load = reader.varint();
  const mark = reader.rawCopy(MARK_BYTES);
  const checked = reader.u32();
  const kept = (flags & FLAG.marked) === 0 ? null : reader.rawCopy(MARK_BYTES);
  return { beat: { boot, draining, gathers, leaders, load, mark }, witness: { kept, checked } };
}

/** Reads all items. Throws `DecodeError`; items before the fault have been visited by then. */
export function readItems(reader: ByteReader, ends: Ends, visitor: RoundFrameVisitor): void {
  while (reader.remaining > 0) {
    const tag = reader.u8();
    const partition = partitionId(reader.varint());
    if (tag === TAG.message) {
      visitor.onMessage(partition, readMessage(reader, ends));
    } else if (tag === TAG.quiet) {
      const at = term(reader.varint());
      const commit = logIndex(reader.varint());
      visitor.onQuiet(ends.from, { partition, term: at, commit });
    } else if (tag === TAG.awake) {
      visitor.onAwake(partition);
    } else if (tag === TAG.stopped) {
      visitor.onStopped(ends.from, partition);
    } else {
      reader.fail('an unknown item');
    }
  }
}
