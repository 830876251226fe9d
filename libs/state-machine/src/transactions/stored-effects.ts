import { hashContent, type ContentHash } from '@metad/eventsourcing';
import { parseJson } from '@metad/foundation';
import type { PartEffects } from './part-effects.js';

/** The fields in which a snapshot stores the effects of a part. */
export interface SerializedEffects {
  /** The `PartEffects` as JSON. */
  readonly effects: string;
  readonly effectsHash: ContentHash;
}

/**
 * Holds the effects of an open part. Most parts end before a snapshot, a digest or the limit on their
 * size needs them as JSON, so they are serialized on demand.
 *
 * A commit must read the same values with or without a snapshot. Effects that JSON would alter, which
 * only a compiled kind should produce, are therefore serialized at once.
 */
export class StoredEffects {
  /** An upper bound of `bytes`. It depends on the replica, so it must not affect any result. */
  readonly bytesMax: number;
  private exactBytes: number | undefined;

  constructor(private content: PartEffects | SerializedEffects) {
    const bound = 'effects' in content ? Infinity : jsonBytesMax(content);
    this.bytesMax = bound === Infinity ? this.bytes : bound;
  }

  /** The size of the effects as JSON. */
  get bytes(): number {
    return (this.exactBytes ??= Buffer.byteLength(this.serialize().effects));
  }

  read(): PartEffects {
    const { content } = this;
    return 'effects' in content ? (parseJson(content.effects) as PartEffects) : content;
  }

  serialize(): SerializedEffects {
    const { content } = this;
    if ('effects' in content) return content;
    return (this.content = { effects: JSON.stringify(content), effectsHash: hashContent(content) });
  }
}

/** The length of an escape sequence such as `\u0000`. */
const bytesPerCharacterMax = 6;
/** Enough for the longest number, and for the punctuation around any value and its name. */
const bytesPerValueMax = 32;

/** Returns an upper bound of a value's size as JSON, or Infinity if JSON would alter the value. */
function jsonBytesMax(value: unknown): number {
  let bytes = bytesPerValueMax;
  if (typeof value === 'string') return bytes + value.length * bytesPerCharacterMax;
  if (value === null || typeof value === 'boolean') return bytes;
  if (typeof value !== 'object')
    return Number.isFinite(value) && !Object.is(value, -0) ? bytes : Infinity;
  if (Array.isArray(value)) {
    for (const item of value) bytes += jsonBytesMax(item);
    return bytes;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return Infinity;
  for (const name in value) {
    const member = (value as Record<string, unknown>)[name];
    // Hashes and stored records also treat an undefined member as absent.
    if (member !== undefined) bytes += name.length * bytesPerCharacterMax + jsonBytesMax(member);
  }
  return bytes;
}
