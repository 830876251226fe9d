import { asNodeName, type NodeName } from '@metad/foundation';
import { ByteReader, DecodeError } from '../codec/index.js';
import { FrameSigner, FRAME_SIGNATURE_BYTES } from './frame-signer.js';
import type { FrameRejectionReason } from './transport-counters.js';

/**
 * The wire format of the envelope around a frame's content:
 *
 *     magic u16 · version u8 · flags u8 · counter f64 · answered counter f64
 *     cluster · incarnation · sender · its disk · receiver   (each: length u8, bytes)
 *     content
 *     signature, 32 bytes, over all of the above  (only if flagged)
 *
 * The counter increases by one with every request from a sender to a receiver. A reply repeats its
 * request's counter, so it cannot be replayed or matched to another request.
 */
const MAGIC = 0x444d; // The ASCII letters 'MD', read as a little-endian 16-bit number.
const VERSION = 1;
const FLAG_SEALED = 1;
const FLAG_ANSWER = 2;
/**
 * Flag on an empty reply. It tells the sender that the request was rejected as a possible replay
 * because of its sequence counter. The sender must retry with a counter above the reply's `counter`
 * field.
 */
const FLAG_COUNTER_REFUSED = 4;
const COUNTER_AT = 4;
const ANSWERED_AT = 12;
const FIXED_BYTES = 20;
const NAME_BYTES_MAX = 64;

/** Maximum number of bytes that an envelope adds to a frame's content. */
export const ENVELOPE_OVERHEAD_BYTES_MAX =
  FIXED_BYTES + 5 * (NAME_BYTES_MAX + 1) + FRAME_SIGNATURE_BYTES;

interface EnvelopeOptions {
  readonly cluster: string;
  readonly self: NodeName;
  /** The random id that identifies this node's data directory. */
  readonly disk: string;
  /**
   * Returns the cluster's incarnation id, which changes when the cluster is restored. Frames with a
   * different id are rejected. An empty string means that the id is unknown, and disables that
   * check.
   */
  readonly incarnation: () => string;
  /**
   * Returns true if `node` is a cluster member and `disk` is the id of its registered data
   * directory. The transport rejects frames from all other senders.
   */
  readonly isMember: (node: NodeName, disk: string) => boolean;
  readonly secrets: readonly string[];
}

type EnvelopeKind = 'request' | 'answer' | 'counterRefused';

export interface DecodedEnvelope {
  readonly kind: EnvelopeKind;
  readonly from: NodeName;
  readonly counter: number;
  readonly answered: number;
  /** The frame's content, as a view of the received bytes. */
  readonly content: Uint8Array;
}

/** Wraps outgoing content in envelopes, and validates and unwraps incoming envelopes. */
export class EnvelopeCodec {
  readonly seal: FrameSigner;
  private readonly headers = new Map<NodeName, { readonly incarnation: string; names: Buffer }>();
  private readonly reader = new ByteReader(new Uint8Array(0));

  constructor(private readonly options: EnvelopeOptions) {
    this.seal = new FrameSigner(options.secrets);
    for (const name of [options.cluster, options.self, options.disk]) checkName(name);
  }

  /** Wraps content in an envelope and returns it in a newly allocated buffer. */
  wrap(
    to: NodeName,
    kind: EnvelopeKind,
    counter: number,
    answered: number,
    content: Uint8Array,
  ): Uint8Array {
    const names = this.namesFor(to);
    const contentAt = FIXED_BYTES + names.length;
    const sealAt = contentAt + content.length;
    const frame = Buffer.allocUnsafe(sealAt + (this.seal.isOn ? FRAME_SIGNATURE_BYTES : 0));
    frame.writeUInt16LE(MAGIC, 0);
    frame[2] = VERSION;
    frame[3] = flagsOf(kind) | (this.seal.isOn ? FLAG_SEALED : 0);
    frame.writeDoubleLE(counter, COUNTER_AT);
    frame.writeDoubleLE(answered, ANSWERED_AT);
    frame.set(names, FIXED_BYTES);
    frame.set(content, contentAt);
    if (this.seal.isOn) frame.set(this.seal.of(frame.subarray(0, sealAt)), sealAt);
    return frame;
  }

