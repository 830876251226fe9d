import type { Server } from 'node:http';
import type { DropArgument, Socket } from 'node:net';
import { FailedAttemptCounter } from '../limits/failed-attempt-counter.js';
import { formatClientAddress } from './socket-addresses.js';

/** Why a connection was closed: the per-address limit, the total limit, or an unread response. */
type Reason = 'address' | 'all' | 'unread';

interface Log {
  warn(fields: object, message: string): void;
}

/**
 * Counts the HTTP connections that the node has rejected or dropped. For each reason, at most one
 * warning is logged per minute.
 */
export class DroppedConnectionCounter {
  readonly counts = new Map<Reason, number>();
  private readonly logLimiter = new FailedAttemptCounter(Date.now, 1);

  constructor(private readonly logger: Log) {}

  add(reason: Reason, address = ''): void {
    const count = (this.counts.get(reason) ?? 0) + 1;
    this.counts.set(reason, count);
    if (this.logLimiter.fail(reason) !== null) return;
    this.logger.warn(
      { reason, address: formatClientAddress(address), count },
      'closed an HTTP connection that exceeded a connection limit or did not read its response',
    );
  }
}

/** Limits the number of connections per client address, so that one client cannot use them all. */
export function limitConnectionsPerAddress(
  server: Server,
  addressMax: number,
  droppedConnections: DroppedConnectionCounter,
): void {
  const open = new Map<string, number>();
  server.on('connection', (socket: Socket) => {
    const { remoteAddress: address = '' } = socket;
    const count = open.get(address) ?? 0;
    if (count >= addressMax) {
      socket.destroy();
      droppedConnections.add('address', address);
      return;
    }
    open.set(address, count + 1);
    socket.once('close', () => {
      const left = (open.get(address) ?? 1) - 1;
      if (left === 0) open.delete(address);
      else open.set(address, left);
    });
  });
  server.on('drop', (dropped?: DropArgument) =>
    droppedConnections.add('all', dropped?.remoteAddress),
  );
}

/** Closes the oldest connection when the limit is reached, so that a new one is always accepted. */
export function evictOldestConnectionAtLimit(server: Server, connectionsMax: number): void {
  const open = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    const [oldest] = open;
    if (oldest !== undefined && open.size >= connectionsMax) {
      open.delete(oldest);
      oldest.destroy();
    }
    open.add(socket);
    socket.once('close', () => open.delete(socket));
  });
}
