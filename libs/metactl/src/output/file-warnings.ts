import { FILE_WARNINGS_MAX, type FileWarning } from '@metad/settings/files/file-warning.js';
import { Printer } from './printer.js';

/** Returns a function that prints a warning about a file to stderr, up to the limit for one file. */
export function createWarningPrinter(file: string): (warning: FileWarning) => void {
  const printer = new Printer();
  let count = 0;
  return ({ line, reason }) => {
    count += 1;
    if (count <= FILE_WARNINGS_MAX) printer.note(`warning: ${file}:${line}: ${reason}`);
    if (count === FILE_WARNINGS_MAX + 1) printer.note(`warning: ${file} has more warnings`);
  };
}
