import { Inject, Injectable } from '@nestjs/common';
import { CertificateMonitor } from '../admin/health/certificate-monitor.js';
import type { Logger } from '../common/logger.js';
import { LOGGER, NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { LoginRenewal, type BrokerConnectionOptions } from '../transport/nats/login-renewal.js';
import { connectionOptions } from '../transport/nats/nats-connection-monitor.js';
import { BucketError } from './bucket-error.js';
import type { BucketStream } from './bucket-ports.js';
import type { JetStreamConnection } from './jetstream/jetstream-connection.js';

/** Loads the JetStream library and connects when a bucket is first used, and not before. */
@Injectable()
export class BucketConnector {
  private opening: Promise<JetStreamConnection> | null = null;
  private isClosed = false;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Pick<Configuration, 'node' | 'buckets'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'info' | 'warn'>,
    @Inject(CertificateMonitor) private readonly certificates: Pick<
      CertificateMonitor,
      'followBroker'
    >,
  ) {}

  /** Throws `BucketError` if the broker cannot be reached. The next call then connects again. */
  async openStream(bucket: string): Promise<BucketStream> {
    if (this.isClosed) throw new BucketError('reset', 'the node is stopping');
    const opening = (this.opening ??= this.connect());
    let connection: JetStreamConnection | null = null;
    try {
      connection = await opening;
      if (connection.isClosed)
        throw new BucketError('error', 'the broker has closed the connection');
      return connection.stream(bucket);
    } finally {
      if (this.opening === opening && (connection?.isClosed ?? true)) this.opening = null;
    }
  }

  close(): void {
    this.isClosed = true;
    // An attempt to connect that fails leaves nothing to close.
    this.opening?.then((connection) => connection.close()).catch(() => undefined);
  }

  private async connect(): Promise<JetStreamConnection> {
    const { node, buckets } = this.configuration;
    const library = await import('./jetstream/jetstream-connection.js');
    const createOptions = (): BrokerConnectionOptions =>
      connectionOptions(buckets.nats, `metad-${node}-buckets`, this.logger);
    const renewal = new LoginRenewal(buckets.nats, createOptions, this.logger);
    const opened = await library.JetStreamConnection.open(renewal.options, buckets.domain);
    void renewal.follow(opened.nats);
    void this.certificates.followBroker('buckets', opened.nats, buckets.nats);
    return opened;
  }
}
