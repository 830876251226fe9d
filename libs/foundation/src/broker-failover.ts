/**
 * The NATS client options with which a frozen broker is detected within 4 seconds. The holder of a
 * default lease has at least 8.5 seconds to renew it. The NATS client counts unanswered pings and
 * reads its socket between them, so a stall of this process costs at most one ping.
 */
export const BROKER_PING_OPTIONS = { pingInterval: 1_000, maxPingOut: 3 } as const;

/**
 * The handshake timeout of the first attempts to replace a frozen broker. A DNS name or a load
 * balancer can lead to the same broker again. Later attempts have the full timeout.
 */
const failoverHandshakeMs = 1_000;
const failoverAttempts = 3;

/** The parts of the NATS client's protocol handler that are used here. They are not public API. */
interface NatsProtocol {
  readonly options: { timeout?: number | undefined; tls?: unknown };
  readonly transport?: { readonly socket?: BrokerSocket };
  readonly servers?: { readonly servers?: unknown[]; readonly currentServer?: NatsServerEntry };
  readonly heartbeats?: { _reset?(): void };
}

interface BrokerSocket {
  readonly bytesRead: number;
  readonly remoteAddress?: string;
  /** This field and `getPeerCertificate` exist only with TLS. */
  readonly servername?: string | false;
  getPeerCertificate?(): object;
  destroy(): unknown;
}

interface NatsServerEntry {
  readonly hostname: string;
  /** True if a broker has announced this one. */
  readonly gossiped: boolean;
}

export interface NatsConnectionInternals {
  close(): Promise<void>;
  status(): AsyncIterable<{ readonly type: string; readonly pendingPings?: number }>;
  readonly protocol?: NatsProtocol;
}

/**
 * Makes a NATS connection move to another broker promptly when its broker stops answering pings.
 * Runs until the connection is closed.
 */
export async function leaveFrozenBrokers(connection: NatsConnectionInternals): Promise<void> {
  const { protocol } = connection;
  if (protocol === undefined) return;
  const { options } = protocol;
  const { timeout } = options;
  let attempts = 0;
  let bytesRead = 0;
  for await (const { type, pendingPings = 0 } of connection.status()) {
    const socket = protocol.transport?.socket;
    if (type === 'ping' && socket !== undefined) {
      const isOverdue = pendingPings > 1;
      // A broker that still sends data is not frozen. Its answer is queued behind that data.
      if (isOverdue && socket.bytesRead > bytesRead) protocol.heartbeats?._reset?.();
      bytesRead = socket.bytesRead;
      // The failover is prepared here, because it can begin before `staleConnection` is delivered.
      moveCurrentServerLast(protocol);
      options.timeout = isOverdue ? Math.min(failoverHandshakeMs, timeout ?? Infinity) : timeout;
      attempts = 0;
    } else if (type === 'reconnecting') {
      attempts += 1;
      if (attempts >= failoverAttempts) options.timeout = timeout;
    } else if (type === 'staleConnection') {
      // The NATS client would wait for its pending writes, which a frozen broker never reads.
      socket?.destroy();
    }
  }
}

/** Without this, the NATS client begins its first reconnect with the server that it just left. */
function moveCurrentServerLast({ servers: pool }: NatsProtocol): void {
  const servers = pool?.servers ?? [];
  const at = servers.indexOf(pool?.currentServer);
  if (at >= 0) servers.push(...servers.splice(at, 1));
}
