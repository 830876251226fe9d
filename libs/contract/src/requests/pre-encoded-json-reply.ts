import { parseJson } from '@metad/foundation';

/**
 * A reply that is already encoded as JSON. Command replies are assembled from text that the state
 * machine has cached, or arrive as text from the leader, so encoding them again would be wasted.
 * The items of a page have been encoded to measure their size.
 */
export class PreEncodedJsonReply {
  constructor(
    readonly text: string,
    /** The object that `text` encodes. If it is given, `toJSON` need not parse `text`. */
    private readonly value?: object,
  ) {}

  toJSON(): unknown {
    return this.value ?? parseJson(this.text);
  }
}

/** Encodes a controller's return value as JSON. */
export const encodeJson = (value: unknown): string =>
  value instanceof PreEncodedJsonReply ? value.text : JSON.stringify(value ?? null);
