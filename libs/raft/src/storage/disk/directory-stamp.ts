import { parseJson } from '@metad/foundation';
import { checksum } from '../wal/format/checksum.js';
import { readWholeFile, writeFileAtomically, type FileSystem } from '../file-system-port.js';

/**
 * The contents of the file `metad.stamp`, which names the cluster and node that own a data
 * directory. The file is written once, in two copies, as human-readable JSON.
 */
export interface DataDirectoryIdentityFile {
  readonly format: number;
  readonly cluster: string;
  readonly node: string;
  /**
   * Random seed for the checksums of this directory's write-ahead log. It makes records copied from
   * any other log fail their checksum.
   */
  readonly salt: number;
}

export type DirectoryErrorCode =
  | 'OTHER_CLUSTER'
  | 'OTHER_NODE'
  | 'OTHER_FORMAT'
  | 'NO_STAMP'
  | 'STAMP_DAMAGED'
  | 'LOG_LOST'
  | 'IDENTITY_DAMAGED'
  | 'RESTORE_NEARBY'
  | 'NO_SPACE'
  | 'NO_ACCESS'
  | 'READ_ONLY'
  | 'NOT_A_DIRECTORY'
  | 'DISK_FAULT';

/** Thrown when a node cannot or must not use a data directory. No log record has been modified. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';

  constructor(
    readonly code: DirectoryErrorCode,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

export const DATA_DIRECTORY_FORMAT_VERSION = 1;
const NAMES = ['metad.stamp', 'metad.stamp.copy'] as const;

function encode(stamp: DataDirectoryIdentityFile): Uint8Array {
  const text = JSON.stringify(stamp);
  const bytes = new TextEncoder().encode(text);
  const sum = checksum(bytes, 0, bytes.length).toString(16).padStart(8, '0');
  return new TextEncoder().encode(`${text}\n${sum}\n`);
}

function decode(bytes: Uint8Array): DataDirectoryIdentityFile | null {
  const [text = '', sum = ''] = new TextDecoder().decode(bytes).split('\n');
  const body = new TextEncoder().encode(text);
  const expected = checksum(body, 0, body.length).toString(16).padStart(8, '0');
  return sum === expected ? (parseJson(text) as DataDirectoryIdentityFile) : null;
}

interface FoundStamp {
  readonly stamp: DataDirectoryIdentityFile | null;
  /** Number of copies of the stamp file that exist, including damaged ones. */
  readonly present: number;
  readonly damaged: number;
}

/**
 * Reads the stamp file, which names the cluster and node that own a data directory. The file is
 * stored in two copies, and the first intact copy is used.
 */
export function readDirectoryIdentityFile(fileSystem: FileSystem, directory: string): FoundStamp {
  let stamp: DataDirectoryIdentityFile | null = null;
  let present = 0;
  let damaged = 0;
  for (const name of NAMES) {
    const bytes = readWholeFile(fileSystem, `${directory}/${name}`);
    if (bytes === null) continue;
    present += 1;
    const found = decode(bytes);
    if (found === null) damaged += 1;
    else stamp ??= found;
  }
  return { stamp, present, damaged };
}

export async function writeDirectoryIdentityFile(
  fileSystem: FileSystem,
  directory: string,
  stamp: DataDirectoryIdentityFile,
): Promise<void> {
  for (const name of NAMES) await writeFileAtomically(fileSystem, directory, name, encode(stamp));
}

export interface DataDirectoryOwner {
  readonly cluster: string;
  readonly node: string;
}

/**
 * Recovery advice that is appended to error messages when a data directory has lost a file that
 * cannot be regenerated.
 */
export const LOST_DATA_FILE_RECOVERY_ADVICE =
  'Until then, leave the node stopped; the other nodes keep serving while they are a majority. ' +
  'If you cannot restore it, remove the directory, start the node, and run ' +
  'metactl member replace <node>';

const RESTORE_STAMP_ADVICE =
  'restore the file metad.stamp from the original disk or from any copy of the directory (it ' +
  `never changes). ${LOST_DATA_FILE_RECOVERY_ADVICE}`;

/**
 * Creates the error for a data directory that contains a log but no readable stamp file. Only the
 * stamp file says which cluster and node the log belongs to, so the node must not start without it.
 */
export function missingIdentityFileError(found: FoundStamp, directory: string): DirectoryError {
  if (found.damaged > 0) {
    return new DirectoryError(
      'STAMP_DAMAGED',
      `both copies of the stamp file in ${directory} are damaged: ${RESTORE_STAMP_ADVICE}`,
    );
  }
  return new DirectoryError(
    'NO_STAMP',
    `${directory} holds a log but no stamp file to identify its owner: ${RESTORE_STAMP_ADVICE}`,
  );
}

/**
 * Creates the error for a data directory that has a stamp file (which names its owner) but no log.
 * The stamp file is written after the first log segment, so the log existed and has been lost.
 */
export function missingLogError(
  { node }: DataDirectoryIdentityFile,
  directory: string,
): DirectoryError {
  return new DirectoryError(
    'LOG_LOST',
    `${directory} belongs to node ${node}, but its log is gone, and with it the node's votes ` +
      'and acknowledged writes. Restore log/ from the original disk, or restore the whole ' +
      'directory from a copy taken after the node last stopped; an older copy lacks later ' +
      `votes and writes. ${LOST_DATA_FILE_RECOVERY_ADVICE}`,
  );
}

/**
 * Throws `DirectoryError` if a data directory has an unsupported format, or belongs to a different
 * cluster or node than `owner`. Fields that `owner` omits are not checked.
 */
export function checkDirectoryOwner(
  stamp: DataDirectoryIdentityFile,
  owner: Partial<DataDirectoryOwner>,
  directory: string,
): void {
  if (stamp.format !== DATA_DIRECTORY_FORMAT_VERSION) {
    throw new DirectoryError(
      'OTHER_FORMAT',
      `${directory} has format ${stamp.format}, but this version supports format ${DATA_DIRECTORY_FORMAT_VERSION}: ` +
        'start the version that wrote it',
    );
  }
  if (stamp.cluster !== (owner.cluster ?? stamp.cluster)) {
    throw new DirectoryError(
      'OTHER_CLUSTER',
      `${directory} belongs to cluster ${stamp.cluster}, not ${owner.cluster}: ` +
        'check METAD_CLUSTER and METAD_DATA_DIR',
    );
  }
  if (stamp.node !== (owner.node ?? stamp.node)) {
    throw new DirectoryError(
      'OTHER_NODE',
      `${directory} belongs to node ${stamp.node}, not ${owner.node}: ` +
        'check METAD_NODE and METAD_DATA_DIR',
    );
  }
}
