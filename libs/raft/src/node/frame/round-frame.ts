import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import { DURABILITY_MARK_BYTES } from '../../codec/index.js';
import type { ByteReader, ByteWriter } from '../../codec/index.js';
import type { Message } from '../../core/index.js';
import type { DiskSpace } from '../../storage/log-port.js';
import { readMessage, writeMessage } from './message-codec.js';
import type { FrameSenderAndReceiver } from './message-codec.js';

/**
 * Version of the binary format of the frames that nodes exchange.
 *
 * The main frame type, the round frame, batches the Raft messages of all partitions from one node
 * to another. It starts with the sender's status (`NodeHeartbeat`). Each following item has a type
 * tag, a partition number and its own fields. Requests and replies have the same format. A frame
 * without items is a liveness probe or the reply to such a probe.
 */
export const FRAME_VERSION = 1;

/** Values of a frame's first byte. A `service` frame is not for Raft, but for the program around it. */
export const FRAME_KIND = {
  round: 1,
  snapshot: 2,
  inquiry: 3,
  tail: 4,
  base: 5,
  delay: 6,
  service: 7,
} as const;

/**
 * The status that a node reports about itself at the start of every batch of Raft messages that it
 * sends to a peer.
 */
export interface NodeHeartbeat {
  /** A random id chosen at process start. A new value shows that the node has restarted. */
  readonly boot: number;
  readonly draining: boolean;
  /** True if the node drains because of a fault, such as a wrong clock. */
  readonly faulty: boolean;
  /** True if the node is much slower than its peers and wants no leadership. False while it drains. */
  readonly slow: boolean;
  /**
   * True if the node should lead only the partitions that no other node can, because it is outside
   * the leader zones. False while it drains or is slow.
   */
  readonly standby: boolean;
  /**
   * True if the node has spare CPU and therefore agrees that a single node should lead all
   * partitions. See `LoadMonitor`.
   */
  readonly gathers: boolean;
  readonly diskSpace: DiskSpace;
  /** True if the node has no memory for more data. */
  readonly memoryFull: boolean;
  /** Number of partitions that the node leads. `load` is their total entries per second. */
  readonly leaders: number;
  readonly load: number;
  /**
   * A token that identifies the latest write to the node's write-ahead log. Peers store the token
   * and send it back, so that the node can detect lost writes. See `NodeLogWriter.mark`.
   */
  readonly mark: Uint8Array;
}

/**
 * The part of a frame header that lets a node detect that its disk was rolled back. Each node sends
 * back the last log mark (a token that identifies a write to the write-ahead log) that it received
 * from the other node.
 */
export interface DiskRollbackHeaderFields {
  /**
   * The token for the latest write to the receiver's log that the sender knows of, or null if it
   * knows of none. The receiver checks that its log still contains that write.
   */
  readonly kept: Uint8Array | null;
  /**
   * Acknowledges a disk rollback check. The receiver earlier sent a log mark, a token for one write
   * to the sender's write-ahead log. This field is the id of the last such mark that the sender has
   * checked against its log. The receiver may then replace that mark with a newer one.
   */
  readonly checked: number;
}

/**
 * A leader's notice to a follower that the partition is idle and will stop ticking and sending
 * heartbeats (quiesce). The follower stops too if it has the same term and commit index.
 */
export interface QuiesceNotice {
  readonly partition: PartitionId;
  readonly term: Term;
  readonly commit: LogIndex;
}

const TAG = { message: 1, quiet: 2, awake: 3, stopped: 4 } as const;

/**
 * The flags of a frame header. Every release ignores the flags that it does not know. `draining` is
 * set for every node that must get no leadership, and `slow` and `variant` give the reason: a standby
 * node is a variant of a slow one, and a faulty node is a variant of a draining one.
 */
const FLAG = { draining: 1, marked: 2, gathers: 4, slow: 8, variant: 16, memoryFull: 32 } as const;
const DISK_FLAG: Readonly<Record<DiskSpace, number>> = { enough: 0, low: 64, exhausted: 128 };

function diskSpaceOf(flags: number): DiskSpace {
  if ((flags & DISK_FLAG.exhausted) !== 0) return 'exhausted';
  return (flags & DISK_FLAG.low) === 0 ? 'enough' : 'low';
}

