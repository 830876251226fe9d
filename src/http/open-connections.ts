import type { Server } from 'node:http';
import type { DropArgument, Socket } from 'node:net';
import { FailedAttempts } from '../limits/failed-attempts.js';

/** Too many of one address, too many in all, or an answer that was not taken. */
type Reason = 'address' | 'all' | 'unread';

interface Log {
  warn(fields: object, message: string): void;
}

/** Connections turned away or cut off: all are counted, one a minute is told for each reason. */
export class CutOffs {
  readonly counts = new Map<Reason, number>();
  private readonly told = new FailedAttempts(Date.now, 1);

  constructor(private readonly logger: Log) {}

  add(reason: Reason, address = ''): void {
    const count = (this.counts.get(reason) ?? 0) + 1;
    this.counts.set(reason, count);
    if (this.told.fail(reason) !== null) return;
    this.logger.warn({ reason, address, count }, 'connections of HTTP are cut off');
  }
}

/** No address can have all the connections that `server` takes. */
export function limitByAddress(server: Server, addressMax: number, cutOffs: CutOffs): void {
  const open = new Map<string, number>();
  server.on('connection', (socket: Socket) => {
    const { remoteAddress: address = '' } = socket;
    const count = open.get(address) ?? 0;
    if (count >= addressMax) {
      socket.destroy();
      cutOffs.add('address', address);
      return;
    }
    open.set(address, count + 1);
    socket.once('close', () => {
      const left = (open.get(address) ?? 1) - 1;
      if (left === 0) open.delete(address);
      else open.set(address, left);
    });
  });
  server.on('drop', (dropped?: DropArgument) => cutOffs.add('all', dropped?.remoteAddress));
}

/** The oldest connection gives way: however many are held open, the next one is served. */
export function alwaysTakeNext(server: Server, connectionsMax: number): void {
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
