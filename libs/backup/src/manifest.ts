import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { parseJson } from '@metad/foundation';

/**
 * File name of the backup manifest. A backup writes this file last and atomically, so a directory
 * that contains it holds a complete backup.
 */
export const MANIFEST_FILE_NAME = 'backup.json';

const count = z.int().min(0);
const time = z.iso.datetime();

/**
 * Schema of a partition's entry in the backup manifest: the last backed-up log index, and the time
 * range to which the partition can be restored.
 */
const partitionSchema = z.strictObject({
  partition: count,
  /** Index of the last backed-up entry. */
  last: count,
  /** Only after a recovery, from feature level 10 on: the later entries may never have been committed. */
  committed: count.optional(),
  /** Earliest time to which the partition can be restored. */
  from: time,
  /** The backup contains everything that was committed up to this time. */
  until: time,
  /**
   * Ranges that precede a gap in the log, oldest first; omitted if there are none. Releases up to
   * 0.3 reject a manifest with this field, which keeps them from deleting the ranges' files.
   */
  earlier: z
    .array(z.strictObject({ after: count, last: count, from: time, until: time }))
    .optional(),
});

/** The folders of a backup that hold the files which the manifest lists. */
export const BACKUP_FOLDERS = ['archive', 'snapshots'] as const;

/** Matches the relative path of a backup file. Such a path cannot point outside the backup. */
export const BACKUP_FILE_PATH = /^(archive\/p[\d.-]+\.arc|snapshots\/p[\d.]+\.snap)$/;

const path = z.string().regex(BACKUP_FILE_PATH);

const manifestSchema = z.strictObject({
  format: z.literal(1),
  /** Name of the cluster, from `METAD_CLUSTER`. */
  cluster: z.string().min(1),
  clusterId: z.string().min(1),
  /**
   * Id of the cluster incarnation that was backed up. A cluster gets a new incarnation id each time
   * it is restored from a backup.
   */
  incarnation: z.string().min(1),
  featureLevel: z.int().min(1),
  /** Version of metad that wrote the backup. */
  program: z.string(),
  madeAt: time,
  /** Backed-up partitions, starting with partition 0. */
  partitions: z.array(partitionSchema).min(1),
  /** All backup files except the manifest, keyed by relative path. */
  files: z.record(path, z.strictObject({ bytes: count, sha256: z.string().length(64) })),
});

export type BackupManifest = Readonly<z.infer<typeof manifestSchema>>;
export type BackedUpPartition = BackupManifest['partitions'][number];
export type EarlierRange = NonNullable<BackedUpPartition['earlier']>[number];
type TimeRange = Pick<BackedUpPartition, 'from' | 'until'>;

export type BackupErrorCode =
  /**
   * The backup location has no manifest file, for example because the first backup run was
   * interrupted.
   */
  | 'NO_BACKUP'
  /** Backup files are corrupt or missing. */
  | 'BACKUP_DAMAGED'
  /** The backup belongs to another cluster, or was taken before this cluster was last restored. */
  | 'BACKUP_FOREIGN'
  /** The object store rejected the request or did not respond. */
  | 'BACKUP_UNREACHABLE'
  /** The cluster did not supply all the data that the backup needs. */
  | 'BACKUP_INCOMPLETE';

/**
 * A backup could not be created or read; `code` gives the reason. A backup that fails to open must
 * not be used.
 */
export class BackupFault extends Error {
  override readonly name = 'BackupFault';
  readonly code: BackupErrorCode;

  constructor(message: string, about: ErrorOptions & { readonly code?: BackupErrorCode } = {}) {
    super(message, about);
    this.code = about.code ?? 'BACKUP_DAMAGED';
  }
}

/** The manifest is well formed, but its checksum is wrong without a secret. It may be signed, and intact. */
export class MissingSecretFault extends BackupFault {}

/**
 * Wraps an error that occurred while reading a partition in a `BackupFault`, which reports the
 * backup as damaged. I/O errors are returned unchanged.
 */
export function partitionFault(partition: number, fault: unknown): unknown {
  if ((fault as NodeJS.ErrnoException).errno !== undefined) return fault;
  const message = `partition ${partition} cannot be restored: ${(fault as Error).message}`;
  return new BackupFault(message, { cause: fault });
}

/** Returns every time range to which all partitions can be restored, oldest first. */
export function allRestorableTimeRanges({
  partitions,
}: Pick<BackupManifest, 'partitions'>): TimeRange[] {
  return partitions
    .map((each) => [...(each.earlier ?? []), each].map(({ from, until }) => ({ from, until })))
    .reduce((common, own) =>
      common
        .flatMap((a) => own.map((b) => intersect([a, b])))
        .filter(({ from, until }) => from <= until),
    );
}

/** Returns the latest time range to which all partitions can be restored. */
export function restorableTimeRange({ partitions }: Pick<BackupManifest, 'partitions'>) {
  return intersect(partitions);
}

function intersect(ranges: readonly TimeRange[]): TimeRange {
  const from = ranges.map((each) => each.from).reduce((a, b) => (a > b ? a : b));
  const until = ranges.map((each) => each.until).reduce((a, b) => (a < b ? a : b));
  return { from, until };
}

/**
 * Serializes a backup manifest as two lines: the JSON text and its checksum. With a secret, the
 * checksum is an HMAC, which prevents forgery. Without a secret, it is a plain SHA-256 hash, which
 * only detects corruption.
 */
export function serializeManifestWithChecksum(manifest: BackupManifest, secret = ''): string {
  const text = JSON.stringify(manifest);
  return `${text}\n${sealOf(text, secret)}\n`;
}

/**
 * Verifies the checksum or HMAC of a backup manifest and parses the manifest. Throws `BackupFault`
 * if either step fails.
 */
export function verifyAndParseManifest(sealed: string, secret = ''): BackupManifest {
  const [text = '', seal = ''] = sealed.split('\n');
  const wanted = Buffer.from(sealOf(text, secret));
  const given = Buffer.from(seal);
  if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) {
    const damaged = `${MANIFEST_FILE_NAME} is damaged`;
    if (secret !== '')
      throw new BackupFault(`${damaged}, or was not signed with the secret in METAD_BACKUP_SECRET`);
    if (!isWellFormed(text, seal)) throw new BackupFault(damaged);
    throw new MissingSecretFault(
      `${damaged}, or was signed with a secret, but METAD_BACKUP_SECRET is not set`,
    );
  }
  const read = manifestSchema.safeParse(parseJson(text));
  if (read.success) return read.data;
  const { path, message } = read.error.issues[0] as z.core.$ZodIssue;
  throw new BackupFault(`${MANIFEST_FILE_NAME} cannot be read: ${path.join('.')}: ${message}`);
}

function isWellFormed(text: string, seal: string): boolean {
  try {
    return /^[0-9a-f]{64}$/.test(seal) && manifestSchema.safeParse(parseJson(text)).success;
  } catch {
    return false;
  }
}

const sealOf = (text: string, secret: string): string =>
  (secret === '' ? createHash('sha256') : createHmac('sha256', secret)).update(text).digest('hex');
