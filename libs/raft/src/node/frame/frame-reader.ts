import { ByteReader } from '../../codec/index.js';
import { FRAME_VERSION } from './round-frame.js';

/** Checks a frame's kind and version, and returns a reader for the rest. Throws `DecodeError`. */
export function createFrameReader(frame: Uint8Array, kind: number): ByteReader {
  const reader = new ByteReader(frame);
  if (reader.u8() !== kind) reader.fail('unexpected frame kind');
  if (reader.u8() !== FRAME_VERSION) reader.fail('unsupported frame version');
  return reader;
}
