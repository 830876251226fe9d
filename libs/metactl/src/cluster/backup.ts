import { AdminApiBackupSource } from '@metad/backup/create/admin-api-backup-source.js';
import {
  allRestorableTimeRanges,
  BackupFault,
  restorableTimeRange,
  type BackupErrorCode,
} from '@metad/backup/manifest.js';
import { backUpContinuously } from '@metad/backup/create/continuous-backup.js';
import { resolveStagingDirectory } from '@metad/backup/s3/s3-backup-location.js';
import { TrackedBackup, type BackupStatus } from '@metad/backup/tracked-backup.js';
import { durationSchema } from '@metad/settings/configuration.js';
import {
  CheckFailedError,
  CliTimeoutError,
  CliRejectedError,
  UsageError,
} from '@metad/terminal/errors.js';
import {
  CONTEXT_FLAG,
  NODE_FLAG,
  subcommandWithClusterConnection,
  offlineSubcommand,
  createInterruptSignal,
} from '../action.js';
import { booleanFlag, type FlagDefinition } from '../flags.js';
import type { Printer } from '../output/printer.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import { systemClock } from '@metad/wire';
import type { OutputTableRow } from '../output/table.js';
import { MetactlSession } from '../session/metactl-session.js';
import { resolveBackupLocation } from './backup-location.js';
import { ClusterVerificationRecord } from './cluster-verification-record.js';
import { QUIET_FLAG, RETRY_FLAGS, withRetries } from './scheduled-job.js';

const durationFlag = (about: string, examples: string): FlagDefinition<number> => ({
  value: '<time>',
  about,
  read(given, flag) {
    const read = durationSchema.safeParse(given);
    if (read.success && read.data > 0) return read.data;
    throw new UsageError(`${flag} must be a duration such as ${examples}, not "${given}"`);
  },
});

const CREATE_FLAGS = {
  node: NODE_FLAG,
  withoutHistory: booleanFlag(
    'start from the latest snapshots: the backup is smaller but cannot restore earlier times',
  ),
  keep: durationFlag(
    'delete what is not needed to restore this period (default: keep everything)',
    '12h or 30d',
  ),
};
const followEveryMs = 10_000;

/** Reads the secret that signs new backups and authenticates existing ones. */
export const readBackupSecret = () => ({ secret: process.env['METAD_BACKUP_SECRET'] ?? '' });

interface BackupSettings {
  readonly node?: string;
  readonly withoutHistory?: true;
  readonly keep?: number;
  readonly quiet?: true;
  readonly survivors?: ReadonlyMap<number, string>;
  readonly commitIndexes?: ReadonlyMap<number, number>;
}

function buildBackupOptions(
  session: MetactlSession,
  place: string,
  { node, withoutHistory, keep, survivors, commitIndexes }: BackupSettings,
  signal?: AbortSignal,
) {
  const ask = (to: string, act: string, body: object): Promise<OutputTableRow | null> => {
    const [noun = '', verb = ''] = act.split('.');
    return session.adminOrNull(to, noun, verb, body);
  };
  const source = new AdminApiBackupSource({
    ask,
    clock: systemClock,
    node,
    ...(signal && { signal }),
    ...(survivors && { survivors }),
  });
  const withHistory = withoutHistory !== true;
  process.umask(0o077); // Keep the backup files private, because they contain every record.
  const { secret } = readBackupSecret();
  return {
    secret,
    ...resolveStagingDirectory(place, secret),
    source,
    clock: systemClock,
    withHistory,
    keepMs: keep,
    commitIndexes,
    onWarning: (message: string) => session.printer.note(message),
  };
}

const trackBackup = (
  place: string,
  printer: Printer,
  cluster: ClusterVerificationRecord | null,
): TrackedBackup =>
  new TrackedBackup(place, {
    ...readBackupSecret(),
    clock: systemClock,
    cluster,
    onWarning: (message) => printer.note(message),
  });

const recordInSession = (place: string, session: MetactlSession): ClusterVerificationRecord =>
  new ClusterVerificationRecord(place, (use) => use(session));

/** Tracks a backup for a subcommand that also works without a broker, and so connects only briefly. */
function trackOffline(
  place: string,
  printer: Printer,
  flags: { readonly context?: string },
): TrackedBackup {
  const cluster = new ClusterVerificationRecord(place, (use) =>
    MetactlSession.runBriefly(flags, use),
  );
  return trackBackup(place, printer, cluster);
}

const showOn =
  (bar: ProgressBar, { quiet }: { readonly quiet?: true }) =>
  (done: number, total: number): void => {
    if (!quiet) bar.update(done, total);
  };

/** Creates or updates a backup and displays its progress. */
export function backUpWithProgress(
  session: MetactlSession,
  place: string,
  values: BackupSettings = {},
): Promise<BackupStatus> {
  const progress = new ProgressBar('backup', 'entries');
  const making = buildBackupOptions(session, place, values);
  // A cluster that is being recovered has no majority, so it can record nothing.
  const cluster = values.survivors ? null : recordInSession(place, session);
  return trackBackup(place, session.printer, cluster)
    .update({ ...making, onProgress: showOn(progress, values) })
    .finally(() => progress.end())
    .catch(throwAsCliError);
}

/**
 * `metactl backup create /backups/prod` creates a full backup, or adds the new entries to an
 * existing one.
 */
