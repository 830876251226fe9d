/**
 * Gives log lines their priority in systemd's journal. The journal reads a prefix such as `<4>` as the
 * line's priority and removes it (see sd-daemon(3)), so a line of JSON is stored as JSON.
 */
import { fstatSync } from 'node:fs';

/** The priorities of syslog(3), by the names of the log levels. */
const PRIORITIES = { fatal: 2, error: 3, warn: 4, info: 6, debug: 7, trace: 7 } as const;

export type JournalLevel = keyof typeof PRIORITIES;

/**
 * Returns true if the stream leads to the journal. That `JOURNAL_STREAM` is set does not show this,
 * because a child process inherits the variable even if its output is a pipe. The variable therefore
 * holds the device and the inode of the journal's socket (see systemd.exec(5)).
 */
export function isJournal({ fd }: { readonly fd?: number }): boolean {
  const journal = process.env['JOURNAL_STREAM'];
  if (journal === undefined || fd === undefined) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return journal === `${dev}:${ino}`;
}

/** Prefixes each line of a text that ends with a line feed. */
export const withPriority = (level: JournalLevel, text: string): string =>
  text.replace(/[^\n]*\n/g, `<${PRIORITIES[level]}>$&`);

/** Writes a text that ends with a line feed. Only the journal receives the level. */
export function writeAtLevel(
  stream: NodeJS.WriteStream & { readonly fd?: number },
  level: JournalLevel,
  text: string,
): void {
  stream.write(isJournal(stream) ? withPriority(level, text) : text);
}
