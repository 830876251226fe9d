import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { crc32c } from '@node-rs/crc32';
import { parseJson } from '@metad/foundation';

export const STAMP_FORMAT = 1;

export interface DirectoryStamp {
  readonly format: number;
  readonly cluster: string;
  readonly node: string;
  /** The random number from which the seeds of the log's checksums are derived. */
  readonly salt: number;
}

/** Returns the existing copies of the stamp, with null for a damaged copy. */
export function readStamps(directory: string): (DirectoryStamp | null)[] {
  return ['metad.stamp', 'metad.stamp.copy']
    .map((name) => join(directory, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false }) !== undefined)
    .map((path) => {
      const [json = '', checksum] = readFileSync(path, 'utf8').split('\n');
      const isIntact = checksum === crc32c(json).toString(16).padStart(8, '0');
      return isIntact ? (parseJson(json) as DirectoryStamp) : null;
    });
}
