/**
 * Takes the place of `@node-rs/crc32` in metactl, which reads a log now and then and shall install
 * without native code: the loop that the log itself has for few bytes, over and over.
 */
import { checksum } from '../../libs/raft/src/storage/wal/format/checksum.ts';

const stepBytes = 64;

export function crc32c(bytes, seed) {
  let sum = seed;
  for (let at = 0; at < bytes.length; at += stepBytes) {
    sum = checksum(bytes, at, Math.min(at + stepBytes, bytes.length), sum);
  }
  return sum;
}
