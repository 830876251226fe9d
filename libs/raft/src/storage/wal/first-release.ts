import { DirectoryError, readDirectoryIdentityFile } from '../disk/directory-stamp.js';
import { realFileSystem } from '../disk/real-file-system.js';
import type { FileSystem } from '../file-system-port.js';
import {
  readRecordHeader,
  RecordHeader,
  RecordType,
  segmentChecksumSeed,
} from './format/record.js';
import {
  listSegments,
  readSegmentHeader,
  SEGMENT_HEADER_BYTES,
  segmentFileName,
} from './segments.js';

/**
 * Length in bytes of the body of a `batch` log record as written by the first metad release
 * (0.1). Later releases write a longer body.
 */
const OLD_BATCH_BODY_BYTES = 12;
/**
 * Number of bytes at the start of each log segment that are searched to detect a log written by the
 * first metad release. Checking only the segment's first record is not enough, because that record
 * may be damaged.
 */
const SEARCHED_BYTES = 64 * 1024;

/**
 * Throws `DirectoryError` if release 0.1 wrote this data directory. This
 * function modifies nothing. Call it before writing any file, including the lock file.
 *
 * That release used the current format numbers for a different format, so recovery would mistake
 * its log for a damaged log. Such a log is recognised by a `batch` record that has the old length
 * and a valid header checksum. Damage does not produce that combination. Every segment is examined,
 * because release 0.2 may have added segments in the current format to the directory.
 */
export function rejectLegacyDataDirectory(
  directory: string,
  fileSystem: FileSystem = realFileSystem,
): void {
  const { stamp } = readDirectoryIdentityFile(fileSystem, directory);
  for (const sequence of listSegments(fileSystem, `${directory}/log`)) {
    const bytes = readStart(fileSystem, `${directory}/log/${segmentFileName(sequence)}`);
    const salt = stamp?.salt ?? readSegmentHeader(bytes)?.salt;
    if (salt === undefined || !hasOldBatch(bytes, segmentChecksumSeed(salt, sequence))) continue;
    throw new DirectoryError(
      'OTHER_FORMAT',
      `${directory} was written by metad release 0.1, whose data format this version cannot ` +
        'open. Nothing was changed. Stop all nodes and convert their data with: metad migrate ' +
        '<old directory of each node> --node <name> --data-dir <new directory>',
    );
  }
}

function hasOldBatch(bytes: Uint8Array, seed: number): boolean {
  const header = new RecordHeader();
  let at = bytes.indexOf(OLD_BATCH_BODY_BYTES, SEGMENT_HEADER_BYTES);
  while (at >= 0) {
    const isRecord = readRecordHeader(bytes, at, bytes.length, seed, header);
    if (isRecord && header.type === RecordType.batch && header.bodyBytes === OLD_BATCH_BODY_BYTES) {
      return true;
    }
    at = bytes.indexOf(OLD_BATCH_BODY_BYTES, at + 1);
  }
  return false;
}

/** Reads the start of a segment. Returns no bytes if a running node has just removed the file. */
function readStart(fileSystem: FileSystem, path: string): Uint8Array {
  try {
    const file = fileSystem.open(path, 'read');
    try {
      const bytes = new Uint8Array(Math.min(file.size(), SEARCHED_BYTES));
      return bytes.subarray(0, file.read(bytes, 0));
    } finally {
      file.close();
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new Uint8Array(0);
    throw error;
  }
}
