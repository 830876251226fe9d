import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { EXIT_CODES, UsageError } from '@metad/terminal/errors.js';
import type { Printer } from '../output/printer.js';
import { formatRate } from '@metad/terminal/progress-bar.js';
import type { ImportLine } from './import-line.js';
import type { ImportCounts, ImportState } from './import-state.js';
import type { LineRejection } from './importer.js';

/** Number of rejections that are printed. All of them are written to the file of rejected lines. */
const printedRejectionsMax = 10;

const HIDDEN_TEXT = '(not copied, because the line may have a secret value)';

interface ImportRun {
  /** The saved progress from which the run continued, if any. */
  readonly before: ImportState | null;
  readonly after: ImportState;
  /** The outcomes of the lines that this run handled. */
  readonly counts: ImportCounts;
  /** The number of rows without data, which are not reported as lines. */
  readonly emptyRows: number;
  readonly seconds: number;
}

const sumOf = ({ applied, noop, duplicate, rejected }: ImportCounts): number =>
  applied + noop + duplicate + rejected;

/** Tells the user what an import did, and sets the exit code if lines were rejected. */
export class ImportReport {
  private rejections = 0;
  private hasForeignSecrets = false;
  private earlierEntries: ReadonlySet<string> | undefined;

  constructor(
    private readonly printer: Printer,
    /** The file of rejected lines, or null for a dry run, which writes no file. */
    private readonly rejectedFile: string | null,
  ) {}

  addRejection(line: ImportLine, { code, message }: LineRejection): void {
    const { number, fileLine } = line;
    const text = line.mayHoldSecret ? HIDDEN_TEXT : line.text;
    this.rejections += 1;
    if (this.rejectedFile === null || this.rejections <= printedRejectionsMax) {
      this.printer.note(`line ${fileLine ?? number}: ${code}: ${message}`);
    }
    if (!this.hasForeignSecrets && message.includes('sealed for another namespace')) {
      this.hasForeignSecrets = true;
      this.printer.note(
        'to copy records with secrets to another namespace, export them with --reveal or --omit-secrets',
      );
    }
    if (this.rejectedFile === null) return;
    // `fileLine` is the line's number in the input, and `line` its position among the data lines.
    const entry = JSON.stringify({ line: number, fileLine, code, message, text });
    try {
      // A resumed import may reject a line again. The user would then correct and import it twice.
      this.earlierEntries ??= readEntries(this.rejectedFile);
      if (!this.earlierEntries.has(entry)) appendFileSync(this.rejectedFile, `${entry}\n`);
    } catch (error) {
      throw new UsageError(`the rejected line cannot be saved: ${(error as Error).message}`);
    }
  }

  addSkipped({ number, fileLine }: ImportLine, record: string): void {
    this.printer.note(`line ${fileLine ?? number}: ${record} skipped, because it has deletingAt`);
  }

  /** Reports an import that an error has stopped. The caller prints the error itself. */
  printFailure(line: ImportLine, counts: ImportCounts): void {
    const { applied, rejected } = counts;
    const done = this.rejectedFile === null ? '' : ` (${applied} applied, ${rejected} rejected)`;
    this.printer.note(`the import stopped at line ${line.fileLine ?? line.number}${done}`);
  }

  printSummary(run: ImportRun): void {
    const { before, after, counts, emptyRows, seconds } = run;
    const lines = after.lines - emptyRows;
    const perSecond = formatRate(sumOf(counts) / Math.max(seconds, 0.001));
    const timing = { seconds: Number(seconds.toFixed(1)), perSecond };
    if (this.rejectedFile === null) {
      const { applied: wouldApply, ...others } = counts;
      const skipped = lines - sumOf(counts);
      this.printer.record({
        lines,
        wouldApply,
        ...others,
        ...(skipped > 0 && { skipped }),
        ...timing,
        dryRun: true,
      });
      if (counts.rejected > 0) process.exitCode = EXIT_CODES.rejected;
      return;
    }
    // A run that completes an interrupted import reports the whole import. After a finished import,
    // a run reports only what it sent itself.
    const isResumed = before !== null && before.finished !== true && sumOf(counts) > 0;
    const shown = isResumed ? after.counts : counts;
    const skipped = Math.max(0, lines - sumOf(shown));
    this.printer.record({ lines, ...shown, skipped, ...timing });
    if (before !== null) this.printer.note(describeEarlierRun(before, isResumed));
    if (before === null && counts.duplicate > 0) {
      this.printer.note(
        'the duplicate lines were received in an earlier import, and took effect only then',
      );
    }
    if (after.counts.rejected + counts.rejected === 0) return;
    this.printer.note(
      `the rejected lines are listed in ${this.rejectedFile}; correct them in a new file that has no other lines, and import that file`,
    );
    process.exitCode = EXIT_CODES.rejected;
  }
}

const readEntries = (file: string): Set<string> =>
  new Set(existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []);

function describeEarlierRun(before: ImportState, isResumed: boolean): string {
  const { lines, counts, commandDigest } = before;
  // After a rejection, the user probably wants to retry, and a new label would repeat the other lines.
  const hint =
    counts.rejected === 0
      ? '; if they are new commands with the same text, pass a new --label'
      : '';
  const earlier = isResumed
    ? `the import was resumed after line ${lines}, and the counts include the earlier lines`
    : `${lines} lines were skipped, because an earlier run handled them and rejected ` +
      `${counts.rejected}${hint}`;
  if (commandDigest !== undefined) return earlier;
  return (
    `${earlier}\nwarning: an earlier release saved that progress without its namespace and ` +
    'columns; if they were different, pass --restart'
  );
}
