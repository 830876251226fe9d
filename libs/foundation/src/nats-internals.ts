/**
 * The only code that uses private parts of the NATS client, `@nats-io/transport-node`. It is written
 * for versions 3.3.1 to 3.5.0, none of which has a public API for the following.
 *
 * - `retryRejectedLogins`: a wrong password fails the first connection, but no later rejection closes it.
 * - `findFailoverControls`: a frozen broker is left before a lease expires, and a busy one is not.
 * - `followGreetings`: a client with one `tls://` URL can move to another broker of nats-server 2.9.
 * - `readHandshake`, `findAnnouncementTest` and `findTlsControls`: every version accepts the same
 *   certificates, which `BrokerIdentityCheck` defines.
 * - `findSocket`: a node warns before its broker's certificate expires.
 * - `takeOverSubscriptions`: a node restores the subscriptions that the broker has denied.
 * - `takeOverOutput`: publishing takes a third of the CPU time, 0.6 µs instead of 1.8 µs. This was
 *   measured with `process.cpuUsage` on Node 24, for messages of 300 bytes in groups of 32.
 *
 * Each function first checks the parts that it needs. If one is missing, it warns and changes nothing,
 * so the NATS client keeps its own behaviour. A connection that an application passes to the client
 * never comes here.
 */
import { isIpAddress, type BrokerPeer } from './broker-identity-check.js';
import { parseJson } from './parse-json.js';

export type Warn = (message: string) => void;

/** The public API of a connection, as far as this library uses it. */
export interface BrokerConnection {
  readonly info?:
    | {
        readonly connect_urls?: readonly string[];
        readonly tls_required?: boolean;
        readonly tls_available?: boolean;
      }
    | undefined;
  getServer(): string;
  status(): AsyncIterable<{ readonly type: string; readonly pendingPings?: number }>;
  close(): Promise<void>;
}

/** The parts of Node's socket that this library uses. */
export interface BrokerSocket {
  readonly bytesRead: number;
  readonly writableLength: number;
  readonly remoteAddress?: string;
  /** This field and `getPeerCertificate` exist only with TLS. */
  readonly servername?: string | false;
  getPeerCertificate?(): object;
  destroy(): unknown;
}

/** The private object `connection.protocol`. */
interface Protocol {
  readonly options: {
    timeout?: number | undefined;
    tls?: object;
    ignoreAuthErrorAbort?: boolean;
    readonly ignoreClusterUpdates?: boolean;
  };
  /** Each attempt to connect has a new transport. */
  readonly transport: {
    readonly version: string;
    /** Undefined until the attempt has reached the broker. */
    readonly socket: BrokerSocket | undefined;
    /** From 3.5 on: true once a connection that began in clear text starts its TLS handshake. */
    readonly tlsUpgraded: boolean;
    /** From 3.5 on: the broker's greeting. */
    readonly infoLine: Uint8Array;
  };
  readonly servers: {
    readonly servers: unknown[];
    /** `gossiped` is true if a broker has announced this one. */
    readonly currentServer: { readonly hostname: string; readonly gossiped: boolean };
    update(info: unknown, isEncrypted: boolean): void;
  };
  readonly heartbeats: { _reset(): void };
  readonly subscriptions: {
    all(): unknown[];
    /** Closes the subscription that a permission error concerns. */
    handleError(error: Error): boolean;
  };
  _sub(subscription: unknown): void;
  outbound: OutputBuffer;
  outMsgs: number;
  outBytes: number;
  publish: unknown;
  flushPending(): void;
}

/** The type of each needed part, by its path below `connection.protocol`. */
type Shape = Readonly<
  Record<string, 'array' | 'boolean' | 'function' | 'number' | 'object' | 'string'>
>;

const typeOf = (value: unknown): string =>
  Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value;

function readPath(root: unknown, path: string): unknown {
  let value = root;
  for (const name of path.split('.'))
    value = typeOf(value) === 'object' ? (value as Record<string, unknown>)[name] : undefined;
  return value;
}

/** Returns the warning for a version of the NATS client that behaves in an unexpected way. */
export const describeUnknownVersion = (difference: string, consequence: string): string =>
  `this version of @nats-io/transport-node ${difference}, so ${consequence}; update metad, or install an earlier version of that package`;

function findProtocol(
  connection: object,
  shape: Shape,
  warn: Warn,
  consequence: string,
): Protocol | null {
  const protocol = readPath(connection, 'protocol');
  for (const [path, type] of Object.entries(shape)) {
    if (typeOf(readPath(protocol, path)) === type) continue;
    warn(describeUnknownVersion(`has no ${type} protocol.${path}`, consequence));
    return null;
  }
  return protocol as Protocol;
}

/** Returns true from version 3.5 on, whose rules for TLS differ from those of earlier versions. */
const hasRevisedTls = ({ transport }: Protocol): boolean =>
  transport.version.localeCompare('3.5', 'en', { numeric: true }) >= 0;

