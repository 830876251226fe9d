// Defines the two test sets by files and folders, relative to the repository. A suite that is in
// neither list runs in the quick set only.

/** Suites that run in the system set only. */
export const SYSTEM_ONLY = [
  // These need real servers, a browser or a package registry.
  'test/system/',
  'examples/',
  'src/http/client-certificates.spec.ts', // Needs openssl.
  'test/deploy/publish.spec.ts', // Needs git and a repository.
  // These take too long for the quick set.
  'libs/client/src/coordination/locks-and-elections.spec.ts',
  'libs/client/src/coordination/shards-and-registration.spec.ts',
  'libs/client/src/cqrs/metadata-events.module.spec.ts',
  'libs/client/src/reconcile/reconcile.spec.ts',
  'libs/kinds/src/rules/plain-data.spec.ts',
  'libs/raft/src/replay/replay-thread.spec.ts',
  'libs/state-machine/src/managed/remainders.spec.ts',
  'src/backup/create/backup-expiry.spec.ts',
  'src/backup/create/make-backup.spec.ts',
  'src/backup/restore/restore-order.spec.ts',
  'src/backup/restore/restore-transactions.spec.ts',
  'src/backup/restore/restore-trimmed.spec.ts',
  'src/backup/restore/restored-kinds-resolver.spec.ts',
  'src/cli/metactl/import/csv.spec.ts',
  'src/cli/metactl/import/import-source.spec.ts',
  'src/cli/metactl/import/json-values.spec.ts',
  'src/cli/metactl/input/csv-cells.spec.ts',
  'src/cli/metactl/kinds/from-crd/convert.spec.ts',
  'src/cli/metactl/output/plain-text.spec.ts',
  'src/cli/mirror/mirror.spec.ts',
  'src/command/leader-wait-queue.spec.ts',
  'src/command/lock-queue.service.spec.ts',
  'src/command/transactions.spec.ts',
  'src/consensus/kinds/kind-change-job-runner.spec.ts',
  'src/consensus/kinds/kinds-propagator.spec.ts',
  'src/files/files.spec.ts',
  'src/http/connection-limiting-express-adapter.spec.ts',
  'src/http/open-connections.spec.ts',
  'src/transport/nats/fast-publish.spec.ts',
  'src/transport/nats/nats-connection-monitor.spec.ts',
  'test/contract/dependency-audit.spec.ts',
  'test/contract/log-crash-matrix.spec.ts',
  'test/contract/log-opening.spec.ts',
  'test/contract/node-log.spec.ts',
  'test/contract/replica-deletion.spec.ts',
  'test/contract/storage-crash-matrix.spec.ts',
  'test/contract/trimming.spec.ts',
  'test/integration/client-many-watchers.spec.ts',
  'test/integration/feature-levels.spec.ts',
  'test/integration/first-start.spec.ts',
  'test/integration/hostile-input.spec.ts',
  'test/integration/kinds-behind.spec.ts',
  'test/integration/leases-across-leaders.spec.ts',
  'test/integration/people.spec.ts',
  'test/integration/raft-deletion.spec.ts',
  'test/integration/raft-full-disk.spec.ts',
  'test/integration/raft-gathering.spec.ts',
  'test/integration/raft-liveness.spec.ts',
  'test/integration/raft-lost-snapshot.spec.ts',
  'test/integration/raft-members.spec.ts',
  'test/integration/raft-placed-leaders.spec.ts',
  'test/integration/raft-stability.spec.ts',
  'test/integration/state-comparison.spec.ts',
  'test/property/changing-kinds.spec.ts',
  'test/property/computed-pairs.spec.ts',
  'test/property/nested-values.spec.ts',
  'test/property/written-kinds.spec.ts',
  'test/simulation/planted-bugs.spec.ts',
  'test/simulation/transactions.spec.ts',
  'test/simulation/transactions/planted-bugs.spec.ts',
  'test/simulation/whole-reads.spec.ts',
];

/** Suites that run in both sets and divide their cases with `test/fixtures/share.ts`. */
export const SHARED = [
  'libs/state-machine/src/records/record-store.spec.ts',
  'src/backup/restore/restore.spec.ts',
  'test/contract/log-bit-flips.spec.ts',
  'test/contract/stored-bit-flips.spec.ts',
  'test/property/kinds.spec.ts',
  'test/property/restored.spec.ts',
  'test/property/undo.spec.ts',
  'test/property/write-planner.spec.ts',
  'test/simulation/queue-groups/queue-groups.spec.ts',
  'test/simulation/seeds.spec.ts',
];

/**
 * Suites of the system set that the gate leaves out. `.ci/run --all` runs them. A suite belongs here
 * if it would take the gate over `GATE_SECONDS_MAX`, unless it is worth more than one that it displaces.
 */
