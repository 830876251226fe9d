import { UsageError } from '@metad/terminal/errors.js';

/**
 * Returns the backup location, a path or `s3://bucket/prefix`, from the argument or else from
 * METAD_BACKUP.
 */
export function resolveBackupLocation(
  given: string | undefined,
  hint = 'Pass it as an argument, or',
): string {
  const place = given ?? process.env['METAD_BACKUP'] ?? '';
  if (place !== '') return place;
  throw new UsageError(`no backup location was given. ${hint} set METAD_BACKUP`);
}