export const createBackup = withRetries(
  subcommandWithClusterConnection(
    { ...CREATE_FLAGS, quiet: QUIET_FLAG, ...RETRY_FLAGS },
    async (session, values, place) =>
      reportStatus(
        session.printer,
        resolveBackupLocation(place),
        await backUpWithProgress(session, resolveBackupLocation(place), values),
      ),
  ),
);

const every = durationFlag('interval between backups (default: 10s)', '10s or 5m');

/** `metactl backup follow /backups/prod --every 10s` keeps a backup up to date until Ctrl-C. */
export const runContinuousBackup = subcommandWithClusterConnection(
  { ...CREATE_FLAGS, every },
  async (session, values, given) => {
    const { printer } = session;
    const place = resolveBackupLocation(given);
    const backup = trackBackup(place, printer, recordInSession(place, session));
    const signal = createInterruptSignal();
    const making = buildBackupOptions(session, place, values, signal);
    await backUpContinuously({
      clock: systemClock,
      signal,
      everyMs: values.every ?? followEveryMs,
      update: async () => printStatus(printer, place, await backup.update(making, signal)),
      onTrouble: (fault) => printer.note(`the backup failed and will be retried: ${fault.message}`),
    }).catch(throwAsCliError);
  },
);

/** `metactl backup status /backups/prod` prints the time ranges that a backup can restore. */
export const showBackupStatus = offlineSubcommand(
  { verbose: booleanFlag('show details for each partition'), context: CONTEXT_FLAG },
  async (printer, values, place) =>
    reportStatus(
      printer,
      resolveBackupLocation(place),
      await trackOffline(resolveBackupLocation(place), printer, values)
        .status()
        .catch(throwAsCliError),
      values.verbose,
    ),
);

const VERIFY_FLAGS = {
  replay: booleanFlag('also replay every log entry and compare the resulting state'),
  quiet: QUIET_FLAG,
  ...RETRY_FLAGS,
  context: CONTEXT_FLAG,
};

/**
 * `metactl backup verify /backups/prod --replay` checks that a backup is complete and undamaged.
 */
export const runBackupVerification = withRetries(
  offlineSubcommand(VERIFY_FLAGS, async (printer, values, place) => {
    const checking = new ProgressBar('checksums', 'bytes');
    const replaying = new ProgressBar('replay', 'entries');
    const verified = await trackOffline(resolveBackupLocation(place), printer, values)
      .verify({
        withReplay: values.replay === true,
        onProgress: showOn(checking, values),
        onReplay: showOn(replaying, values),
      })
      .finally(() => [checking, replaying].forEach((progress) => progress.end()))
      .catch(throwAsCliError);
    reportStatus(printer, resolveBackupLocation(place), verified);
  }),
);

/** `metactl backup forget /backups/old` ends the warnings about a backup that was given up. */
export const forgetBackup = subcommandWithClusterConnection({}, async (session, _values, given) => {
  const { printer } = session;
  const place = resolveBackupLocation(given);
  await recordInSession(place, session).forget();
  if (printer.format !== 'table') printer.value({ place });
  else printer.text(`The cluster has forgotten the verification of ${place}. No file was changed.`);
});

/** Prints the status of a backup, and fails if the backup is damaged. */
function reportStatus(
  printer: Printer,
  place: string,
  status: BackupStatus,
  isVerbose = false,
): void {
  printStatus(printer, place, status, isVerbose);
  if (status.damage !== null) throw new CheckFailedError(`the backup ${place} is damaged`);
}

function printStatus(
  printer: Printer,
  place: string,
  { manifest: made, damage, fieldKeys }: BackupStatus,
  isVerbose = false,
): void {
  const { files, partitions, ...facts } = made;
  const { from, until } = restorableTimeRange(made);
  const ranges = allRestorableTimeRanges(made);
  if (printer.format !== 'table')
    return printer.value({ place, ...facts, from, until, ranges, partitions, damage, fieldKeys });
  if (damage !== null) {
    printer.text(`${place} failed its verification: ${damage}`);
    return printer.text('  if metactl backup create does not repair it, back up to a new place');
  }
  const range =
    from <= until ? `from ${from} to ${until}` : `only to its latest state, of ${until}`;
  printer.text(`${place} can restore cluster ${facts.cluster} ${range}`);
  for (const earlier of ranges.filter((one) => one.from < from).reverse()) {
    printer.text(`  and, before a gap, from ${earlier.from} to ${earlier.until}`);
  }
  if (fieldKeys === null)
    printer.text('  metactl backup verify names the field keys that it needs');
  else if (fieldKeys.length > 0)
    printer.text(`  its secret values need these field keys: ${fieldKeys.join(', ')}`);
  if (!isVerbose) return;
  printer.rows(
    partitions.flatMap(({ partition, earlier = [], ...latest }) =>
      [...earlier, latest].map(({ last, from, until }) => ({ partition, last, from, until })),
    ),
  );
}

/**
 * Rethrows a backup error as the CLI error with the matching exit code, and adds its code to the
 * message.
 */
function throwAsCliError(fault: unknown): never {
  if (!(fault instanceof BackupFault)) throw fault;
  const { code, message } = fault;
  const Refusal = CLI_ERRORS[code];
  throw new Refusal(`${code}: ${message}`);
}

const CLI_ERRORS = {
  NO_BACKUP: CliRejectedError,
  BACKUP_FOREIGN: CliRejectedError,
  BACKUP_DAMAGED: CheckFailedError,
  BACKUP_INCOMPLETE: CliTimeoutError,
  BACKUP_UNREACHABLE: CliTimeoutError,
} as const satisfies Record<BackupErrorCode, unknown>;
