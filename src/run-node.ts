import { setFlagsFromString } from 'node:v8';
import { NestFactory } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import { AuditLog } from './audit/audit-log.js';
import { CutOffs } from './http/open-connections.js';
import { keepPrivate } from './node/private-folder.js';
import { DirectoryError, LockedError, UnknownLogFormat } from '@metad/raft';
import { AppModule } from './app.module.js';
import { ofAccess } from './audit/audited.js';
import type { AppOptions } from './node/core.module.js';
import { ReplyCopyInterceptor } from './application/reply-copy.interceptor.js';
import { LeaderSearches } from './command/leader-search.js';
import { HttpDoor } from './http/http-door.js';
import { HTTP_LIMITS, LimitedAdapter } from './http/http-server.js';
import { listenFault } from './http/listen-fault.js';
import { cutOffReadings, openFrontDoor } from './http/open-front-door.js';
import { Stages } from './common/stages.js';
import { Lifecycle } from './node/lifecycle.js';
import { NodeFacts } from './common/node-facts.js';
import { nestLogger, type Logger } from './common/logger.js';
import { connectNats } from './transport/nats/nats-connection.js';
import { NatsServerStrategy } from './transport/nats/nats-server.strategy.js';
import { Metrics } from './telemetry/metrics.js';
import { requestReadings } from './node/node-readings.js';
import { openTracing } from './telemetry/tracing/open-tracing.js';
import type { Tracing } from './telemetry/tracing/tracing.js';
import { ServiceDiscovery } from './node/service-discovery.js';
import { within } from './common/within.js';

/**
 * Time limit for each step of the final shutdown, because the broker or the trace collector may be
 * unreachable.
 */
const farewellMsMax = 500;

/** Runs one node until it is asked to stop. Resolves with the exit code. */
export async function runNode(
  program: Omit<AppOptions, 'connection' | 'tracing'>,
): Promise<number> {
  // The objects of a request survive a few minor collections while it waits for consensus. V8 would
  // conclude that they are long-lived and allocate them in the old generation, where they keep
  // young garbage alive until the next full collection. That costs about 8% of the throughput.
  setFlagsFromString('--no-allocation-site-pretenuring');
  const { configuration, logger, version } = program;
  const { node, cluster, nats, http } = configuration;
  logger.info({ version, pid: process.pid }, 'starting');
  const connection = await connectNats(nats, `${cluster}/${node}`, logger);
  const tracing =
    configuration.tracing && (await openTracing(configuration.tracing, { node, cluster, version }));
  const module = AppModule.forRoot({ ...program, connection, tracing });
  const options = { logger: nestLogger(logger), abortOnError: false, bodyParser: false };
  const cutOffs = new CutOffs(logger);
  const limits = { ...HTTP_LIMITS, connectionsMax: http.connectionsMax };
  const adapter = new LimitedAdapter(http.tls, cutOffs, limits);
  const app = await NestFactory.create<NestExpressApplication>(module, adapter, options).catch(
    (fault) => explain(fault, logger),
  );
  if (app === null) {
    await connection.close();
    return 1;
  }
  const wide = keepPrivate(configuration.dataDir);
  if (wide.closed + wide.open > 0) logger.warn(wide, 'the data directory was accessible to other users');
  const { imports, interceptors } = program.extensions;
  if (imports.length + interceptors.length > 0)
    app.useGlobalInterceptors(new ReplyCopyInterceptor());
  const strategy = app.get(NatsServerStrategy);
  app.connectMicroservice({ strategy }, { inheritAppConfig: true });
  app.connectMicroservice({ strategy: strategy.peerTransport });
  app.disable('x-powered-by');
  const audit = app.get(AuditLog);
  const door = new HttpDoor(app.getHttpServer(), cutOffs);
  app.use(door.handle);
  const frontDoor = openFrontDoor(app, http, logger, (refused) => audit.record(ofAccess(refused)));
  await app.startAllMicroservices();
  const probePort = await app
    .listen(http.port, http.host)
    .then(() => adapter.listenForProbes(http.probePort, http.host))
    .catch((fault: unknown) => listenFault(fault, http));
  if (typeof probePort !== 'number') {
    logger.fatal(probePort.about, probePort.message);
    frontDoor.close();
    await app.close();
    await connection.close();
    return 1;
  }
  const scheme = http.tls === null ? 'http' : 'https';
  const url = (await app.getUrl()).replace('[::1]', '127.0.0.1').replace(/^https?/, scheme);
  const facts = app.get(NodeFacts);
  facts.http = url;
  const probes = url.replace(/\d+$/, String(probePort));
  app.get(Metrics).expose(cutOffReadings(cutOffs));
  app.get(Metrics).expose(requestReadings(strategy.statistics, () => strategy.unanswerable));
  const discovery = app.get(ServiceDiscovery);
  discovery.start();
  const lifecycle = app.get(Lifecycle);
  const searches = app.get(LeaderSearches);
  for (const part of [strategy, door]) lifecycle.onFailure(() => part.shut());
  lifecycle.onFailure(() => searches.stop());
  // HTTP starts last and stops first, because the requests that it has accepted need all other
  // components.
  app.get(Stages).add({ name: 'http', stop: (ms) => door.leave(ms) });
  const code = await lifecycle.untilStopped({ http: url, probes });
  discovery.stop();
  frontDoor.close();
  await within(farewellMsMax, Promise.all([app.close(), door.end()]));
  if (tracing) await within(farewellMsMax, endTracing(tracing, logger));
  await within(farewellMsMax, connection.close());
  logger.info({ exitCode: code }, 'stopped');
  return code;
}

const endTracing = (tracing: Tracing, logger: Logger): Promise<void> =>
  tracing.shutdown().catch((error: unknown) => {
    logger.warn({ err: error }, 'failed to export the last trace spans');
  });

/**
 * Logs a one-line error if the data directory cannot be used. Rethrows any other startup error,
 * which is a bug.
 */
function explain(fault: unknown, logger: Logger): null {
  if (fault instanceof DirectoryError) {
    logger.fatal({ code: fault.code }, fault.message);
    return null;
  }
  if (fault instanceof LockedError || fault instanceof UnknownLogFormat) {
    logger.fatal(fault.message);
    return null;
  }
  throw fault;
}
