import { ByteWriter } from '../../codec/index.js';
import { createFrameReader } from './frame-reader.js';
import { FRAME_KIND, FRAME_VERSION } from './round-frame.js';

// A node asks its peers for their delays, in order to compare its own. The reply is sent at once, so
// its round trip also measures the network.

function startFrame(): ByteWriter {
  const writer = new ByteWriter(16);
  writer.u8(FRAME_KIND.delay);
  writer.u8(FRAME_VERSION);
  return writer;
}

/** `isSuspect` says that the sender may be slow, so the receiver must measure its own delay. */
export function encodeDelayRequest(isSuspect: boolean): Uint8Array {
  const writer = startFrame();
  writer.u8(isSuspect ? 1 : 0);
  return writer.view();
}

/** Returns the request's `isSuspect`. Throws `DecodeError`. */
export const decodeDelayRequest = (frame: Uint8Array): boolean =>
  createFrameReader(frame, FRAME_KIND.delay).u8() !== 0;

/** `delayMs` is null if the node has not measured its delay yet. */
export function encodeDelayReply(delayMs: number | null): Uint8Array {
  const writer = startFrame();
  writer.varint(delayMs === null ? 0 : Math.round(delayMs) + 1);
  return writer.view();
}

/** Throws `DecodeError`. */
export function decodeDelayReply(frame: Uint8Array): { readonly delayMs: number | null } {
  const value = createFrameReader(frame, FRAME_KIND.delay).varint();
  return { delayMs: value === 0 ? null : value - 1 };
}
