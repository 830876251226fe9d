import type { X509Certificate } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import {
  maxCertificatesPerStatusReport,
  type ExpiringCertificate,
} from '@metad/contract/node-report';
import { parseConnectionTargets, PgDatabase, resolveDatabaseUrl } from '@metad/projection';
import type { Logger } from '../../common/logger.js';
import { LOGGER, NATS_CONNECTION, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration, NatsSettings } from '@metad/settings/configuration.js';
import { onSighup } from '@metad/settings/sighup.js';
import {
  createCertificateReader,
  listPeerCertificates,
} from '@metad/settings/files/pem-certificates.js';
import { readPemFile } from '@metad/settings/files/text-file.js';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';
import { brokerCertificateFetcher } from '../../transport/nats/broker-certificates.js';
import {
  expiryTime,
  isSameAuthority,
  lastToExpire,
  warningTime,
  withAuthorities,
  type CertificateUse,
} from '@metad/diagnosis/health/certificate-expiry.js';
import { ServerChain, serverChainCheckMs } from './server-chain.js';

const databaseTimeoutMs = 5_000;
const subjectCharsMax = 240;

type Certificates = () => readonly X509Certificate[];

interface CertificateStatus {
  readonly use: CertificateUse;
  readonly subject: string;
  readonly expiresAt: number;
  readonly warnsAt: number;
}

/** The certificates that HTTPS uses now, which differ from its files while those are invalid. */
interface HttpsCertificates {
  readonly chain: Certificates;
  readonly authorities: Certificates;
  readonly clients: { readonly inUse: Certificates };
}

/** A server to which the node connects. */
interface Server {
  readonly presented: ServerChain;
  readonly authorities: Certificates;
  readonly clientChain: Certificates;
}
type ServerName = 'broker' | 'buckets' | 'database';

export const certificateMetrics = (
  list: () => readonly CertificateStatus[],
): MetricDefinitions => ({
  'metad_certificate_remaining_seconds{use,subject}': [
    'Time until a certificate that this node needs expires; negative afterwards.',
    () =>
      list().map(
        ({ use, subject, expiresAt }) => [use, subject, (expiresAt - Date.now()) / 1_000] as const,
      ),
  ],
  'metad_certificate_expiring{use,subject}': [
    'Whether the certificate has expired or is about to: 1 or 0.',
    () =>
      list().map(
        ({ use, subject, warnsAt }) => [use, subject, Number(warnsAt <= Date.now())] as const,
      ),
  ],
});

const readerOfFile = (path: string | null | undefined): Certificates =>
  createCertificateReader(() => path && readPemFile(path));

/**
 * Knows the certificates on which this node depends, and when they expire.
 *
 * The use `https` is the chain that the node serves. `https-client` is the authorities in
 * `METAD_HTTP_TLS_CA` whose clients were connected in the last 24 hours, and the one that expires
 * last. `broker`, `buckets` and `database` are the chains of the servers that the node uses, and
 * with the suffix `-client` they are the node's certificates for those servers.
 */
@Injectable()
export class CertificateMonitor implements OnModuleInit, OnModuleDestroy {
  https: HttpsCertificates | null = null;
  private readonly servers = new Map<ServerName, Server>();
  /** The private authorities that apply to a connection which names none. */
  private readonly extraAuthorities = readerOfFile(process.env['NODE_EXTRA_CA_CERTS']);
  private stop = (): void => undefined;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    @Inject(NATS_CONNECTION) private readonly connection: NatsConnection,
    private readonly metrics: MetricsRegistry,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  onModuleInit(): void {
    const { nats, database } = this.configuration;
    void this.followBroker('broker', this.connection, nats);
    if (database !== null) this.followDatabase(database);
    const timer = setInterval(() => {
      for (const server of this.servers.values())
        void server.presented.check(Date.now(), this.chainOf(server));
    }, serverChainCheckMs).unref();
    const stopListening = onSighup(() => {
      for (const { presented } of this.servers.values()) void presented.refresh(Date.now());
    });
    this.stop = (): void => {
      clearInterval(timer);
      stopListening();
    };
    this.metrics.expose(certificateMetrics(() => this.list()));
  }

  onModuleDestroy(): void {
    this.stop();
  }

