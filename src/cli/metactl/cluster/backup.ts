import { AskedCluster } from '../../../backup/create/asked-cluster.js';
import {
  BackupFault,
  momentsOf,
  type BackupFaultCode,
  type BackupManifest,
} from '../../../backup/manifest.js';
import { followCluster } from '../../../backup/create/follow-cluster.js';
import { madeIn } from '../../../backup/s3/s3-place.js';
import { makeBackup } from '../../../backup/create/make-backup.js';
import { readManifest } from '../../../backup/read/open-backup.js';
import { verifyBackup } from '../../../backup/read/verify-backup.js';
import { duration } from '../../../config/configuration.js';
import { systemClock } from '@metad/client';
import { Degraded, NoAnswer, Refused, UsageError } from '../../errors.js';
import { NODE, connected, offline, untilInterrupted } from '../action.js';
import { toggle, type Flag } from '../flags.js';
import type { Printer } from '../output/printer.js';
import { Progress } from '../output/progress.js';
import type { Row } from '../output/table.js';
import type { Session } from '../session/session.js';
import { placeOf } from './backup-place.js';

const MAKING = {
  node: NODE,
  withoutHistory: toggle('start from the latest snapshots: the backup is smaller but cannot restore earlier times'),
};
const followEveryMs = 10_000;

/** Reads the secret that signs new backups and authenticates existing ones. */
const sealing = () => ({ secret: process.env['METAD_BACKUP_SECRET'] ?? '' });

interface Making {
  readonly node?: string;
  readonly withoutHistory?: true;
  readonly survivors?: ReadonlyMap<number, string>;
}

function makingOf(
  session: Session,
  place: string,
  { node, withoutHistory, survivors }: Making,
  signal?: AbortSignal,
) {
  const ask = (to: string, act: string, body: object): Promise<Row | null> => {
    const [noun = '', verb = ''] = act.split('.');
    return session.adminOrNull(to, noun, verb, body);
  };
  const source = new AskedCluster({
    ask,
    clock: systemClock,
    node,
    ...(signal && { signal }),
    ...(survivors && { survivors }),
  });
  const withHistory = withoutHistory !== true;
  process.umask(0o077); // Keep the backup files private, because they contain every record.
  const { secret } = sealing();
  return { secret, ...madeIn(place, secret), source, clock: systemClock, withHistory };
}

/** Creates or updates a backup and displays its progress. */
export function makeIn(
  session: Session,
  place: string,
  values: Making = {},
): Promise<BackupManifest> {
  const progress = new Progress('backup', 'entries');
  const onProgress = (done: number, total: number): void => progress.update(done, total);
  const making = makingOf(session, place, values);
  return makeBackup({ ...making, onProgress })
    .finally(() => progress.end())
    .catch(refuse);
}

/**
 * `metactl backup create /backups/prod` creates a full backup, or adds the new entries to an
 * existing one.
 */
export const createBackup = connected(MAKING, async (session, values, place) =>
  tell(session.printer, placeOf(place), await makeIn(session, placeOf(place), values)),
);

const every: Flag<number> = {
  value: '<time>',
  about: 'interval between backups (default: 10s)',
  read(given, flag) {
    const read = duration.safeParse(given);
    if (read.success && read.data > 0) return read.data;
    throw new UsageError(`${flag} must be a duration such as 10s or 5m, not "${given}"`);
  },
};

/** `metactl backup follow /backups/prod --every 10s` keeps a backup up to date until Ctrl-C. */
export const runContinuousBackup = connected({ ...MAKING, every }, async (session, values, place) => {
  const { printer } = session;
  const signal = untilInterrupted();
  const making = makingOf(session, placeOf(place), values, signal);
  await followCluster({
    ...making,
    signal,
    everyMs: values.every ?? followEveryMs,
    onMade: (made) => tell(printer, placeOf(place), made),
    onTrouble: (fault) => printer.note(`the backup failed and will be retried: ${fault.message}`),
  }).catch(refuse);
});

/** `metactl backup status /backups/prod` prints the time range that a backup can restore. */
export const showBackupStatus = offline({ verbose: toggle('show details for each partition') }, async (printer, values, place) =>
  tell(
    printer,
    placeOf(place),
    await readManifest(placeOf(place), sealing()).catch(refuse),
    values.verbose,
  ),
);

const VERIFYING = { replay: toggle('also replay every log entry and compare the resulting state') };

/**
 * `metactl backup verify /backups/prod --replay` checks that a backup is complete and undamaged.
 */
export const runBackupVerification = offline(VERIFYING, async (printer, { replay }, place) => {
  const checking = new Progress('checksums', 'bytes');
  const replaying = new Progress('replay', 'entries');
  const verified = await verifyBackup(placeOf(place), {
    ...sealing(),
    clock: systemClock,
    withReplay: replay === true,
    onProgress: (done, total) => checking.update(done, total),
    onReplay: (done, total) => replaying.update(done, total),
  })
    .finally(() => [checking, replaying].forEach((progress) => progress.end()))
    .catch(refuse);
  tell(printer, placeOf(place), verified);
});

function tell(printer: Printer, place: string, made: BackupManifest, isVerbose = false): void {
  const { files, partitions, ...facts } = made;
  const { from, until } = momentsOf(made);
  if (printer.format !== 'table')
    return printer.value({ place, ...facts, from, until, partitions });
  printer.text(`${place} can restore cluster ${facts.cluster} from ${from} to ${until}`);
  if (isVerbose) printer.rows(partitions);
}

/**
 * Rethrows a backup error as the CLI error with the matching exit code, and adds its code to the
 * message.
 */
function refuse(fault: unknown): never {
  if (!(fault instanceof BackupFault)) throw fault;
  const { code, message } = fault;
  const Refusal = REFUSALS[code];
  throw new Refusal(`${code}: ${message}`);
}

const REFUSALS = {
  NO_BACKUP: Refused,
  BACKUP_FOREIGN: Refused,
  BACKUP_DAMAGED: Degraded,
  BACKUP_INCOMPLETE: NoAnswer,
  BACKUP_UNREACHABLE: NoAnswer,
} as const satisfies Record<BackupFaultCode, unknown>;
