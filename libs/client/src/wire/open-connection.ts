import {
  connect,
  errors,
  type Authenticator,
  type NatsConnection,
  type NodeConnectionOptions,
} from '@nats-io/transport-node';
import {
  BROKER_PING_OPTIONS,
  describeUnusableBrokerUrl,
  openBrokerConnection,
  parseBrokerServersAndCredentials,
  requiresTls,
  splitBrokerUrls,
} from '@metad/foundation';
import { DeferredConnection } from './deferred-connection.js';
import type { WireConnection } from './wire-connection.js';

// Only an index signature of `any` accepts interface types, such as `NodeConnectionOptions`.
// eslint-disable-next-line @typescript-eslint/no-explicit-any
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
  /** Prefix of the subjects on which the client receives replies. See `ClientOptions`. */
  readonly inboxPrefix?: string;
  /**
   * If true, connecting fails when the broker is unreachable. If false, the client keeps connecting
   * in the background; calls wait until their timeout and then fail with NO_LEADER. Default: true
   * for `MetadClient.connect`, false for the Nest module.
   */
  readonly waitForConnection?: boolean;
}

/** A NATS connection that the client opened and must close. */
export interface ClosableNatsConnection extends WireConnection {
  close(): Promise<void>;
}

/** Connects to NATS. After the first success, the connection reconnects indefinitely. */
export async function openConnection(
  options: OpenConnectionOptions,
): Promise<ClosableNatsConnection> {
  const natsOptions = natsOptionsOf(options);
  const open = (): Promise<NatsConnection> => openBrokerConnection(connect, natsOptions);
  if (options.waitForConnection !== false) return open();
  try {
    return await open();
  } catch (error) {
    // Do not retry in the background if the options are invalid, because every attempt would fail.
    if (error instanceof errors.InvalidArgumentError) throw error;
    return new DeferredConnection(open, error);
  }
}

/** Translates the client's options into those of the NATS client. */
export function natsOptionsOf({
  servers,
  nats = {},
}: OpenConnectionOptions): NodeConnectionOptions {
  const given = nats as NodeConnectionOptions;
  const urls = [servers ?? given.servers ?? []]
    .flat()
    .flatMap(splitBrokerUrls)
    .filter((url) => url !== '');
  const unusable = describeUnusableBrokerUrl(urls);
  if (unusable !== null) throw new errors.InvalidArgumentError(unusable);
  const { servers: addresses, ...urlCredentials } = parseBrokerServersAndCredentials(urls);
  const hasCredentials = (given.authenticator ?? given.user ?? given.token) !== undefined;
  // A program that sets one ping option keeps the default of earlier releases for the other.
  const hasPingOptions = (given.pingInterval ?? given.maxPingOut) !== undefined;
  const needsTls = requiresTls(urls);
  if (needsTls && given.tls === null) {
    throw new errors.InvalidArgumentError('a tls:// URL requires TLS, but nats.tls is null');
  }
  return {
    timeout: 5_000, // Handshake timeout, in case a server stops during the handshake.
    reconnectTimeWait: 250,
    reconnectJitter: 250,
    ...given,
    ...(hasPingOptions ? { pingInterval: given.pingInterval ?? 10_000 } : BROKER_PING_OPTIONS),
    ...(!hasCredentials && urlCredentials),
    ...(given.authenticator && { authenticator: [given.authenticator].flat().map(withFallback) }),
    maxReconnectAttempts: given.maxReconnectAttempts ?? -1,
    noAsyncTraces: true,
    servers: addresses,
    ...(needsTls && { tls: { ...given.tls } }),
  };
}

/**
 * Repeats the last credentials if an authenticator throws, for example while its file is being
 * replaced. The NATS client would close the connection for good, whereas it retries a rejected
 * login.
 */
function withFallback(authenticator: Authenticator): Authenticator {
  let last: { readonly credentials: ReturnType<Authenticator> } | null = null;
  return (nonce) => {
    try {
      last = { credentials: authenticator(nonce) };
    } catch (error) {
      if (last === null) throw error;
    }
    return last.credentials;
  };
}