  expiring(): ExpiringCertificate[] {
    const now = Date.now();
    return this.list()
      .filter(({ warnsAt }) => warnsAt <= now)
      .map(({ use, subject, expiresAt }) => ({
        use,
        subject,
        expiresAt,
        hasExpired: expiresAt < now,
      }));
  }

  /** Runs until the connection is closed. */
  async followBroker(
    name: 'broker' | 'buckets',
    connection: NatsConnection,
    settings: NatsSettings,
  ): Promise<void> {
    const warn = (message: string): void => this.logger.warn(message);
    const presented = new ServerChain(brokerCertificateFetcher(connection, settings.tls, warn));
    const { ca, cert } = settings.tls;
    const server = { presented, authorities: readerOfFile(ca), clientChain: readerOfFile(cert) };
    this.servers.set(name, server);
    void presented.refresh(Date.now());
    for await (const { type } of connection.status())
      if (type === 'reconnect') void presented.refresh(Date.now());
    if (this.servers.get(name) === server) this.servers.delete(name);
  }

  private followDatabase(database: NonNullable<Configuration['database']>): void {
    const tlsOptions = (): ConnectionOptions | null => {
      const targets = parseConnectionTargets(resolveDatabaseUrl(database));
      const tls = targets.find(({ config, isFallback }) => config.ssl && !isFallback)?.config.ssl;
      if (!tls) return null;
      // With `sslmode=prefer` and no authority, the URL neither requires TLS nor checks a certificate.
      const isOptional = targets.some(({ isFallback }) => isFallback);
      return isOptional && tls.rejectUnauthorized === false ? null : tls;
    };
    const presented = new ServerChain(async () => {
      if (tlsOptions() === null) return [];
      const { certificate } = await PgDatabase.findServer({
        ...database,
        applicationName: 'metad certificates',
        statementTimeoutMs: databaseTimeoutMs,
      });
      return listPeerCertificates(certificate);
    });
    this.servers.set('database', {
      presented,
      authorities: createCertificateReader(() => tlsOptions()?.ca?.toString()),
      clientChain: createCertificateReader(() => tlsOptions()?.cert?.toString()),
    });
    void presented.refresh(Date.now());
  }

  private chainOf({ presented, authorities }: Server): X509Certificate[] {
    const named = authorities();
    return withAuthorities(
      presented.certificates,
      named.length > 0 ? named : this.extraAuthorities(),
    );
  }

  /** Returns the certificates in the order of their warnings, with one for each use and subject. */
  private list(): CertificateStatus[] {
    const all = this.chains().flatMap(([use, chain]) =>
      chain.map((certificate) => ({
        use,
        subject: subjectOf(certificate),
        expiresAt: expiryTime(certificate),
        warnsAt: warningTime(certificate),
      })),
    );
    return all
      .sort((a, b) => a.warnsAt - b.warnsAt)
      .filter(
        (one) => one === all.find(({ use, subject }) => use === one.use && subject === one.subject),
      )
      .slice(0, maxCertificatesPerStatusReport);
  }

  private chains(): (readonly [CertificateUse, readonly X509Certificate[]])[] {
    const { https, servers } = this;
    // The node does not know what its peers trust, so it looks for its own issuers in every file.
    const known = [https, ...servers.values()]
      .flatMap((one) => one?.authorities() ?? [])
      .concat(this.extraAuthorities());
    return [
      ['https', withAuthorities(https?.chain() ?? [], known)],
      ['https-client', https === null ? [] : clientAuthoritiesOf(https)],
      ...[...servers].flatMap(([name, server]) => [
        [name, this.chainOf(server)] as const,
        [`${name}-client`, withAuthorities(server.clientChain(), known)] as const,
      ]),
    ];
  }
}

/** The last authority to expire counts even without clients, because none can connect after that. */
function clientAuthoritiesOf({ authorities, clients }: HttpsCertificates): X509Certificate[] {
  const all = authorities();
  const renewed = clients
    .inUse()
    .map((used) => lastToExpire(all.filter((one) => isSameAuthority(one, used))));
  return [...renewed, lastToExpire(all)].filter((one) => one !== undefined);
}

/** A certificate may have only alternative names. */
const subjectOf = ({ subject, subjectAltName }: X509Certificate): string =>
  (subject || subjectAltName || '').replaceAll('\n', ', ').slice(0, subjectCharsMax);
