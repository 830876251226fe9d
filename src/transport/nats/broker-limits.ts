import { DEFAULT_API_LIMITS } from '@metad/contract';

/** The default `max_payload` of nats-server. Every message of metad fits into it. */
export const DEFAULT_PAYLOAD_BYTES_MAX = 1024 * 1024;

/** The UTF-8 encoding of one UTF-16 code unit has at most three bytes. */
export const bytesPerCharMax = 3;

/** Returns true if `text` has at most `bytesMax` bytes. Short strings are not measured. */
export const fitsInto = (text: string, bytesMax: number): boolean =>
  text.length * bytesPerCharMax <= bytesMax || Buffer.byteLength(text) <= bytesMax;

interface ConnectionInfo {
  readonly info?: { readonly max_payload: number } | undefined;
}

/**
 * Returns the size limit of a message, including its headers. It can change at every reconnect. It
 * is unknown while the connection is down, but messages are then discarded anyway.
 */
export const payloadBytesMaxOf = (connection: ConnectionInfo): number =>
  connection.info?.max_payload ?? DEFAULT_PAYLOAD_BYTES_MAX;

/** Provides the limits that depend on the broker to which the node is connected now. */
export class BrokerLimits {
  constructor(private readonly connection: ConnectionInfo = {}) {}

  /** Maximum size of a page's items. Half of the message is left for its cursor and position. */
  get pageBytesMax(): number {
    return Math.min(DEFAULT_API_LIMITS.pageBytesMax, payloadBytesMaxOf(this.connection) / 2);
  }
}
