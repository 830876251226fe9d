// The public declarations must not reach this file, because TypeScript 5.1 rejects the NATS types.
import { checkServerIdentity } from 'node:tls';
import { errors, type Authenticator, type NodeConnectionOptions } from '@nats-io/transport-node';
import type { CommandWarning } from '@metad/contract';
import {
  BROKER_PING_OPTIONS,
  BrokerIdentityCheck,
  describeUnusableBrokerUrl,
  parseBrokerServersAndCredentials,
  requiresTls,
  splitBrokerUrls,
  type BrokerOptions,
} from '@metad/foundation';
import type { OpenConnectionOptions } from './connection-options.js';

/** Translates the client's options into those of the NATS client. */
export function natsOptionsOf(
  { servers, nats = {}, tlsStrictHost = isStrictByEnvironment() }: OpenConnectionOptions,
  onWarning: (warning: CommandWarning) => void,
): NodeConnectionOptions & BrokerOptions {
  const given = nats as NodeConnectionOptions;
  const urls = [servers ?? given.servers ?? []]
    .flat()
    .flatMap(splitBrokerUrls)
    .filter((url) => url !== '');
  const unusable = describeUnusableBrokerUrl(urls);
  if (unusable !== null) throw new errors.InvalidArgumentError(unusable);
  const { servers: addresses, ...urlCredentials } = parseBrokerServersAndCredentials(urls);
  const hasCredentials = (given.authenticator ?? given.user ?? given.token) !== undefined;
  // A program that sets one ping option keeps the default of earlier releases for the other.
  const hasPingOptions = (given.pingInterval ?? given.maxPingOut) !== undefined;
  const needsTls = requiresTls(urls);
  if (needsTls && given.tls === null) {
    throw new errors.InvalidArgumentError('a tls:// URL requires TLS, but nats.tls is null');
  }
  return {
    timeout: 5_000, // Handshake timeout, in case a server stops during the handshake.
    reconnectTimeWait: 250,
    reconnectJitter: 250,
    ...given,
    ...(hasPingOptions ? { pingInterval: given.pingInterval ?? 10_000 } : BROKER_PING_OPTIONS),
    ...(!hasCredentials && urlCredentials),
    ...(given.authenticator && { authenticator: [given.authenticator].flat().map(withFallback) }),
    maxReconnectAttempts: given.maxReconnectAttempts ?? -1,
    noAsyncTraces: true,
    servers: addresses,
    ...(needsTls && { tls: { ...given.tls } }),
    identityCheck: new BrokerIdentityCheck({
      servers: addresses,
      checkName: checkServerIdentity,
      isStrict: tlsStrictHost,
    }),
    warnOfLibrary: (message) => onWarning({ code: 'UNKNOWN_LIBRARY_VERSION', message }),
  };
}

function isStrictByEnvironment(): boolean {
  const value = process.env['NATS_TLS_STRICT_HOST'] || 'on';
  if (value === 'on' || value === 'off') return value === 'on';
  throw new errors.InvalidArgumentError('NATS_TLS_STRICT_HOST must be on or off');
}

/**
 * Repeats the last credentials if an authenticator throws, for example while its file is being
 * replaced. The NATS client would close the connection for good, whereas it retries a rejected
 * login. From 3.5 on, it also passes a signal, and an authenticator may return a promise.
 */
function withFallback(authenticator: Authenticator): Authenticator {
  let last: { readonly credentials: unknown } | null = null;
  const remember = (credentials: unknown): unknown => {
    last = { credentials };
    return credentials;
  };
  const repeatLast = (error: unknown): unknown => {
    if (last === null) throw error;
    return last.credentials;
  };
  return ((...parameters) => {
    try {
      const result: unknown = authenticator(...parameters);
      return result instanceof Promise ? result.then(remember, repeatLast) : remember(result);
    } catch (error) {
      return repeatLast(error);
    }
  }) as Authenticator;
}
