import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection, type NodeConnectionOptions } from '@nats-io/transport-node';
import { openBrokerConnection, type BrokerOptions } from '@metad/foundation';
import { BucketError } from '../bucket-error.js';
import type { BucketStream } from '../bucket-ports.js';
import { requestTimeoutMs } from './jetstream-errors.js';
import { KvStream, type JetStreamApi } from './kv-stream.js';

/** The `server_name` of the launcher's embedded broker, which has no JetStream. */
const EMBEDDED_BROKER = 'metad-embedded';

/** A connection that only buckets use, so that their writes never queue ahead of Raft's messages. */
export class JetStreamConnection {
  private constructor(private readonly api: JetStreamApi) {}

  /** Throws `BucketError` if no broker can be reached. An open connection reconnects by itself. */
  static async open(
    options: NodeConnectionOptions & BrokerOptions,
    domain: string | null,
  ): Promise<JetStreamConnection> {
    const connection = await openBrokerConnection(connect, {
      ...options,
      waitOnFirstConnect: false,
    }).catch((error: Error) => {
      throw new BucketError(
        'error',
        `cannot connect to the broker of the buckets: ${error.message}`,
      );
    });
    const settings = { timeout: requestTimeoutMs, ...(domain !== null && { domain }) };
    const client = jetstream(connection, { ...settings });
    const manager = await jetstreamManager(connection, { ...settings, checkAPI: false });
    return new JetStreamConnection({ connection, client, manager, domain });
  }

  get nats(): NatsConnection {
    return this.api.connection;
  }

  get isClosed(): boolean {
    return this.api.connection.isClosed();
  }

  stream(bucket: string): BucketStream {
    if (this.api.connection.info?.server_name !== EMBEDDED_BROKER)
      return new KvStream(this.api, bucket);
    const message =
      'the embedded broker has no JetStream; install nats-server and start metad again';
    throw new BucketError('error', message);
  }

  close(): Promise<void> {
    return this.api.connection.close();
  }
}
