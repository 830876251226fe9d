import { randomBytes } from 'node:crypto';
import { createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { ClientConnection } from './client-connection.js';
import type { ConnectionLimits } from './client-connection.js';
import { DeliveryFaultInjector } from './delivery-fault-injector.js';
import { SubscriptionRouter } from './subscription-router.js';

/**
 * Options of the embedded NATS broker, which is used for development and tests. The broker runs in
 * one process and has no authentication, TLS, clustering, JetStream or persistence. Its other
 * features behave as in nats-server, which `test/contract/broker.spec.ts` verifies by running the
 * same tests against both servers.
 */
export interface BrokerOptions {
  /** Port to listen on. 0 selects a free port. */
  readonly port?: number;
  readonly host?: string;
  readonly payloadBytesMax?: number;
  readonly pendingBytesMax?: number;
  readonly connectionsMax?: number;
  /** Interval between PINGs. A client that leaves two of them unanswered is disconnected. */
  readonly pingIntervalMs?: number;
}

export interface BrokerClientInfo {
  readonly id: number;
  readonly name: string;
  readonly subscriptions: number;
  readonly pendingBytes: number;
}

const pingsOutMax = 2;

export class EmbeddedBroker {
  /** Fault injection rules for message deliveries, used by tests. */
  readonly faults = new DeliveryFaultInjector();
  private readonly clients = new Map<number, ClientConnection>();
  private readonly refused = new Set<string>();
  private readonly router = new SubscriptionRouter(this.faults, (client) =>
    this.clients.delete(client.id),
  );
  private readonly serverId = randomBytes(16).toString('hex').toUpperCase();
  private readonly server: Server;
  private readonly limits: ConnectionLimits;
  private readonly pinger: NodeJS.Timeout;
  private lastId = 0;

  constructor(private readonly options: BrokerOptions) {
    this.limits = {
      payloadBytesMax: options.payloadBytesMax ?? 1024 * 1024,
      pendingBytesMax: options.pendingBytesMax ?? 64 * 1024 * 1024,
      subscriptionsMax: 65_536,
    };
    this.server = createServer((socket) => this.onSocket(socket));
    this.pinger = setInterval(() => this.pingAll(), options.pingIntervalMs ?? 120_000);
    this.pinger.unref();
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  get url(): string {
    return `nats://${this.options.host ?? '127.0.0.1'}:${this.port}`;
  }

  listen(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.server.once('error', reject);
      this.server.listen(this.options.port ?? 0, this.options.host ?? '127.0.0.1', () => {
        this.server.off('error', reject);
        resolve();
      });
    });
  }

  /** Lists the connected clients, with the names that they sent in CONNECT. */
  links(): BrokerClientInfo[] {
    return [...this.clients.values()].map((client) => ({
      id: client.id,
      name: client.name,
      subscriptions: client.subscriptions.size,
      pendingBytes: client.outbox.pendingBytes,
    }));
  }

  /**
   * Closes every connection with this client name and returns their number. The client may
   * reconnect.
   */
  cut(name: string): number {
    const found = [...this.clients.values()].filter((client) => client.name === name);
    for (const client of found) {
      client.socket.resetAndDestroy();
      client.close('cut by a test');
    }
    return found.length;
  }

  /** Closes the connections with this client name and rejects new ones until `admit` is called. */
  banish(name: string): void {
    this.refused.add(name);
    this.cut(name);
  }

  admit(name: string): void {
    this.refused.delete(name);
  }

  async close(): Promise<void> {
    clearInterval(this.pinger);
    this.faults.clear();
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    for (const client of this.clients.values()) {
      client.flush();
      client.close('the broker stops');
      client.socket.destroy();
    }
    await closed;
  }

  private onSocket(socket: Socket): void {
    const id = (this.lastId += 1);
    const client = new ClientConnection(id, socket, this.router, this.limits, (name) =>
      this.refused.has(name),
    );
    this.clients.set(id, client);
    if (this.clients.size > (this.options.connectionsMax ?? 4_096)) {
      client.fail('maximum connections exceeded');
      return;
    }
    client.say(`INFO ${JSON.stringify(this.info(id, socket))}\r\n`);
  }

  private info(clientId: number, socket: Socket): Record<string, unknown> {
    return {
      server_id: this.serverId,
      server_name: 'metad-embedded',
      version: '2.9.10',
      proto: 1,
      host: this.options.host ?? '127.0.0.1',
      port: this.port,
      headers: true,
      max_payload: this.limits.payloadBytesMax,
      client_id: clientId,
      client_ip: socket.remoteAddress ?? '',
    };
  }

  private pingAll(): void {
    for (const client of this.clients.values()) {
      if (client.pingsOut >= pingsOutMax) client.fail('Stale Connection');
      else {
        client.pingsOut += 1;
        client.say('PING\r\n');
      }
    }
  }
}

/** Starts a broker. Rejects with the server's error, `EADDRINUSE` if the port is taken. */
export async function startBroker(options: BrokerOptions = {}): Promise<EmbeddedBroker> {
  const broker = new EmbeddedBroker(options);
  try {
    await broker.listen();
  } catch (error) {
    await broker.close();
    throw error;
  }
  return broker;
}
