// Only an index signature of `any` accepts interface types, such as `NodeConnectionOptions`.
// oxlint-disable-next-line typescript/no-explicit-any
type UnlistedOption = any;

/** Options for the NATS client (`@nats-io/transport-node`). Unlisted options are passed on too. */
export interface NatsOptions {
  /** The connection name shown by the broker. */
  readonly name?: string;
  readonly user?: string;
  readonly pass?: string;
  readonly token?: string;
  /** The result of `credsAuthenticator`, `nkeyAuthenticator` or a similar NATS function. */
  readonly authenticator?: unknown;
  readonly tls?: {
    readonly caFile?: string;
    readonly certFile?: string;
    readonly keyFile?: string;
    /** Set this option if the broker is configured with `handshake_first`. */
    readonly handshakeFirst?: boolean;
    readonly [option: string]: UnlistedOption;
  } | null;
  readonly [option: string]: UnlistedOption;
}

export interface OpenConnectionOptions {
  /**
   * `nats://…` or `tls://…` addresses, as an array or separated by commas; default
   * `nats://127.0.0.1:4222`. If any of them is a `tls://` address, every server must offer TLS. The
   * first `user:password@` or `token@` applies to all servers, unless `nats` has credentials.
   */
  readonly servers?: readonly string[] | string;
  /** Passed on to the NATS client: credentials, TLS, name. */
  readonly nats?: NatsOptions;
  /**
   * If true, a broker's certificate for localhost is refused at other addresses than 127.0.0.1 and
   * ::1. Default: true, unless the environment has `NATS_TLS_STRICT_HOST=off`.
   */
  readonly tlsStrictHost?: boolean;
  /** Prefix of the subjects on which the client receives replies. See `ClientOptions`. */
  readonly inboxPrefix?: string;
  /**
   * If true, connecting fails when the broker is unreachable. If false, the client keeps connecting
   * in the background; calls wait until their timeout and then fail with NO_LEADER. Default: true
   * for `MetadClient.connect`, false for the Nest module.
   */
  readonly waitForConnection?: boolean;
}