export function writeFrameHeader(
  writer: ByteWriter,
  beat: NodeHeartbeat,
  { kept, checked }: DiskRollbackHeaderFields,
): void {
  writer.u8(FRAME_KIND.round);
  writer.u8(FRAME_VERSION);
  writer.u8(
    (beat.draining ? FLAG.draining : 0) |
      (beat.slow ? FLAG.draining | FLAG.slow : 0) |
      (beat.standby ? FLAG.draining | FLAG.slow | FLAG.variant : 0) |
      (beat.faulty ? FLAG.draining | FLAG.variant : 0) |
      (beat.gathers ? FLAG.gathers : 0) |
      (beat.memoryFull ? FLAG.memoryFull : 0) |
      DISK_FLAG[beat.diskSpace] |
      (kept === null ? 0 : FLAG.marked),
  );
  writer.u32(beat.boot);
  writer.varint(beat.leaders);
  writer.varint(Math.round(beat.load));
  writer.raw(beat.mark);
  writer.u32(checked);
  if (kept !== null) writer.raw(kept);
}

export function writeRaftMessageToFrame(
  writer: ByteWriter,
  partition: PartitionId,
  message: Message,
): void {
  writer.u8(TAG.message);
  writer.varint(partition);
  writeMessage(writer, message);
}

export function writeQuiesceNotice(writer: ByteWriter, notice: QuiesceNotice): void {
  writer.u8(TAG.quiet);
  writer.varint(notice.partition);
  writer.varint(notice.term);
  writer.varint(notice.commit);
}

/**
 * Encodes a follower's request that the leader of an idle partition resume heartbeats and
 * replication, because the follower is not up to date.
 */
export function writeWakePartitionNotice(writer: ByteWriter, partition: PartitionId): void {
  writer.u8(TAG.awake);
  writer.varint(partition);
}

/**
 * Encodes a notice that this node's replica of a partition has stopped permanently, although the
 * node itself is still running.
 */
export function writeReplicaStoppedNotice(writer: ByteWriter, partition: PartitionId): void {
  writer.u8(TAG.stopped);
  writer.varint(partition);
}

/** Receives the items of a frame in the order in which they were written. */
interface RoundFrameVisitor {
  onMessage(partition: PartitionId, message: Message): void;
  onQuiet(from: FrameSenderAndReceiver['from'], notice: QuiesceNotice): void;
  onAwake(partition: PartitionId): void;
  onStopped(from: FrameSenderAndReceiver['from'], partition: PartitionId): void;
}

/** Reads a frame's header and leaves the reader at the first item. Throws `DecodeError`. */
export function readFrameHeader(reader: ByteReader): {
  beat: NodeHeartbeat;
  witness: DiskRollbackHeaderFields;
} {
  if (reader.u8() !== FRAME_KIND.round) reader.fail('not a round frame');
  if (reader.u8() !== FRAME_VERSION) reader.fail('unsupported frame version');
  const flags = reader.u8();
  const isVariant = (flags & FLAG.variant) !== 0;
  const standby = (flags & FLAG.slow) !== 0 && isVariant;
  const slow = (flags & FLAG.slow) !== 0 && !isVariant;
  const draining = (flags & FLAG.draining) !== 0 && !slow && !standby;
  const faulty = draining && isVariant;
  const gathers = (flags & FLAG.gathers) !== 0;
  const diskSpace = diskSpaceOf(flags);
  const memoryFull = (flags & FLAG.memoryFull) !== 0;
  const boot = reader.u32();
  const leaders = reader.varint();
  const load = reader.varint();
  const mark = reader.rawCopy(DURABILITY_MARK_BYTES);
  const checked = reader.u32();
  const kept = (flags & FLAG.marked) === 0 ? null : reader.rawCopy(DURABILITY_MARK_BYTES);
  return {
    beat: {
      boot,
      draining,
      faulty,
      slow,
      standby,
      gathers,
      diskSpace,
      memoryFull,
      leaders,
      load,
      mark,
    },
    witness: { kept, checked },
  };
}

/**
 * Passes each item of a frame to the visitor. Throws `DecodeError` at a malformed item, after the
 * earlier items have been delivered.
 */
export function readFrameItems(
  reader: ByteReader,
  ends: FrameSenderAndReceiver,
  visitor: RoundFrameVisitor,
): void {
  while (reader.remaining > 0) {
    const tag = reader.u8();
    const partition = asPartitionId(reader.varint());
    if (tag === TAG.message) {
      visitor.onMessage(partition, readMessage(reader, ends));
    } else if (tag === TAG.quiet) {
      const at = asRaftTerm(reader.varint());
      const commit = asLogIndex(reader.varint());
      visitor.onQuiet(ends.from, { partition, term: at, commit });
    } else if (tag === TAG.awake) {
      visitor.onAwake(partition);
    } else if (tag === TAG.stopped) {
      visitor.onStopped(ends.from, partition);
    } else {
      reader.fail('unknown frame item tag');
    }
  }
}
