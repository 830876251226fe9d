import { invariant } from '@metad/foundation';
import type { LogTime } from '@metad/foundation';
import type { KindsChange } from '@metad/kinds/rules';
import type { ClockReading } from './log-clock.js';
import {
  FEATURE_LEVELS,
  mustKnow,
  PROVED_COMMAND_LEVEL,
  UnreadableEntry,
} from './feature-level.js';
import type { MachineSettings } from './machine-settings.js';
import type { SystemCommand } from './system/system-state.js';

/**
 * Entry bytes of a user partition, version 1, little endian:
 *
 *     u8 format = 1 · u8 type · u16 feature level · f64 log time · f64 monotonic time · payload
 *
 * The payload of a command is `u8 length, namespace · u8 length, command · request body`: the
 * client's own bytes stay opaque from the door to the state machine, where they are parsed once.
 * Where it is proved who sent it, the type is another, and `u16 length, who (UTF-8)` comes first.
 * The payloads of the other types are JSON (`Payloads`): they are rare, or batched.
 */
const ENTRY_FORMAT = 1;
const HEADER_BYTES = 20;
const SLAB_BYTES = 16 * 1024;

/** Their places, from 1 on, are what an entry has of its type. */
const TYPES = [
  'command',
  'expiry',
  'renewals',
  'settings',
  'system',
  'digest',
  'kinds',
  'incarnation', // From feature level 2 on.
  'provedCommand', // From feature level 2 on.
] as const;
/** `provedCommand` is a matter of bytes: it is read as a command that says who sent it. */
type EntryType = Exclude<(typeof TYPES)[number], 'provedCommand'>;

/** What entries hold beside their stamp. */
interface Payloads {
  readonly expiry: ExpiryPayload;
  readonly renewals: RenewalsPayload;
  /** New limits for the replicated state. */
  readonly settings: MachineSettings;
  /** A command of partition 0. */
  readonly system: SystemCommand;
  readonly digest: DigestPayload;
  /** What applications have applied, as far as the partition does not know it. */
  readonly kinds: KindsChange;
  readonly incarnation: IncarnationPayload;
}

interface CommandEntry extends EntryStamp {
  readonly namespace: string;
  readonly command: string;
  /** The client's request, as received and validated. */
  readonly body: Uint8Array;
  /** Who was proved to have sent it (`provedName`). Left out below its feature level. */
  readonly provedBy?: string | null;
}

/** Times to live that the leader of `term` saw end; each is checked again when applied. */
export interface ExpiryPayload {
  readonly term: number;
  readonly records: readonly ExpiringRecord[];
}

export interface ExpiringRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  readonly version: number;
}

/** Requests of one cheap command that arrived together: one entry, an outcome for each. */
export interface RenewalsPayload {
  /** `RenewInstances`. */
  readonly command: string;
  readonly requests: readonly { readonly namespace: string; readonly body: string }[];
}

/**
 * Makes every replica note the digest of its state as of this entry, and names the one that a
 * majority had at an earlier such entry: null when that is not known.
 */
export interface DigestPayload {
  readonly agreed: StateMark | null;
}

/**
 * The partition's history goes on from here in another way than it once did. It begins a term, and
 * so gives all leases their full time again.
 */
export interface IncarnationPayload {
  /** Versions that are left out, since the history that was lost may have given them away. */
  readonly versionsSkipped: number;
}

/** The digest of a replica's state at one index. */
export interface StateMark {
  readonly index: number;
  readonly digest: string;
}

export interface EntryStamp extends ClockReading {
  /** Feature level in force when it was proposed. */
  readonly level: number;
}

export function encodeCommand(entry: CommandEntry): Uint8Array {
  const { namespace, command, body } = entry;
  const provedBy = entry.level < PROVED_COMMAND_LEVEL ? null : (entry.provedBy ?? null);
  const proofBytes = provedBy === null ? 0 : 2 + Buffer.byteLength(provedBy);
  const names = HEADER_BYTES + proofBytes;
  const start = names + 2 + namespace.length + command.length;
  invariant(namespace.length < 256 && command.length < 256, 'names fit their length byte');
  const bytes = entryBytes(start + body.length);
  writeHeader(bytes, provedBy === null ? 'command' : 'provedCommand', entry);
  if (provedBy !== null) {
    bytes.writeUInt16LE(proofBytes - 2, HEADER_BYTES);
    bytes.write(provedBy, HEADER_BYTES + 2);
  }
  bytes[names] = namespace.length;
  bytes.write(namespace, names + 1, 'latin1');
  bytes[names + 1 + namespace.length] = command.length;
  bytes.write(command, names + 2 + namespace.length, 'latin1');
  bytes.set(body, start);
  return bytes;
}

