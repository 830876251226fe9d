import { findFailoverControls, type BrokerConnection, type Warn } from './nats-internals.js';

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

/**
 * Makes a NATS connection move to another broker promptly when its broker stops answering pings.
 * Runs until the connection is closed.
 */
export async function leaveFrozenBrokers(connection: BrokerConnection, warn: Warn): Promise<void> {
  const controls = findFailoverControls(connection, warn);
  if (controls === null) return;
  const { options } = controls;
  const { timeout } = options;
  let attempts = 0;
  let bytesRead = 0;
  for await (const { type, pendingPings = 0 } of connection.status()) {
    const socket = controls.socket();
    if (type === 'ping' && socket !== undefined) {
      const isOverdue = pendingPings > 1;
      // A broker that still sends data is not frozen. Its answer is queued behind that data.
      if (isOverdue && socket.bytesRead > bytesRead) controls.forgetUnansweredPings();
      bytesRead = socket.bytesRead;
      // The failover is prepared here, because it can begin before `staleConnection` is delivered.
      controls.moveCurrentBrokerLast();
      options.timeout = isOverdue ? Math.min(failoverHandshakeMs, timeout ?? Infinity) : timeout;
      attempts = 0;
    } else if (type === 'reconnecting') {
      attempts += 1;
      if (attempts >= failoverAttempts) options.timeout = timeout;
    } else if (type === 'staleConnection' && socket !== undefined) {
      // The NATS client would wait for its pending writes, which a frozen broker never reads.
      socket.destroy();
    }
  }
}
