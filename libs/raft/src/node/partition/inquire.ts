import type { NodeName, PartitionId } from '@metad/foundation';
import { DecodeError } from '../../codec/index.js';
import type { Transport } from '../../transport/transport-port.js';
import { decodeRecoveryStatusReply, encodeRecoveryStatusRequest } from '../frame/inquiry-frame.js';
import type { ReplicaRecoveryStatusReply } from '../frame/inquiry-frame.js';

const timeoutMs = 1_000;

/**
 * Sends a request that has a frame of its own. Resolves with null if the reply is missing or
 * malformed.
 */
export function sendSideRequest<T>(
  transport: Transport,
  to: NodeName,
  frame: Uint8Array,
  decode: (reply: Uint8Array) => T | null,
): Promise<T | null> {
  return new Promise((resolve) => {
    transport.request(to, frame, timeoutMs, (_failure, reply) => {
      resolve(reply === null ? null : decoded(reply, decode));
    });
  });
}

function decoded<T>(reply: Uint8Array, decode: (reply: Uint8Array) => T | null): T | null {
  try {
    return decode(reply);
  } catch (error) {
    if (error instanceof DecodeError) return null;
    throw error;
  }
}

/**
 * Asks a peer for its term and log position. Resolves with null if the peer does not answer or has
 * no replica of the partition.
 */
export const queryReplicaStatus = (
  transport: Transport,
  node: NodeName,
  partition: PartitionId,
): Promise<ReplicaRecoveryStatusReply | null> =>
  sendSideRequest(
    transport,
    node,
    encodeRecoveryStatusRequest(partition),
    decodeRecoveryStatusReply,
  );
