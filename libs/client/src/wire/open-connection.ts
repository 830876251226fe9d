import { connect, errors, type NodeConnectionOptions } from '@nats-io/transport-node';
import { requiresTls } from '@metad/foundation';
import { LateConnection } from './late-connection.js';
import type { WireConnection } from './wire-connection.js';

/** What the NATS client (`@nats-io/transport-node`) takes: these and all its other options. */
export interface NatsOptions {
  /** What the broker calls this connection. */
  readonly name?: string;
  readonly user?: string;
  readonly pass?: string;
  readonly token?: string;
  /** Of `credsAuthenticator`, `nkeyAuthenticator` or the like. */
  readonly authenticator?: unknown;
  readonly tls?: {
    readonly caFile?: string;
    readonly certFile?: string;
    readonly keyFile?: string;
    readonly [option: string]: unknown;
  } | null;
  readonly [option: string]: unknown;
}

export interface OpenOptions {
  /**
   * `nats://…` or `tls://…` addresses; default `nats://127.0.0.1:4222`. If any of them is a
   * `tls://` address, every server must offer TLS.
   */
  readonly servers?: readonly string[] | string;
  /** Passed on to the NATS client: credentials, TLS, name. */
  readonly nats?: NatsOptions;
  /**
   * Whether a broker that cannot be reached at first is an error. If not, calls wait for it within
   * their time, then fail with NO_LEADER, and work as soon as it is there. Default: true for
   * `MetadClient.connect`, false for the Nest module.
   */
  readonly waitForConnection?: boolean;
}

/** A connection with its end. */
export interface OpenedConnection extends WireConnection {
  close(): Promise<void>;
}

/** Connects and stays connected: after the first success it reconnects for ever. */
export async function openConnection(options: OpenOptions): Promise<OpenedConnection> {
  const natsOptions = natsOptionsOf(options);
  const open = () => connect({ ...natsOptions });
  if (options.waitForConnection !== false) return open();
  try {
    return await open();
  } catch (error) {
    if (error instanceof errors.InvalidArgumentError) throw error; // It would never succeed.
    return new LateConnection(open, error);
  }
}

function natsOptionsOf({ servers, nats = {} }: OpenOptions): NodeConnectionOptions {
  const given = nats as NodeConnectionOptions;
  const urls = [servers ?? given.servers ?? []].flat();
  const needsTls = requiresTls(urls);
  if (needsTls && given.tls === null) {
    throw new errors.InvalidArgumentError('a tls:// URL requires TLS, but nats.tls is null');
  }
  return {
    timeout: 5_000, // For the greeting: a server may go away in it.
    reconnectTimeWait: 250,
    reconnectJitter: 250,
    ...given,
    maxReconnectAttempts: given.maxReconnectAttempts ?? -1,
    noAsyncTraces: true,
    ...(servers !== undefined && { servers: typeof servers === 'string' ? servers : [...servers] }),
    ...(needsTls && { tls: { ...given.tls } }),
  };
}
