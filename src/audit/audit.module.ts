import { join } from 'node:path';
import { Global, Module } from '@nestjs/common';
import { AuditFeed } from './audit-feed.js';
import { AuditLog } from './audit-log.js';
import { FileAuditStore } from './file-audit-store.js';
import type { AuditStore } from './audit-store.js';
import { PgDatabase } from '@metad/projection';
import { AdminRouter } from '../admin/admin-router.js';
import type { Configuration } from '../config/configuration.js';
import { Stages } from '../common/stages.js';
import { joined, made } from '../common/made-from.js';
import { NatsHealth } from '../transport/nats/nats-connection.js';
import { Metrics } from '../telemetry/metrics.js';
import { CLOCK, CONFIGURATION, CONNECTION, LOGGER, SUBJECTS } from '../common/tokens.js';
import { CommandModule } from '../command/command.module.js';
import { CommandService } from '../command/command.service.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { auditReadings } from './audit-readings.js';
import { registerAuditVerbs } from './audit-verbs.js';
import { ofAct, ofRejection } from './audited.js';
import { SqlAuditStore } from './sql-audit-store.js';

const statementTimeoutMs = 10_000;
const fileBytesMax = 8 * 1024 * 1024;
const filesMax = 4;

const feed = made(
  AuditFeed,
  { configuration: CONFIGURATION, subjects: SUBJECTS, connection: CONNECTION, health: NatsHealth },
  ({ configuration: { node }, subjects, connection, health }) =>
    new AuditFeed(node, {
      isConnected: () => health.connected,
      publish: (kind, text) => connection.publish(subjects.audit(node, kind), text),
      flush: () => connection.flush(),
    }),
);

const log = made(
  AuditLog,
  {
    configuration: CONFIGURATION,
    directory: PartitionDirectory,
    clock: CLOCK,
    logger: LOGGER,
    feed: AuditFeed,
  },
  ({ configuration, directory, clock, logger, feed }) =>
    new AuditLog(storeOf(configuration, directory), {
      clock,
      onStored: (rows) => configuration.audit.isSentOn && feed.take(rows),
      onTrouble: (reason, error) => logger.warn({ stage: 'audit', err: error }, reason),
    }),
);

const listening = joined(
  {
    audit: AuditLog,
    feed: AuditFeed,
    router: AdminRouter,
    commands: CommandService,
    stages: Stages,
    metrics: Metrics,
  },
  ({ audit, feed, router, commands, stages, metrics }) => {
    router.onAct((act) => audit.record(ofAct(act)));
    commands.onRejected((rejection) => {
      // From 500 on an error says that it cannot be done now, not that it was refused.
      if (rejection.error.status < 500) audit.record(ofRejection(rejection));
    });
    registerAuditVerbs(router, audit);
    metrics.expose(auditReadings(audit, feed));
    // The first to start is the last to stop: it hears of everything in between.
    stages.add({ name: 'audit', stop: () => audit.stop() });
  },
);

/** Every administrative act and every refused command, in a table or a file of bounded size. */
@Global()
@Module({ imports: [CommandModule], providers: [feed, log, listening], exports: [AuditLog] })
export class AuditModule {}

function storeOf(
  { node, database, dataDir, audit }: Configuration,
  directory: PartitionDirectory,
): AuditStore {
  if (database === null) {
    const file = join(dataDir, 'audit', 'audit.jsonl');
    return new FileAuditStore(file, node, fileBytesMax, filesMax);
  }
  const connection = { connectionsMax: 1, statementTimeoutMs, applicationName: 'metad audit' };
  const incarnation = () => (directory.known ? directory.cluster().incarnation : null);
  const opened = new PgDatabase({ ...database, ...connection });
  return new SqlAuditStore(opened, node, incarnation, audit.rowsMax);
}