export function encodeEntry<Type extends keyof Payloads>(
  type: Type,
  stamp: EntryStamp,
  payload: Payloads[Type],
): Uint8Array {
  const text = JSON.stringify(payload);
  const bytes = entryBytes(HEADER_BYTES + Buffer.byteLength(text));
  writeHeader(bytes, type, stamp);
  bytes.write(text, HEADER_BYTES);
  return bytes;
}

/** What new entries are cut from, and how much of it is taken. */
let slab = Buffer.alloc(0);
let slabUsed = 0;

/**
 * An entry stays in the log's tail long after its neighbours in the pool of `Buffer` are gone, and
 * would keep all of their pool alive: four times its own bytes. So entries share with entries only.
 */
function entryBytes(length: number): Buffer {
  if (length * 2 > SLAB_BYTES) return Buffer.allocUnsafeSlow(length);
  if (slabUsed + length > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
    slabUsed = 0;
  }
  slabUsed += length;
  return slab.subarray(slabUsed - length, slabUsed);
}

function writeHeader(
  bytes: Buffer,
  type: (typeof TYPES)[number],
  { time, monotonic, level }: EntryStamp,
): void {
  bytes[0] = ENTRY_FORMAT;
  bytes[1] = TYPES.indexOf(type) + 1;
  bytes.writeUInt16LE(level, 2);
  bytes.writeDoubleLE(time, 4);
  bytes.writeDoubleLE(monotonic, 12);
}

/** An entry's bytes, taken apart as far as its header says. */
export interface DecodedEntry extends EntryStamp {
  readonly type: EntryType;
  /** Empty but for commands. */
  readonly namespace: string;
  readonly command: string;
  /** Who was proved to have sent a command; null where nobody was. */
  readonly provedBy: string | null;
  /** JSON text: the request of a command, the payload of other types. */
  readonly body: string;
}

/** Throws `UnreadableEntry` for what this program is too old to read. */
export function decodeEntry(
  data: Uint8Array,
  withBody: boolean,
  levels = FEATURE_LEVELS,
): DecodedEntry {
  const bytes = Buffer.isBuffer(data)
    ? data
    : Buffer.from(data.buffer, data.byteOffset, data.length);
  const type = TYPES[(bytes[1] ?? 0) - 1];
  if (bytes[0] !== ENTRY_FORMAT || type === undefined) {
    throw new UnreadableEntry(`entry format ${bytes[0]}, type ${bytes[1]}`);
  }
  const level = bytes.readUInt16LE(2);
  mustKnow(level, levels);
  const time = bytes.readDoubleLE(4) as LogTime;
  const monotonic = bytes.readDoubleLE(12);
  if (type !== 'command' && type !== 'provedCommand') {
    const body = bytes.toString('utf8', HEADER_BYTES);
    return { type, level, time, monotonic, namespace: '', command: '', provedBy: null, body };
  }
  const isProved = type === 'provedCommand';
  const names = isProved ? HEADER_BYTES + 2 + bytes.readUInt16LE(HEADER_BYTES) : HEADER_BYTES;
  const namespaceEnd = names + 1 + (bytes[names] as number);
  const commandEnd = namespaceEnd + 1 + (bytes[namespaceEnd] as number);
  return {
    type: 'command',
    level,
    time,
    monotonic,
    namespace: nameAt(bytes, names + 1, namespaceEnd),
    command: nameAt(bytes, namespaceEnd + 1, commandEnd),
    provedBy: isProved ? bytes.toString('utf8', HEADER_BYTES + 2, names) : null,
    body: withBody ? bytes.toString('utf8', commandEnd) : '',
  };
}

/** Names read last, each in a place that follows from its length and ends. */
const NAME_PLACES = 64;
const names = new Array<string>(NAME_PLACES).fill('');

/** The same few names come again and again, and records keep them: one string serves them all. */
function nameAt(bytes: Buffer, from: number, to: number): string {
  if (from >= to || to > bytes.length) return bytes.toString('latin1', from, to);
  const place = (to - from + (bytes[from] as number) * 3 + (bytes[to - 1] as number)) % NAME_PLACES;
  const known = names[place] as string;
  if (isAt(bytes, from, to, known)) return known;
  const name = bytes.toString('latin1', from, to);
  names[place] = name;
  return name;
}

function isAt(bytes: Buffer, from: number, to: number, name: string): boolean {
  if (name.length !== to - from) return false;
  for (let at = from; at < to; at += 1) {
    if (bytes[at] !== name.charCodeAt(at - from)) return false;
  }
  return true;
}
