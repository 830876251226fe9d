import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';

/** The file that makes a folder a backup: renamed into place last. */
export const MANIFEST = 'backup.json';

const count = z.int().min(0);
const time = z.iso.datetime();

/** What is there of one partition. */
const partitionSchema = z.strictObject({
  partition: count,
  /** The newest entry. */
  last: count,
  /** The earliest moment that it can be restored to. */
  from: time,
  /** Everything that was committed up to then is there. */
  until: time,
});

/** Nothing outside of the backup can be meant. */
const path = z.string().regex(/^(archive\/p[\d.-]+\.arc|snapshots\/p[\d.]+\.snap)$/);

const manifestSchema = z.strictObject({
  format: z.literal(1),
  /** `METAD_CLUSTER`. */
  cluster: z.string().min(1),
  clusterId: z.string().min(1),
  /** The history that the entries belong to. */
  incarnation: z.string().min(1),
  featureLevel: z.int().min(1),
  /** Version of metad that wrote it. */
  program: z.string(),
  madeAt: time,
  /** Partition 0 first, then the others. */
  partitions: z.array(partitionSchema).min(1),
  /** Every other file of the backup, by its path in it. */
  files: z.record(path, z.strictObject({ bytes: count, sha256: z.string().length(64) })),
});

export type BackupManifest = Readonly<z.infer<typeof manifestSchema>>;
export type BackedUpPartition = BackupManifest['partitions'][number];

export type BackupFaultCode =
  /** There is none: no manifest, as after a first run that was interrupted. */
  | 'NO_BACKUP'
  /** Bytes are not those that were written, or files are missing. */
  | 'BACKUP_DAMAGED'
  /** Of another cluster, or of another history of this one. */
  | 'BACKUP_FOREIGN'
  /** The store that holds it refuses, or does not answer. */
  | 'BACKUP_UNREACHABLE'
  /** The cluster did not give what a backup needs. */
  | 'BACKUP_INCOMPLETE';

/** A folder that is no backup, or not what was written. Nothing of it may be used. */
export class BackupFault extends Error {
  override readonly name = 'BackupFault';
  readonly code: BackupFaultCode;

  constructor(message: string, about: ErrorOptions & { readonly code?: BackupFaultCode } = {}) {
    super(message, about);
    this.code = about.code ?? 'BACKUP_DAMAGED';
  }
}

/** The moments that all partitions can be restored to. */
export function momentsOf({ partitions }: Pick<BackupManifest, 'partitions'>) {
  const from = partitions.map((each) => each.from).reduce((a, b) => (a > b ? a : b));
  const until = partitions.map((each) => each.until).reduce((a, b) => (a < b ? a : b));
  return { from, until };
}

/**
 * The text of `MANIFEST`: the manifest in one line, and below it its seal. With a secret nobody can
 * forge one who does not know it; without, the seal shows damage only.
 */
export function sealManifest(manifest: BackupManifest, secret = ''): string {
  const text = JSON.stringify(manifest);
  return `${text}\n${sealOf(text, secret)}\n`;
}

/** Throws `BackupFault`. */
export function openManifest(sealed: string, secret = ''): BackupManifest {
  const [text = '', seal = ''] = sealed.split('\n');
  const wanted = Buffer.from(sealOf(text, secret));
  const given = Buffer.from(seal);
  if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) {
    const why = secret === '' ? 'or was sealed with a secret' : 'or was sealed with another secret';
    throw new BackupFault(`${MANIFEST} is damaged, ${why}`);
  }
  const read = manifestSchema.safeParse(JSON.parse(text));
  if (read.success) return read.data;
  const { path, message } = read.error.issues[0] as z.core.$ZodIssue;
  throw new BackupFault(`${MANIFEST} cannot be read: ${path.join('.')}: ${message}`);
}

const sealOf = (text: string, secret: string): string =>
  (secret === '' ? createHash('sha256') : createHmac('sha256', secret)).update(text).digest('hex');
