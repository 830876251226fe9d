import { invariant } from '@metad/foundation';
import xxhash from 'xxhash-wasm';
import type { XXHashAPI } from 'xxhash-wasm';

/**
 * Hashes keys with xxHash64 and reduces the result to 32 bits. The hash is implemented in
 * WebAssembly, which loads asynchronously, so call `await loadKeyHashFunction()` once at startup. After
 * that, every function here is synchronous and pure. A call costs about 0.1 µs.
 */
let hasher: XXHashAPI | null = null;
let loading: Promise<void> | null = null;

/** Typed array views split a 64-bit hash into 32-bit halves faster than BigInt arithmetic does. */
const word = new BigUint64Array(1);
const signedHalves = new Int32Array(word.buffer);
const unsignedHalves = new Uint32Array(word.buffer);
const littleEndian = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1;
const LOW = littleEndian ? 0 : 1;
const HIGH = 1 - LOW;

/** Loads the hash function; idempotent, also when called concurrently. */
export function loadKeyHashFunction(): Promise<void> {
  loading ??= xxhash().then((loaded) => {
    hasher = loaded;
  });
  return loading;
}

function hash(text: string): void {
  invariant(hasher !== null, 'loadKeyHashFunction() must be awaited before a key is hashed');
  word[0] = hasher.h64(text);
}

/**
 * Returns the low 32 bits of a key's hash as a signed integer, which selects the key's partition.
 */
export function hashLow32BitsSigned(text: string): number {
  hash(text);
  return signedHalves[LOW] as number;
}

/**
 * Returns the high 32 bits of a key's 64-bit hash as an unsigned integer. Hash-based shard maps use
 * this value to assign the key to a shard.
 */
export function hashHigh32Bits(text: string): number {
  hash(text);
  return unsignedHalves[HIGH] as number;
}