/** Sets the option `ignoreAuthErrorAbort` of an open connection. */
export function retryRejectedLogins(connection: object, warn: Warn): void {
  const consequence = 'the connection closes if the broker rejects two logins';
  const protocol = findProtocol(connection, { options: 'object' }, warn, consequence);
  if (protocol !== null) protocol.options.ignoreAuthErrorAbort = true;
}

export interface FailoverControls {
  /** The options of the next attempt to connect. */
  readonly options: { timeout?: number | undefined };
  /** Returns undefined while an attempt to connect has not reached a broker. */
  socket(): BrokerSocket | undefined;
  forgetUnansweredPings(): void;
  /** Without this, the NATS client begins its first reconnect with the broker that it just left. */
  moveCurrentBrokerLast(): void;
}

export function findFailoverControls(connection: object, warn: Warn): FailoverControls | null {
  const shape: Shape = {
    options: 'object',
    'transport.socket.destroy': 'function',
    'transport.socket.bytesRead': 'number',
    'heartbeats._reset': 'function',
    'servers.servers': 'array',
    'servers.currentServer': 'object',
  };
  const consequence = 'leaving a frozen broker can take longer than a lease lasts';
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null) return null;
  return {
    options: protocol.options,
    socket: () => protocol.transport.socket,
    forgetUnansweredPings: () => protocol.heartbeats._reset(),
    moveCurrentBrokerLast: (): void => {
      const { servers, currentServer } = protocol.servers;
      const at = servers.indexOf(currentServer);
      if (at >= 0) servers.push(...servers.splice(at, 1));
    },
  };
}

/**
 * Adds the brokers that each greeting announces, until the connection is closed. From 3.5 on, the NATS
 * client ignores those of a greeting that precedes TLS, and nats-server 2.9 does not repeat them.
 */
export async function followGreetings(connection: BrokerConnection, warn: Warn): Promise<void> {
  const consequence = 'a connection with TLS may not move to an announced broker';
  const shape: Shape = { options: 'object', 'transport.version': 'string' };
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null || protocol.options.ignoreClusterUpdates || !hasRevisedTls(protocol))
    return;
  const revisedShape: Shape = {
    'transport.tlsUpgraded': 'boolean',
    'transport.infoLine.byteLength': 'number',
    'servers.update': 'function',
  };
  if (findProtocol(connection, revisedShape, warn, consequence) === null) return;
  const addAnnouncedBrokers = (): void => {
    const { tlsUpgraded, infoLine } = protocol.transport;
    // A list that has arrived over TLS takes precedence.
    if (!tlsUpgraded || connection.info?.connect_urls !== undefined) return;
    try {
      const line = Array.from(infoLine, (byte) => String.fromCharCode(byte)).join('');
      protocol.servers.update(parseJson(line.slice('INFO'.length)), true);
    } catch (error) {
      warn(describeUnknownVersion(`cannot use the greeting (${String(error)})`, consequence));
    }
  };
  addAnnouncedBrokers();
  for await (const { type } of connection.status()) if (type === 'reconnect') addAnnouncedBrokers();
}

/**
 * Describes the broker of a TLS handshake. `options` are those that the NATS client has passed to
 * `tls.connect`, which Node gives to `checkServerIdentity` as `this`. If they have no address, the
 * broker counts as remote.
 */
export function readHandshake(
  options: unknown,
  host: string,
  warn: Warn,
): Omit<BrokerPeer, 'isAnnounced'> {
  const hasServerName = Boolean(readPath(options, 'servername'));
  const socketAddress = readPath(options, 'socket.remoteAddress');
  // For a broker that is given by its address, the host is that address from 3.5 on, and was Node's default before.
  if (!hasServerName && host === socketAddress)
    return { host: 'localhost', isNamed: false, address: host };
  const isNamed = hasServerName || host !== 'localhost';
  // With `handshakeFirst`, there is a host instead of a socket.
  const address = socketAddress ?? readPath(options, 'host');
  if (typeof address === 'string') return { host, isNamed, address };
  const consequence = "a certificate for the broker's address may be refused";
  warn(describeUnknownVersion('passes no address to the TLS handshake', consequence));
  return { host, isNamed, address: 'an unknown address' };
}

/**
 * Returns a function that says whether the broker of the current attempt was announced by its address.
 * Without that knowledge no broker counts as announced, which only makes fewer certificates pass.
 */
export function findAnnouncementTest(connection: object, warn: Warn): () => boolean {
  const shape: Shape = {
    'servers.currentServer.hostname': 'string',
    'servers.currentServer.gossiped': 'boolean',
  };
  const consequence = 'the certificate of an announced broker may be refused';
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null) return () => false;
  return () => {
    const { gossiped, hostname } = protocol.servers.currentServer;
    return gossiped && isIpAddress(hostname);
  };
}

/** Gives TLS options to a connection that was opened without any. */
export interface TlsControls {
  readonly socket: BrokerSocket;
  /** Makes later attempts require TLS, with these options. */
  require(tls: object): void;
  /** Makes later attempts use these options if the broker offers TLS. Has no effect before 3.5. */
  offer(tls: object): void;
}

