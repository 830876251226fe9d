import { once } from 'node:events';
import { createServer as createPlain, type Server, type ServerOptions } from 'node:http';
import {
  createServer as createTls,
  type Server as TlsServer,
  type ServerOptions as TlsOptions,
} from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import {
  evictOldestConnectionAtLimit,
  limitConnectionsPerAddress,
  type DroppedConnectionCounter,
} from './open-connections.js';
import { HEALTH_PROBE_PATHS } from './access/route-access.js';
import type { HttpsFiles } from './https-files.js';
import { LeanExpressAdapter } from './lean-express-adapter.js';

export const HTTP_LIMITS = {
  /** Time allowed for the TLS handshake and for the request headers to arrive, in milliseconds. */
  headersTimeoutMs: 10_000,
  /** Time allowed for a whole request to arrive, in milliseconds. Responses have no time limit. */
  requestTimeoutMs: 30_000,
  /** Interval at which the header and request timeouts are checked, in milliseconds. */
  checkEveryMs: 1_000,
  keepAliveMs: 65_000,
  /**
   * Maximum number of open HTTP connections. Further connections are closed immediately. A single
   * client IP address may use at most 25% of this limit.
   */
  connectionsMax: 1_024,
  probeConnectionsMax: 64,
  headerBytesMax: 16 * 1024,
  headersMax: 100,
};

type Listener = NonNullable<Parameters<typeof createPlain>[1]>;

/**
 * An Express adapter that disconnects clients that send too slowly or open too many connections.
 */
export class ConnectionLimitingExpressAdapter extends LeanExpressAdapter {
  private probes: Server | null = null;
  private readonly tlsServers: TlsServer[] = [];

  constructor(
    private readonly tls: HttpsFiles | null,
    private readonly droppedConnections: DroppedConnectionCounter,
    private readonly limits = HTTP_LIMITS,
  ) {
    super();
    if (tls === null) return;
    tls.onReload = (): void => {
      for (const server of this.tlsServers) server.setSecureContext(tlsOptions(tls));
    };
  }

  override initHttpServer(): void {
    const { connectionsMax } = this.limits;
    const server = this.serverFor(this.getInstance<Listener>());
    server.maxConnections = connectionsMax;
    limitConnectionsPerAddress(server, Math.ceil(connectionsMax / 4), this.droppedConnections);
    this.setHttpServer(server);
  }

  /**
   * Opens a separate port for health probes and metrics, so that they keep working when API clients
   * use up the main port's connections. If the node requires client certificates, this port
   * requires them for metrics but not for health probes. Resolves with the port number.
   */
  async listenForProbes(port: number, host?: string): Promise<number> {
    const serve = this.getInstance<Listener>();
    const certified = (this.tls?.current.ca ?? null) !== null;
    const listener: Listener = (request, response) => {
      const [path = ''] = (request.url ?? '').split('?');
      const isProved = !certified || (request.socket as TLSSocket).authorized;
      if (HEALTH_PROBE_PATHS.has(path) || (path === '/metrics' && isProved))
        serve(request, response);
      else response.writeHead(path === '/metrics' ? 401 : 404).end();
    };
    this.probes = this.serverFor(listener, { rejectUnauthorized: false });
    evictOldestConnectionAtLimit(this.probes, this.limits.probeConnectionsMax);
    await once(this.probes.listen(port, host), 'listening');
    return (this.probes.address() as AddressInfo).port;
  }

  override close(): Promise<void> {
    this.tls?.close();
    this.probes?.close();
    this.probes?.closeAllConnections();
    return super.close() as Promise<void>;
  }

  private serverFor(listener: Listener, more: TlsOptions = {}): Server {
    const { limits, tls } = this;
    const options: ServerOptions = {
      ...this.messageClasses,
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout: limits.requestTimeoutMs,
      connectionsCheckingInterval: limits.checkEveryMs,
      keepAliveTimeout: limits.keepAliveMs,
      maxHeaderSize: limits.headerBytesMax,
    };
    const handshakeTimeout = limits.headersTimeoutMs;
    const secure =
      tls && createTls({ ...options, handshakeTimeout, ...tlsOptions(tls), ...more }, listener);
    if (secure !== null) this.tlsServers.push(secure);
    secure?.on('secureConnection', (socket) => tls?.clients.track(socket));
    const server: Server = secure ?? createPlain(options, listener);
    server.maxHeadersCount = limits.headersMax;
    return server;
  }
}

function tlsOptions({ current: { cert, key, ca } }: HttpsFiles): TlsOptions {
  return {
    cert,
    key,
    minVersion: 'TLSv1.2',
    ...(ca !== null && { ca, requestCert: true, rejectUnauthorized: true }),
  };
}
