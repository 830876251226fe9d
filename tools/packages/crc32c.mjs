/**
 * Replaces `@node-rs/crc32` in the metactl package, which rarely reads a log and must install
 * without native code. It repeatedly calls the JavaScript checksum that the log uses for short
 * inputs.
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
