// The warning about a pinned value: a computed value that stays as given, although its inputs change.
import { FILE_WARNINGS_MAX } from '@metad/settings/files/file-warning.js';
import { formatRecordName, type RecordAddress } from './stored-record.js';

export const pinnedValueWarning = (
  record: RecordAddress,
  field: string,
  origin: 'file' | 'source' = 'file',
): string =>
  `warning: ${field} of ${formatRecordName(record)} keeps the value in the ${origin}, although its inputs change; omit it to have it computed`;

/** Prints the first warnings of an import or of a mirror's batch, and counts the others. */
export class PinnedValueReport {
  private count = 0;

  constructor(private readonly print: (text: string) => void) {}

  add(warning: string): void {
    this.count += 1;
    if (this.count <= FILE_WARNINGS_MAX) this.print(warning);
  }

  /** Prints the total if warnings were left out, and starts a new count. */
  end(): void {
    if (this.count > FILE_WARNINGS_MAX) {
      this.print(
        `warning: ${this.count} computed values are kept although their inputs change; only the first ${FILE_WARNINGS_MAX} are listed`,
      );
    }
    this.count = 0;
  }
}
