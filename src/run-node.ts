import { setFlagsFromString } from 'node:v8';
import type { AddressInfo } from 'node:net';
import { NestFactory, type NestApplication } from '@nestjs/core';
import { omitStacksOfRetryableErrors } from '@metad/contract';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { CertificateMonitor } from './admin/health/certificate-monitor.js';
import { AuditLog } from './audit/audit-log.js';
import { DroppedConnectionCounter } from './http/open-connections.js';
import { restrictPermissionsToOwner } from './node/private-folder.js';
import { DirectoryError, LockedError, UnknownLogFormat } from '@metad/raft';
import { AppModule, type NodeBootstrapOptions } from './app.module.js';
import { deniedAccessToAuditEvent } from './audit/audit-event-mappers.js';
import { EventDelivery } from './application/event-delivery.js';
import { ApplicationHandlers } from './events/application-handlers.js';
import { HealthChecks } from './node/health/health-checks.js';
import { HostedApplication, shutdownHooksMsMax } from './application/hosted-application.js';
import { DuplicateNestError } from './application/nest-copies.js';
import { ReplyCopyInterceptor } from './application/reply-copy.interceptor.js';
import { StepGuard } from './application/step-guard.js';
import { LeaderWaitQueue } from './command/leader-wait-queue.js';
import { HttpDrain } from './http/http-drain.js';
import {
  HTTP_LIMITS,
  ConnectionLimitingExpressAdapter,
} from './http/connection-limiting-express-adapter.js';
import { HttpsFiles } from './http/https-files.js';
import { outliveTerminal } from '@metad/settings/sighup.js';
import { explainListenError } from './http/listen-error.js';
import { toListenHost, toLocalUrlHost } from './http/socket-addresses.js';
import {
  droppedConnectionMetrics,
  installHttpAuthenticator,
} from './http/install-http-authenticator.js';
import { processMemoryLimit } from './limits/memory/process-memory-meter.js';
import { fitSemiSpaceTo } from './limits/memory/semi-space.js';
import { LifecycleHooks } from './common/lifecycle-hooks.js';
import { NodeLifecycle } from './node/node-lifecycle.js';
import { LocalNodeInfo } from './common/local-node-info.js';
import type { Logger } from './common/logger.js';
import { createNestLogger } from './node/nest-logger.js';
import { exitOnSignalDuring } from './node/stop-signals.js';
import { isLoginRejection } from '@metad/settings/broker/broker-login.js';
import { connectNats } from './transport/nats/nats-connection-monitor.js';
import { NatsServerStrategy, ReservedPatternError } from './transport/nats/nats-server.strategy.js';
import { MetricsRegistry } from './telemetry/metrics-registry.js';
import { requestMetrics } from './node/process-metrics.js';
import { startOpenTelemetryTracing } from './telemetry/tracing/open-tracing.js';
import type { CommandTracer } from './telemetry/tracing/command-tracer.js';
import { ServiceDiscovery } from './node/service-discovery.js';
import { waitForPromiseOrTimeout } from './common/wait-at-most.js';

/**
 * Time limit for each step of the final shutdown, because the broker or the trace collector may be
 * unreachable.
 */
const shutdownStepMsMax = 500;

