import { setTimeout as sleep } from 'node:timers/promises';
import { checkServerIdentity } from 'node:tls';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import {
  BROKER_PING_OPTIONS,
  BrokerIdentityCheck,
  openBrokerConnection,
  parseBrokerServersAndCredentials,
  requiresTls,
  splitBrokerUrls,
} from '@metad/foundation';
import { createNodeInboxPrefix } from '@metad/settings/broker/reply-subject-policy.js';
import type { NatsSettings } from '@metad/settings/configuration.js';
import type { Logger } from '../../common/logger.js';
import { DEFAULT_PAYLOAD_BYTES_MAX } from './broker-limits.js';
import {
  credsFileAuthenticator,
  isLoginRejection,
  nkeyFileAuthenticator,
  urlAuthenticator,
} from '@metad/settings/broker/broker-login.js';
import { brokerTlsOptions } from '@metad/settings/broker/broker-tls.js';
import { DeniedSubscriptions } from './denied-subscriptions.js';
import { installFastPublish } from './fast-publish.js';
import {
  LoginRenewal,
  openTrialConnection,
  type BrokerConnectionOptions,
} from './login-renewal.js';

const reconnectWaitMs = 250;
/**
 * Time limit for the NATS handshake. Without it, a broker that fails during the handshake would
 * block the connection forever.
 */
const greetingMsMax = 5_000;
/** Time that the other nodes get to reconnect after this node has. */
const peerReconnectMs = 8 * reconnectWaitMs;
const firstWarningMs = 1_000;
const warningIntervalMs = 5_000;
/** The oldest nats-server that metad is tested with. */
const SERVER_VERSION_MIN = '2.9';

/**
 * Connects to the NATS broker. Waits until the broker can be reached, and throws if it then rejects
 * the login. Once established, the connection reconnects indefinitely.
 */
export async function connectNats(
  settings: NatsSettings,
  name: string,
  logger: Pick<Logger, 'info' | 'warn'>,
): Promise<NatsConnection> {
  const createOptions = (): BrokerConnectionOptions => connectionOptions(settings, name, logger);
  const renewal = new LoginRenewal(settings, createOptions, logger);
  const { options } = renewal;
  const stopWarning = warnWhileUnreachable(options, logger);
  try {
    const connection = await openBrokerConnection(connect, options);
    void explainOutages(connection, options, logger);
    void renewal.follow(connection);
    return installFastPublish(connection, options.warnOfLibrary);
  } finally {
    stopWarning();
  }
}

/**
 * Logs why reconnecting to NATS fails, because the NATS client does not report the reason. Runs
 * until the connection is closed.
 */
async function explainOutages(
  connection: NatsConnection,
  options: BrokerConnectionOptions,
  logger: Pick<Logger, 'warn'>,
): Promise<void> {
  let stopWarning: (() => void) | null = null;
  for await (const { type } of connection.status()) {
    // The client reports another disconnect after each rejected login.
    if (type === 'disconnect') stopWarning ??= warnWhileUnreachable(options, logger);
    else if (type === 'reconnect') {
      stopWarning?.();
      stopWarning = null;
    }
  }
  stopWarning?.();
}

/** Periodically logs why the broker cannot be reached, until the returned function is called. */
function warnWhileUnreachable(
  options: BrokerConnectionOptions,
  logger: Pick<Logger, 'warn'>,
): () => void {
  let timer = setTimeout(() => void warn(), firstWarningMs);
  let isWaiting = true;
  const warn = async (): Promise<void> => {
    const reason = await whyUnreachable(options);
    if (!isWaiting) return;
    const { servers } = options;
    if (reason !== null) logger.warn({ servers, reason }, 'cannot reach the NATS broker; retrying');
    timer = setTimeout(() => void warn(), warningIntervalMs);
  };
  return () => {
    isWaiting = false;
    clearTimeout(timer);
  };
}

/**
 * Returns the reason why the NATS broker is unreachable, or null if it is reachable now. It opens a
 * separate test connection, because the main connection uses `waitOnFirstConnect`, which hides
 * errors. That option is needed so that the client keeps trying unreachable servers.
 */
