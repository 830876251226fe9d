import { connect, type NatsConnection, type NodeConnectionOptions } from '@nats-io/transport-node';
import {
  openBrokerConnection,
  parseBrokerServersAndCredentials,
  splitBrokerUrls,
  type BrokerOptions,
} from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import type { NatsSettings } from '@metad/settings/configuration.js';
import { onSighup } from '@metad/settings/sighup.js';
import { readPemFile } from '@metad/settings/files/text-file.js';

export type BrokerConnectionOptions = NodeConnectionOptions & BrokerOptions;

/** Opens a second connection that makes one attempt, and so reports why a login fails. */
export const openTrialConnection = (options: BrokerConnectionOptions): Promise<NatsConnection> =>
  openBrokerConnection(connect, { ...options, waitOnFirstConnect: false, reconnect: false });

/**
 * Makes a connection log in again on SIGHUP if the credentials in its files have changed. A change
 * alone has no such effect, because all nodes that share a file would then disconnect together.
 * Create the object before the connection, so that it misses no change.
 */
export class LoginRenewal {
  /** The options with which to open the connection. */
  readonly options: BrokerConnectionOptions;
  /** The credentials as they were just before the latest login. */
  private used: string;
  private isRenewing = false;
  private isRequested = false;

  constructor(
    private readonly settings: NatsSettings,
    /** Returns new options, whose authenticator cannot fall back on earlier credentials. */
    private readonly createOptions: () => BrokerConnectionOptions,
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
  ) {
    this.used = readCredentials(settings);
    this.options = createOptions();
  }

  /** Runs until the connection is closed. */
  async follow(connection: NatsConnection): Promise<void> {
    const stopListening = onSighup(() => void this.request(connection));
    for await (const { type } of connection.status())
      if (type === 'reconnecting') this.used = readCredentials(this.settings);
    stopListening();
  }

  private async request(connection: NatsConnection): Promise<void> {
    this.isRequested = true;
    if (this.isRenewing) return;
    this.isRenewing = true;
    while (this.isRequested) {
      this.isRequested = false;
      await this.renew(connection).catch(({ message: reason }: Error) =>
        this.logger.warn(
          { reason },
          'cannot log in to the broker with the changed credentials; the previous login is still in use',
        ),
      );
    }
    this.isRenewing = false;
  }

  private async renew(connection: NatsConnection): Promise<void> {
    const { settings, options, logger } = this;
    const credentials = readCredentials(settings);
    if (credentials === this.used) return;
    // A working connection is given up only for credentials that the broker accepts.
    const { servers = [] } = options;
    const trial = await openTrialConnection({ ...this.createOptions(), servers });
    await trial.close();
    if (credentials === this.used) return;
    logger.info({ connection: options.name }, 'logging in to the broker with changed credentials');
    await connection.reconnect();
  }
}

/** Returns a text that changes whenever the credentials do. */
function readCredentials({ credsFile, nkeyFile, tls, latest }: NatsSettings): string {
  const { user, pass, token } = parseBrokerServersAndCredentials(splitBrokerUrls(latest?.() ?? ''));
  const files = [credsFile, nkeyFile, tls.cert, tls.key].map((path) => {
    try {
      return path && readPemFile(path);
    } catch {
      return null;
    }
  });
  return JSON.stringify([user, pass, token, ...files]);
}