export function findTlsControls(connection: object, warn: Warn): TlsControls | null {
  const shape: Shape = {
    options: 'object',
    'transport.version': 'string',
    'transport.socket.destroy': 'function',
  };
  const consequence = 'TLS is required from now on if the broker offers it';
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null) return null;
  const isRevised = hasRevisedTls(protocol);
  const revisedShape: Shape = { 'transport.tlsUpgraded': 'boolean' };
  if (isRevised && findProtocol(connection, revisedShape, warn, consequence) === null) return null;
  return {
    socket: protocol.transport.socket as BrokerSocket,
    require: (tls) => void (protocol.options.tls = tls),
    offer: (tls): void => {
      // The NATS client requires TLS if it finds options, so they appear only after it has decided.
      const get = (): object | undefined => (protocol.transport.tlsUpgraded ? tls : undefined);
      if (isRevised) Object.defineProperty(protocol.options, 'tls', { get, enumerable: true });
    },
  };
}

/** Returns the socket of a connection that is up. */
export function findSocket(connection: object, warn: Warn): BrokerSocket | undefined {
  const consequence = "the expiry of the broker's certificate is not monitored";
  const shape: Shape = { 'transport.socket.destroy': 'function' };
  const protocol = findProtocol(connection, shape, warn, consequence);
  return protocol === null ? undefined : protocol.transport.socket;
}

export interface SubscriptionControls<Subscription> {
  all(): Subscription[];
  /** Sends SUB. The broker ignores it if it already has a subscription with that id. */
  request(subscription: Subscription): void;
}

/** Keeps a subscription open after an error for which `isRecoverable` returns true. */
export function takeOverSubscriptions<Subscription>(
  connection: { subscribe(subject: string): Subscription },
  isRecoverable: (error: Error) => boolean,
  warn: Warn,
): SubscriptionControls<Subscription> | null {
  const shape: Shape = {
    'subscriptions.all': 'function',
    'subscriptions.handleError': 'function',
    _sub: 'function',
  };
  const consequence = 'a subscription that the broker denies is restored only by a restart';
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null) return null;
  const { subscriptions } = protocol;
  const closeSubscription = subscriptions.handleError.bind(subscriptions);
  subscriptions.handleError = (error) => !isRecoverable(error) && closeSubscription(error);
  return {
    all: () => subscriptions.all() as Subscription[],
    request: (subscription) => protocol._sub(subscription),
  };
}

/** The buffer in which the NATS client collects the bytes of its next write. */
export interface OutputBuffer {
  fill(...parts: readonly Uint8Array[]): void;
  size(): number;
  /** The NATS client only checks whether this value is zero. */
  length(): number;
  drain(): Uint8Array;
  reset(): void;
}

export interface OutputControls<Publish> {
  /** The NATS client's own function, which now also writes into the new buffer. */
  readonly publishByLibrary: Publish;
  /** Replaces the function behind `publish`, `request` and `respond`. */
  replacePublish(publish: Publish): void;
  /** Writes the buffer to the socket. */
  readonly flush: () => void;
  /** Returns true if the socket has sent everything that was written to it. */
  isSocketIdle(): boolean;
  /** Adds a message to the connection's `stats()`. */
  countMessage(bytes: number): void;
  /** Returns headers as they are sent to the broker. */
  formatHeaders(headers: object): string;
}

/** Replaces the output buffer. `emptyHeaders` is a result of the NATS client's `headers()`. */
export function takeOverOutput<Publish>(
  connection: { publish: Publish },
  buffer: OutputBuffer,
  emptyHeaders: { set(name: string, value: string): void },
  warn: Warn,
): OutputControls<Publish> | null {
  const shape: Shape = {
    'outbound.fill': 'function',
    'outbound.size': 'function',
    'outbound.length': 'function',
    'outbound.drain': 'function',
    'outbound.reset': 'function',
    'transport.socket.writableLength': 'number',
    outMsgs: 'number',
    outBytes: 'number',
    publish: 'function',
    flushPending: 'function',
  };
  const consequence = 'publishing takes more CPU time';
  const protocol = findProtocol(connection, shape, warn, consequence);
  if (protocol === null) return null;
  const formatHeaders = (headers: { toString(): string }): string => headers.toString();
  emptyHeaders.set('A', 'b');
  if (formatHeaders(emptyHeaders) !== 'NATS/1.0\r\nA: b\r\n\r\n') {
    warn(describeUnknownVersion('formats headers in another way', consequence));
    return null;
  }
  buffer.fill(protocol.outbound.drain());
  protocol.outbound = buffer;
  return {
    publishByLibrary: (protocol.publish as () => void).bind(protocol) as Publish,
    replacePublish: (publish) => void (protocol.publish = publish),
    flush: () => protocol.flushPending(),
    isSocketIdle: (): boolean => {
      const { socket } = protocol.transport;
      return socket !== undefined && socket.writableLength === 0;
    },
    countMessage: (bytes): void => {
      protocol.outMsgs += 1;
      protocol.outBytes += bytes;
    },
    formatHeaders,
  };
}