export const OUTSIDE_GATE = [
  // These pack or install packages.
  'examples/control-plane/control-plane.spec.ts',
  'examples/event-handlers/',
  'examples/managed-databases/',
  'examples/own-kinds/',
  'test/system/cli-prepare.spec.ts',
  'test/system/client-package.spec.ts',
  'test/system/guides.spec.ts',
  'test/system/installed-root.spec.ts',
  'test/system/installed.spec.ts',
  // These need programs that the gate does not install.
  'examples/go-router/',
  'test/system/backup-s3.spec.ts',
  'test/system/browser/',
  'test/system/mirror-sources.spec.ts',
  'test/system/mirror.spec.ts',
  'test/system/node-versions.spec.ts',
  'test/system/openapi-clients.spec.ts',
  // These build an earlier release or test the support for release 0.1.
  'test/system/changing-kinds/',
  'test/system/first-release-directory.spec.ts',
  'test/system/first-release-protocol.spec.ts',
  'test/system/first-release-source.spec.ts',
  'test/system/first-release-tables.spec.ts',
  'test/system/flat-tools.spec.ts',
  'test/system/migrate-random-logs.spec.ts',
  'test/system/migrate-reader.spec.ts',
  'test/system/migrate.spec.ts',
  'test/system/releases/build.spec.ts',
  'test/system/releases/compatibility.spec.ts',
  'test/system/releases/dropped-fields.spec.ts',
  'test/system/releases/migration/',
  'test/system/releases/placement.spec.ts',
  'test/system/rules-change.spec.ts',
  // These take more than a minute.
  'src/backup/restore/restored-kinds-resolver.spec.ts',
  'test/property/kinds.spec.ts',
  'test/simulation/planted-bugs.spec.ts',
  'test/simulation/transactions/planted-bugs.spec.ts',
  'test/system/application-modules.spec.ts',
  'test/system/backup-retention.spec.ts',
  'test/system/cascades.spec.ts',
  'test/system/cli-launcher.spec.ts',
  'test/system/conformance/without-replicas.spec.ts',
  'test/system/control-plane-trace.spec.ts',
  'test/system/coordination.spec.ts',
  'test/system/going-away.spec.ts',
  'test/system/largest-cluster.spec.ts',
  'test/system/leader-moves.spec.ts',
  'test/system/members.spec.ts',
  'test/system/operators.spec.ts',
  'test/system/pglite-cluster.spec.ts',
  'test/system/placed-history.spec.ts',
  'test/system/placed-watches.spec.ts',
  'test/system/projection-behind-its-back.spec.ts',
  'test/system/projection-changing-kinds.spec.ts',
  'test/system/projection-distant-node.spec.ts',
  'test/system/projection-kills.spec.ts',
  'test/system/reference-races.spec.ts',
  'test/system/replica-moves.spec.ts',
  'test/system/restore-twice.spec.ts',
  'test/system/restore.spec.ts',
  'test/system/whole-reads.spec.ts',
  // These take up to a minute, and a cheaper suite of the gate tests the same part of the product.
  'test/contract/log-bit-flips.spec.ts',
  'test/contract/storage-crash-matrix.spec.ts',
  'test/contract/stored-bit-flips.spec.ts',
  'test/contract/trimming.spec.ts',
  'test/system/broker-outage-at-startup.spec.ts',
  'test/system/broker-recovery.spec.ts',
  'test/system/erasure-tables.spec.ts',
  'test/system/full-memory.spec.ts',
  'test/system/history-copies.spec.ts',
  'test/system/operations-guides.spec.ts',
  'test/system/projection-database-settings.spec.ts',
  'test/system/projection-database.spec.ts',
  'test/system/projection-faults.spec.ts',
  'test/system/projection-isolation.spec.ts',
  'test/system/projection-jobs.spec.ts',
  'test/system/projection-own-tables.spec.ts',
  'test/system/projection-rebuild-replays.spec.ts',
  'test/system/projection-roll-out.spec.ts',
  'test/system/projection-silent-database.spec.ts',
  'test/system/projection-trim.spec.ts',
  'test/system/replay-thread.spec.ts',
  'test/system/semi-space.spec.ts',
  'test/system/trim-and-erase-operations.spec.ts',
];

/**
 * The limits for the sum of the times in `test/run/durations.json` of the gate's suites, by set. They
 * keep `npm test` under three minutes and `.ci/run` under 25 minutes on two cores.
 */
export const GATE_SECONDS_MAX = { quick: 700, system: 5_000 };

/** The folders in which Jest looks for suites. */
export const ROOTS = ['src', 'libs', 'tools', 'test', 'examples', 'benchmark'];

/**
 * The number of suites that run at once. System suites spend some of their time waiting, but three
 * keep two cores busy. With more, the nodes starve and spend CPU time on elections and retries.
 */
export const WORKERS = { quick: 2, system: 3 };
