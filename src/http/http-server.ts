import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createPlain, type Server, type ServerOptions } from 'node:http';
import { createServer as createTls, type ServerOptions as TlsOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { alwaysTakeNext, limitByAddress, type CutOffs } from './open-connections.js';
import { ExpressAdapter } from '@nestjs/platform-express';
import type { HttpSettings } from '../config/configuration.js';
import { PROBES } from './access/route-access.js';

export const HTTP_LIMITS = {
  /** For a connection to say something, and for the head of a request to arrive, ms. */
  headersTimeoutMs: 10_000,
  /** For all of a request to arrive, ms; answers may take as long as they like. */
  requestTimeoutMs: 30_000,
  /** How often those two are looked at. */
  checkEveryMs: 1_000,
  keepAliveMs: 65_000,
  /** What comes beyond is closed at once. One address gets a quarter of them. */
  connectionsMax: 1_024,
  probeConnectionsMax: 64,
  headerBytesMax: 16 * 1024,
  headersMax: 100,
};

type Tls = NonNullable<HttpSettings['tls']>;
type Listener = NonNullable<Parameters<typeof createPlain>[1]>;

/** Express on a server with limits: a caller that sends slowly, or opens much, is cut off. */
export class LimitedAdapter extends ExpressAdapter {
  private probes: Server | null = null;

  constructor(
    private readonly tls: HttpSettings['tls'],
    private readonly cutOffs: CutOffs,
    private readonly limits = HTTP_LIMITS,
  ) {
    super();
  }

  override initHttpServer(): void {
    const { connectionsMax } = this.limits;
    const server = this.serverFor(this.getInstance<Listener>());
    server.maxConnections = connectionsMax;
    limitByAddress(server, Math.ceil(connectionsMax / 4), this.cutOffs);
    this.setHttpServer(server);
  }

  /**
   * Serves probes and metrics, and nothing else, on a port that clients cannot exhaust. Probes need
   * no certificate there, also where clients do; metrics go on needing one. Resolves with the port.
   */
  async listenForProbes(port: number, host: string): Promise<number> {
    const serve = this.getInstance<Listener>();
    const certified = (this.tls?.ca ?? null) !== null;
    const listener: Listener = (request, response) => {
      const [path = ''] = (request.url ?? '').split('?');
      const isProved = !certified || (request.socket as TLSSocket).authorized;
      if (PROBES.has(path) || (path === '/metrics' && isProved)) serve(request, response);
      else response.writeHead(path === '/metrics' ? 401 : 404).end();
    };
    this.probes = this.serverFor(listener, { rejectUnauthorized: false });
    alwaysTakeNext(this.probes, this.limits.probeConnectionsMax);
    await once(this.probes.listen(port, host), 'listening');
    return (this.probes.address() as AddressInfo).port;
  }

  /** Certificates are renewed while the node runs: new connections get what the files hold now. */
  reloadTls(): void {
    if (this.tls === null) return;
    for (const server of [this.getHttpServer(), this.probes]) {
      (server as { setSecureContext?(options: TlsOptions): void } | null)?.setSecureContext?.(
        tlsOptions(this.tls),
      );
    }
  }

  override close(): Promise<void> {
    this.probes?.close();
    this.probes?.closeAllConnections();
    return super.close() as Promise<void>;
  }

  private serverFor(listener: Listener, more: TlsOptions = {}): Server {
    const { limits, tls } = this;
    const options: ServerOptions = {
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      connectionsCheckingInterval: limits.checkEveryMs,
      keepAliveTimeout: limits.keepAliveMs,
      maxHeaderSize: limits.headerBytesMax,
    };
    const handshakeTimeout = limits.headersTimeoutMs;
    const server: Server =
      tls === null
        ? createPlain(options, listener)
        : createTls({ ...options, handshakeTimeout, ...tlsOptions(tls), ...more }, listener);
    server.maxHeadersCount = limits.headersMax;
    return server;
  }
}

function tlsOptions({ cert, key, ca }: Tls): TlsOptions {
  return {
    cert: readFileSync(cert),
    key: readFileSync(key),
    minVersion: 'TLSv1.2',
    ...(ca !== null && { ca: readFileSync(ca), requestCert: true, rejectUnauthorized: true }),
  };
}
