/* A frame that exceeds the broker's `max_payload` is sent as several NATS messages:

       magic (2 bytes) | offset in the frame (4) | length of the frame (4) | bytes

   The magic number differs from an envelope's, so a release without fragments rejects them as
   malformed. Fragments are not signed; the signature of the joined frame covers them. */

/** The ASCII letters 'MF'. */
const MAGIC = [0x4d, 0x46] as const;
const OFFSET_AT = 2;
const LENGTH_AT = 6;
const HEADER_BYTES = 10;
/**
 * Maximum number of incomplete frames. At the limit, the oldest is discarded. A sender publishes a
 * frame's fragments without interruption, so each peer has only one frame in progress.
 */
const incompleteFramesMax = 32;

export const isFragment = (message: Uint8Array): boolean =>
  message[1] === MAGIC[1] && message[0] === MAGIC[0];

/** Splits a frame into messages of at most `messageBytesMax` bytes. */
export function* splitFrame(frame: Uint8Array, messageBytesMax: number): Generator<Uint8Array> {
  const step = messageBytesMax - HEADER_BYTES;
  if (step <= 0) return; // The broker can carry nothing, so the frame is lost.
  for (let offset = 0; offset < frame.length; offset += step) {
    const bytes = frame.subarray(offset, offset + step);
    const fragment = Buffer.allocUnsafe(HEADER_BYTES + bytes.length);
    fragment.set(MAGIC);
    fragment.writeUInt32LE(offset, OFFSET_AT);
    fragment.writeUInt32LE(frame.length, LENGTH_AT);
    fragment.set(bytes, HEADER_BYTES);
    yield fragment;
  }
}

interface IncompleteFrame {
  readonly frame: Buffer;
  received: number;
}

/**
 * Joins fragments into frames. NATS delivers the messages of one publisher in order, so a gap means
 * that a fragment was lost. The whole frame is then lost, which Raft tolerates.
 */
export class FragmentJoiner {
  private readonly incomplete = new Map<string, IncompleteFrame>();

  constructor(private readonly frameBytesMax: number) {}

  /** Adds a fragment of the frame that `key` identifies. Returns the frame once it is complete. */
  add(key: string, fragment: Uint8Array): Uint8Array | 'incomplete' | 'malformed' {
    if (fragment.length <= HEADER_BYTES) return 'malformed';
    const view = Buffer.from(fragment.buffer, fragment.byteOffset, fragment.length);
    const offset = view.readUInt32LE(OFFSET_AT);
    const length = view.readUInt32LE(LENGTH_AT);
    const bytes = view.subarray(HEADER_BYTES);
    if (length > this.frameBytesMax || offset + bytes.length > length) return 'malformed';

    const joined = offset === 0 ? this.begin(key, length) : this.incomplete.get(key);
    if (joined?.received !== offset || joined.frame.length !== length) {
      this.incomplete.delete(key);
      return 'incomplete';
    }
    joined.frame.set(bytes, offset);
    joined.received += bytes.length;
    if (joined.received < length) return 'incomplete';
    this.incomplete.delete(key);
    return joined.frame;
  }

  private begin(key: string, length: number): IncompleteFrame {
    const [oldest] = this.incomplete.keys();
    if (oldest !== undefined && this.incomplete.size >= incompleteFramesMax) {
      this.incomplete.delete(oldest);
    }
    const joined = { frame: Buffer.allocUnsafe(length), received: 0 };
    this.incomplete.set(key, joined);
    return joined;
  }
}
