import type { NodeName } from '@metad/foundation';

/**
 * The reason why a request got no reply. `gone` means that the peer's subject has no subscriber.
 */
export type SendFailure = 'gone' | 'timeout' | 'closed' | 'refused';

/** Called once for each request frame: with the reply frame, or with the reason there is none. */
export type ReplyHandler = (failure: SendFailure | null, reply: Uint8Array | null) => void;

/** Called for each incoming request frame; `respond` may be called once, later or never. */
export type FrameHandler = (
  from: NodeName,
  frame: Uint8Array,
  respond: (reply: Uint8Array) => void,
) => void;

/**
 * Options that make the transport reject frames from nodes that are not cluster members. A sender
 * is identified by its node name and by the unique id of its data directory (`disk`).
 */
export interface SenderMembershipCheckOptions {
  /**
   * The unique id of this node's data directory, which is sent in every frame. The default is an
   * empty string.
   */
  readonly disk?: string;
  /**
   * Returns true if `node` is a cluster member and `disk` is the id of its registered data
   * directory. Without this option, frames from every sender are accepted.
   */
  readonly isMember?: (node: NodeName, disk: string) => boolean;
}

/**
 * Request-reply exchange of opaque frames between the nodes of a cluster. Frames may be lost,
 * delayed, duplicated or reordered. The implementation guarantees that every frame passed to the
 * handler came from a member of this cluster and was addressed to this node.
 */
export interface Transport {
  /** Maximum payload of one frame, in bytes. */
  readonly frameBytesMax: number;
  listen(handler: FrameHandler): Promise<void>;
  /** Sends a request; `onReply` is called exactly once, within `timeoutMs`. */
  request(to: NodeName, frame: Uint8Array, timeoutMs: number, onReply: ReplyHandler): void;
  stats(): TransportStats;
  close(): Promise<void>;
}

export interface TransportStats {
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Number of rejected frames by reason, such as `signature`, `replay` or `version`. */
  readonly refused: Readonly<Record<string, number>>;
}