async function whyUnreachable(options: BrokerConnectionOptions): Promise<string | null> {
  try {
    const connection = await openTrialConnection(options);
    await connection.close();
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** Returns the options of a node's connection, which waits for the broker and reconnects without limit. */
export function connectionOptions(
  settings: NatsSettings,
  name: string,
  logger: Pick<Logger, 'warn'>,
): BrokerConnectionOptions {
  const { credsFile, nkeyFile, tls, latest } = settings;
  const urls = latest === null ? settings.servers : splitBrokerUrls(latest());
  const isTlsRequired =
    requiresTls(urls) || tls.ca !== null || tls.cert !== null || tls.handshakeFirst;
  const { servers } = parseBrokerServersAndCredentials(urls);
  const warn = (message: string): void => logger.warn(message);
  const identity = { servers, checkName: checkServerIdentity, isStrict: tls.strictHost };
  const options: BrokerConnectionOptions = {
    servers,
    identityCheck: new BrokerIdentityCheck(identity),
    warnOfLibrary: warn,
    name,
    timeout: greetingMsMax,
    waitOnFirstConnect: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: reconnectWaitMs,
    reconnectJitter: reconnectWaitMs,
    ...BROKER_PING_OPTIONS,
    ignoreClusterUpdates: false,
    noAsyncTraces: true,
    inboxPrefix: createNodeInboxPrefix(),
  };
  if (credsFile) options.authenticator = credsFileAuthenticator(credsFile);
  else if (nkeyFile) options.authenticator = nkeyFileAuthenticator(nkeyFile);
  else options.authenticator = urlAuthenticator({ urls, latest, isTlsRequired, warn });
  if (isTlsRequired) options.tls = brokerTlsOptions(tls, tls.handshakeFirst);
  return options;
}

/**
 * Tracks whether the node is connected to NATS, for logging, for the health probes, and to avoid
 * sending while disconnected. It also restores the subscriptions that the broker denies.
 */
export class NatsConnectionMonitor {
  private isConnected = true;
  private readonly createdAt = performance.now();
  private reconnectedAt = -Infinity;
  /** When the broker began to reject the login, or null if the last login succeeded. */
  private rejectedSince: number | null = null;
  /** The last logged error of the current outage. The client repeats it at every attempt. */
  private loggedError: string | null = null;
  private readonly subscriptions: DeniedSubscriptions;

  constructor(
    private readonly connection: NatsConnection,
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
  ) {
    this.subscriptions = new DeniedSubscriptions(connection, logger);
    // Start at once, because the connection can fail while the node recovers its log.
    void this.follow();
  }

  get connected(): boolean {
    return this.isConnected && !this.connection.isClosed();
  }

  /** When the node last connected to the broker, on the `performance.now()` clock. */
  get connectedAt(): number {
    return Math.max(this.createdAt, this.reconnectedAt);
  }

  /** For how long the broker has been rejecting the node's login. Zero if it is not. */
  get loginRejectedMs(): number {
    return this.rejectedSince === null ? 0 : performance.now() - this.rejectedSince;
  }

  /** The subjects that the broker currently does not let the node subscribe to. */
  get deniedSubjects(): readonly string[] {
    return this.subscriptions.subjects;
  }

  /** See `DeniedSubscriptions.probe`. */
  findDeniedSubjects(subjects: readonly string[], queue: string): Promise<string[]> {
    return this.subscriptions.probe(subjects, queue);
  }

  /** Calls `listener` if the NATS client closes the connection for good because of an error. */
  onFailure(listener: (error: Error) => void): void {
    void this.connection.closed().then((cause) => {
      if (cause) listener(new Error('the connection to the broker has closed', { cause }));
    });
  }

  /**
   * Waits until the broker answers and has all subscriptions, however long it is unreachable. Throws
   * if the connection is closed.
   */
  async waitForBroker(): Promise<void> {
    while (!(await this.pingBroker())) await sleep(reconnectWaitMs);
  }

  /**
   * Calls `ask`, which returns null if no peer answers, and repeats it as long as an outage of the
   * broker can explain that result. Throws if the connection is closed.
   */
  async retryAcrossOutages<Reply>(ask: () => Promise<Reply | null>): Promise<Reply | null> {
    for (;;) {
      await this.waitForBroker();
      const askedAt = performance.now();
      const reply = await ask();
      if (reply !== null) return reply;
      if ((await this.pingBroker()) && askedAt - this.reconnectedAt >= peerReconnectMs) return null;
      await sleep(reconnectWaitMs);
    }
  }

  private async pingBroker(): Promise<boolean> {
    if (this.connection.isClosed()) throw new Error('the connection to the broker has closed');
    if (!this.isConnected) return false;
    return this.connection.flush().then(
      () => true,
      () => false,
    );
  }

  /** Tracks and logs changes of the connection status until the connection is closed. */
  private async follow(): Promise<void> {
    this.checkServer();
    for await (const status of this.connection.status()) {
      if (status.type === 'disconnect' && this.isConnected) {
        this.isConnected = false;
        this.logger.warn({ server: status.server }, 'broker connection lost, reconnecting');
      } else if (status.type === 'reconnect') {
        this.onReconnect(status.server);
      } else if (status.type === 'error') {
        this.onError(status.error);
      } else if (status.type === 'slowConsumer') {
        this.logger.warn({ subject: status.sub.getSubject() }, 'subscription is slow');
      }
    }
  }

  private onReconnect(server: string): void {
    this.rejectedSince = null;
    this.loggedError = null;
    if (this.isConnected) return;
    this.isConnected = true;
    this.reconnectedAt = performance.now();
    this.logger.info({ server }, 'broker connection restored');
    this.checkServer();
  }

  private onError(error: Error): void {
    if (this.subscriptions.onError(error)) return;
    if (isLoginRejection(error)) this.rejectedSince ??= performance.now();
    if (error.message === this.loggedError) return;
    if (!this.isConnected) this.loggedError = error.message;
    this.logger.warn({ error: error.message }, 'broker reported an error');
  }

  private checkServer(): void {
    const { info } = this.connection;
    if (info === undefined) return;
    const { version, max_payload: maxPayload } = info;
    if (version.localeCompare(SERVER_VERSION_MIN, 'en', { numeric: true }) < 0) {
      this.logger.warn({ version }, `metad needs nats-server ${SERVER_VERSION_MIN} or later`);
    }
    if (maxPayload < DEFAULT_PAYLOAD_BYTES_MAX) {
      this.logger.warn(
        { maxPayload },
        "the broker's max_payload is below 1MB, so backups and large requests or replies can fail",
      );
    }
  }
}