  /** Returns a copy of a signed frame with a new counter and signature. */
  renew(frame: Uint8Array, counter: number): Uint8Array {
    const renewed = Buffer.from(frame);
    renewed.writeDoubleLE(counter, COUNTER_AT);
    const sealAt = renewed.length - FRAME_SIGNATURE_BYTES;
    renewed.set(this.seal.of(renewed.subarray(0, sealAt)), sealAt);
    return renewed;
  }

  open(frame: Uint8Array): DecodedEnvelope | FrameRejectionReason {
    if (frame.length < FIXED_BYTES) return 'malformed';
    const view = Buffer.from(frame.buffer, frame.byteOffset, frame.byteLength);
    if (view.readUInt16LE(0) !== MAGIC) return 'malformed';
    if (view[2] !== VERSION) return 'version';
    const flags = view[3] ?? 0;
    const sealed = (flags & FLAG_SEALED) !== 0;
    if (this.seal.isOn && !sealed) return 'signature';
    const end = sealed ? frame.length - FRAME_SIGNATURE_BYTES : frame.length;
    if (end < FIXED_BYTES) return 'malformed';
    const from = this.openNames(frame, end);
    if (from.refusal !== null) return from.refusal;
    if (this.seal.isOn && !this.seal.matches(frame.subarray(0, end), frame.subarray(end))) {
      return 'signature';
    }
    return {
      kind: kindOf(flags),
      from: from.sender,
      counter: view.readDoubleLE(COUNTER_AT),
      answered: view.readDoubleLE(ANSWERED_AT),
      content: frame.subarray(from.contentAt, end),
    };
  }

  private openNames(
    frame: Uint8Array,
    end: number,
  ): { refusal: FrameRejectionReason | null; sender: NodeName; contentAt: number } {
    const { reader, options } = this;
    let refusal: FrameRejectionReason | null = null;
    let sender = options.self;
    try {
      reader.reset(frame, FIXED_BYTES, end);
      const cluster = readName(reader);
      const incarnation = readName(reader);
      sender = asNodeName(readName(reader));
      const disk = readName(reader);
      const receiver = readName(reader);
      const own = options.incarnation();
      if (cluster !== options.cluster) refusal = 'cluster';
      else if (receiver !== options.self) refusal = 'receiver';
      else if (!options.isMember(sender, disk)) refusal = 'sender';
      else if (own !== '' && incarnation !== '' && own !== incarnation) refusal = 'incarnation';
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      refusal = 'malformed';
    }
    return { refusal, sender, contentAt: reader.offset };
  }

  /**
   * Returns the part of the envelope header that identifies the cluster, the sender and the
   * receiver. The encoded bytes are cached for each receiver.
   */
  private namesFor(to: NodeName): Buffer {
    const incarnation = this.options.incarnation();
    const known = this.headers.get(to);
    if (known?.incarnation === incarnation) return known.names;
    const { cluster, self, disk } = this.options;
    for (const name of [incarnation, to]) checkName(name);
    const parts = [cluster, incarnation, self, disk, to].map((name) => Buffer.from(name, 'utf8'));
    const names = Buffer.concat(parts.flatMap((part) => [Buffer.from([part.length]), part]));
    this.headers.set(to, { incarnation, names });
    return names;
  }
}

function checkName(name: string): void {
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) throw new Error(`name too long: ${name}`);
}

/**
 * Reads a length-prefixed name from an envelope header. The varint string decoder can read the
 * one-byte length, because names are shorter than 128 bytes.
 */
const readName = (reader: ByteReader): string => reader.string();

function flagsOf(kind: EnvelopeKind): number {
  if (kind === 'request') return 0;
  return kind === 'answer' ? FLAG_ANSWER : FLAG_ANSWER | FLAG_COUNTER_REFUSED;
}

function kindOf(flags: number): EnvelopeKind {
  if ((flags & FLAG_ANSWER) === 0) return 'request';
  return (flags & FLAG_COUNTER_REFUSED) === 0 ? 'answer' : 'counterRefused';
}