/** Runs one node until it is asked to stop. Resolves with the exit code. */
export async function runNode(
  program: Omit<NodeBootstrapOptions, 'connection' | 'tracing'>,
): Promise<number> {
  // Disable V8's pretenuring, which costs about 8% of the throughput. Request objects survive a few
  // minor garbage collections while they wait for consensus, so V8 would allocate them in the old
  // generation. There they would keep other garbage alive until the next full collection.
  setFlagsFromString('--no-allocation-site-pretenuring');
  const { configuration, logger, version } = program;
  fitSemiSpaceTo(configuration.memoryMax ?? processMemoryLimit());
  const { node, cluster, nats, http } = configuration;
  const httpsFiles = http.tls && new HttpsFiles(http.tls, logger);
  // A node that rereads one of these files on SIGHUP does not end with its terminal.
  if (http.tls !== null || http.tokensFile !== null) outliveTerminal();
  logger.info({ version, pid: process.pid }, 'starting');
  const { imports, guards, interceptors } = program.extensions;
  const application =
    imports.length + guards.length + interceptors.length > 0
      ? new HostedApplication(program.extensions, configuration, logger)
      : null;
  try {
    await application?.prepare(process.argv[1] ?? '');
  } catch (error) {
    reportStartupError(error, logger);
    return 1;
  }
  const connection = await exitOnSignalDuring(
    connectNats(nats, `${cluster}/${node}`, logger),
    logger,
  ).catch((error: unknown) => reportConnectionError(error, logger));
  if (connection === null) return 1;
  const tracing =
    configuration.tracing &&
    (await startOpenTelemetryTracing(configuration.tracing, { node, cluster, version }));
  const module = AppModule.forRoot({ ...program, connection, tracing });
  const options = {
    logger: createNestLogger(logger),
    abortOnError: false,
    bodyParser: false,
    rawBody: true,
  };
  const droppedConnections = new DroppedConnectionCounter(logger);
  const limits = { ...HTTP_LIMITS, connectionsMax: http.connectionsMax };
  const adapter = new ConnectionLimitingExpressAdapter(httpsFiles, droppedConnections, limits);
  omitStacksOfRetryableErrors();
  const app = await NestFactory.create<NestExpressApplication>(module, adapter, options).catch(
    (error) => reportStartupError(error, logger),
  );
  if (app === null) {
    await connection.close();
    return 1;
  }
  const wide = restrictPermissionsToOwner(configuration.dataDir);
  if (wide.closed + wide.open > 0)
    logger.warn(wide, 'the data directory was accessible to other users');
  const stepGuard = application && app.get(StepGuard);
  if (stepGuard?.hasGuards === true) app.useGlobalGuards(stepGuard);
  if (imports.length + interceptors.length > 0)
    app.useGlobalInterceptors(new ReplyCopyInterceptor());
  const strategy = app.get(NatsServerStrategy);
  app.disable('x-powered-by');
  app.get(CertificateMonitor).https = httpsFiles;
  const audit = app.get(AuditLog);
  const nodeInfo = app.get(LocalNodeInfo);
  const isInService = (): boolean => nodeInfo.state === 'serving';
  const httpDrain = new HttpDrain(app.getHttpServer(), droppedConnections, isInService);
  app.use(httpDrain.handle);
  const authenticator = installHttpAuthenticator(app, http, logger, (refused) =>
    audit.record(deniedAccessToAuditEvent(refused)),
  );
  try {
    app.connectMicroservice({ strategy }, { inheritAppConfig: true });
    app.connectMicroservice({ strategy: strategy.peerTransport });
    application?.connectControllers(app);
  } catch (error) {
    reportStartupError(error, logger);
    authenticator.close();
    await connection.close();
    return 1;
  }
  await app.startAllMicroservices();
  const listenHost = toListenHost(http.host);
  const probePort = await (
    listenHost === undefined ? app.listen(http.port) : app.listen(http.port, listenHost)
  )
    .then(() => adapter.listenForProbes(http.probePort, listenHost))
    .catch((error: unknown) => explainListenError(error, http));
  if (typeof probePort !== 'number') {
    logger.fatal(probePort.about, probePort.message);
    authenticator.close();
    await app.close();
    await connection.close();
    return 1;
  }
  const scheme = http.tls === null ? 'http' : 'https';
  const listening = app.getHttpServer().address() as AddressInfo;
  const url = `${scheme}://${toLocalUrlHost(listening)}:${listening.port}`;
  nodeInfo.http = url;
  const probes = url.replace(/\d+$/, String(probePort));
  app.get(MetricsRegistry).expose(droppedConnectionMetrics(droppedConnections));
  app.get(MetricsRegistry).expose(requestMetrics(strategy.statistics, () => strategy.unanswerable));
  if (app.get(ApplicationHandlers).exist) {
    const delivery = app.get(EventDelivery);
    app.get(HealthChecks).register('handlers', ['ready'], () => delivery.checkReadiness());
  }
  const discovery = app.get(ServiceDiscovery);
  discovery.start();
  const lifecycle = app.get(NodeLifecycle);
  const leaderWaitQueue = app.get(LeaderWaitQueue);
  for (const part of [strategy, httpDrain]) lifecycle.onFailure(() => part.rejectRequests());
  lifecycle.onFailure(() => leaderWaitQueue.stop());
  // The HTTP server starts last and stops first, because it needs all other components to answer
  // the requests that it has accepted.
  app.get(LifecycleHooks).add({ name: 'http', stop: (ms) => httpDrain.drain(ms) });
  let code = await lifecycle.untilStopped({ http: url, probes });
  discovery.stop();
  authenticator.close();
  // Nest passes the signal to the shutdown hooks, although its interface omits the parameter.
  const closable: Pick<NestApplication, 'close'> = app;
  const closing = Promise.all([closable.close(lifecycle.signal), httpDrain.end()]);
  // After a fatal error, the process must end quickly so that it can be restarted.
  const hooksMs = code === 0 ? shutdownHooksMsMax : shutdownStepMsMax;
  if (application === null) await waitForPromiseOrTimeout(shutdownStepMsMax, closing);
  else if (!(await application.waitForShutdown(closing, hooksMs))) code ||= 1;
  if (tracing) await waitForPromiseOrTimeout(shutdownStepMsMax, endTracing(tracing, logger));
  await waitForPromiseOrTimeout(shutdownStepMsMax, connection.close());
  logger.info({ exitCode: code }, 'stopped');
  return code;
}

const endTracing = (tracer: CommandTracer, logger: Logger): Promise<void> =>
  tracer.shutdown().catch((error: unknown) => {
    logger.warn({ err: error }, 'failed to export the last trace spans');
  });

/** A node waits for an unreachable broker, so the cause is a rejected login or a wrong setting. */
function reportConnectionError(error: unknown, logger: Logger): null {
  const reason = error instanceof Error ? error.message : String(error);
  if (isLoginRejection(error))
    logger.fatal({ reason }, "the NATS broker rejects this node's credentials");
  else logger.fatal({ reason }, 'cannot connect to the NATS broker');
  return null;
}

/**
 * Logs a one-line error if the data directory or a message pattern cannot be used. Rethrows any
 * other startup error, which is a bug.
 */
function reportStartupError(error: unknown, logger: Logger): null {
  if (error instanceof DirectoryError) {
    logger.fatal({ code: error.code }, error.message);
    return null;
  }
  if (
    error instanceof DuplicateNestError ||
    error instanceof LockedError ||
    error instanceof UnknownLogFormat ||
    error instanceof ReservedPatternError
  ) {
    logger.fatal(error.message);
    return null;
  }
  throw error;
}
