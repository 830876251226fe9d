/**
 * The part of a NATS connection that this library uses. Connections from both
 * `@nats-io/transport-node` and `nats` 2.x fit. The library never closes a connection passed to it.
 */
export interface WireConnection {
  publish(subject: string, payload?: Uint8Array | string, options?: NatsPublishOptions): void;
  subscribe(subject: string, options?: NatsSubscribeOptions): NatsSubscription;
  isClosed(): boolean;
  status(): AsyncIterable<NatsConnectionStatusEvent>;
  /**
   * False until the first connection to NATS succeeds. That success is reported as a `reconnect`
   * status event. If the property is absent, the connection is assumed to be up.
   */
  readonly isUp?: boolean;
  /** The last connection error while `isUp` is false. */
  readonly failure?: unknown;
  /** The limits of the broker, if the connection is up. */
  readonly info?: { readonly max_payload: number } | undefined;
}

export interface NatsPublishOptions {
  readonly reply?: string;
  /** Message headers, created by the same NATS library as the connection. */
  readonly headers?: NatsMessageHeaders;
}

export interface NatsSubscribeOptions {
  callback?: (error: Error | null, message: WireMessage) => void;
}

export interface NatsSubscription {
  unsubscribe(): void;
}

export interface WireMessage {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly reply?: string;
  readonly headers?: NatsMessageHeaders;
}

export interface NatsMessageHeaders {
  /** The NATS status code. 503 in an empty message means that the request had no responders. */
  readonly code: number;
  /** Returns the value of a header, or an empty string if it is absent. */
  get(name: string): string;
}

/**
 * A connection status event. `@nats-io` reports a denied operation in `error`, and `nats` 2.x in
 * `permissionContext`.
 */
export interface NatsConnectionStatusEvent {
  readonly type: string;
  readonly error?: unknown;
  readonly permissionContext?: unknown;
}
