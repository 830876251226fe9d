import { FRAME_KIND } from '@metad/raft';
import { parseJson } from '@metad/foundation';
import {
  groupStatusSchema,
  type GroupStatus,
} from '../../transport/nats/queue-group/group-status.js';

/** A frame is its kind and the status as JSON. A later release may add fields. */
export const encodeGroupFrame = (status: GroupStatus): Uint8Array =>
  Buffer.from(String.fromCharCode(FRAME_KIND.service) + JSON.stringify(status));

/** Returns null for a malformed frame. */
export function decodeGroupFrame({ buffer, byteOffset, length }: Uint8Array): GroupStatus | null {
  try {
    const text = Buffer.from(buffer, byteOffset, length).toString('utf8', 1);
    return groupStatusSchema.parse(parseJson(text));
  } catch {
    return null;
  }
}
