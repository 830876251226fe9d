import type { NestExpressApplication } from '@nestjs/platform-express';
import { isLoopback } from '@metad/settings/loopback.js';
import { OpenIdProvider } from '../auth/oidc/open-id-provider.js';
import { TokenStore } from '../auth/tokens/token-store.js';
import type { DroppedConnectionCounter } from './open-connections.js';
import { AdminRouter } from '../admin/admin-router.js';
import type { HttpSettings } from '@metad/settings/configuration.js';
import type { Logger } from '../common/logger.js';
import { MetricsRegistry, type MetricDefinitions } from '../telemetry/metrics-registry.js';
import { HttpAuthenticator, type AccessDenial } from './access/http-authenticator.js';

const reviewMs = 1_000;

interface InstalledAuthenticator {
  close(): void;
}

/** Installs the `HttpAuthenticator` in front of all routes of `app`. Call it before `listen`. */
export function installHttpAuthenticator(
  app: NestExpressApplication,
  settings: HttpSettings,
  logger: Logger,
  onRefused: (refused: AccessDenial) => void,
): InstalledAuthenticator {
  const { host, hosts, tokensFile, allowsAnonymous, tls } = settings;
  const tokens = tokensFile === null ? null : openTokens(tokensFile, logger);
  const router = app.get(AdminRouter);
  const authenticator = new HttpAuthenticator({
    tokens,
    allowsAnonymous,
    provider: app.get<OpenIdProvider | null>(OpenIdProvider),
    loopbackNames: isLoopback(host) ? hosts : null,
    isTls: tls !== null,
    onlyReads: (noun, verb) => router.onlyReads(noun, verb),
    onRefused: (refused) => {
      logger.warn(refused, 'access refused');
      onRefused(refused);
    },
  });
  app.use(authenticator.handle);
  app.get(MetricsRegistry).expose(rejectedRequestMetrics(authenticator.refused));
  if (tokens !== null && tls === null && !isLoopback(host)) {
    logger.warn(
      { host },
      'tokens cross the network unencrypted: set METAD_HTTP_TLS_CERT and METAD_HTTP_TLS_KEY',
    );
  }
  const reviewing = setInterval(() => authenticator.review(), reviewMs).unref();
  return {
    close: () => {
      clearInterval(reviewing);
      tokens?.close();
    },
  };
}

function openTokens(file: string, logger: Logger): TokenStore {
  const tokens = new TokenStore(file, {
    onReload: (count, groups) => logger.info({ file, count, groups }, 'reloaded the tokens file'),
    onTrouble: (reason) =>
      logger.error(
        { reason },
        'failed to reload the tokens file; the previous tokens are still in use',
      ),
  });
  tokens.watch();
  return tokens;
}

/** Defines the metric that counts rejected and dropped HTTP connections. */
export const droppedConnectionMetrics = ({
  counts,
}: Pick<DroppedConnectionCounter, 'counts'>): MetricDefinitions => ({
  'metad_http_cut_off_total{reason}': [
    'HTTP connections closed by the node, by reason: `address` (per-address connection limit), ' +
      '`all` (total connection limit) or `unread` (the client did not read its response).',
    () => counts,
  ],
});

/** Defines the metric that counts HTTP requests rejected by access control. */
export const rejectedRequestMetrics = (
  refused: ReadonlyMap<string, number>,
): MetricDefinitions => ({
  'metad_http_refused_total{code}': [
    'HTTP requests refused before they reached a controller, by error code.',
    () => refused,
  ],
});
