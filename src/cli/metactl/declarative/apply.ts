import type { KindOutcome } from '@metad/contract';
import { CliRejectedError, UsageError } from '../../errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { booleanFlag, stringFlag, stringListFlag } from '../flags.js';
import { applyKind, kindDeclarationChangeTimeoutMs, printKindOutcomes } from '../kinds/apply.js';
import type { Printer } from '../output/printer.js';
import { formatTableCell } from '../output/table.js';
import { HISTORY_FLAGS } from '../sending/send.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { ApplyPlanner, type ApplyPlan } from './apply-planner.js';
import { checkFitsTransaction, writeAtomically } from './atomic-write.js';
import { changeToOutput, changeWarnings, formatChange } from './change-text.js';
import { describeDocumentError, type DesiredRecord } from './desired-record.js';
import { formatProblems, readDocuments } from './documents.js';
import { RecordWriter, type RecordChange } from './record-writer.js';
import { formatRecordName } from './stored-record.js';

const FLAGS = {
  file: {
    ...stringListFlag('<paths...>', 'YAML or JSON files, folders of such files, or - for stdin'),
    short: 'f',
    isRequired: true as const,
  },
  recursive: { ...booleanFlag('also read the subfolders of a folder'), short: 'R' },
  namespace: stringFlag(
    '<name>',
    'namespace of the records that name none (default: METAD_NAMESPACE)',
    'n',
  ),
  dryRun: booleanFlag('show the differences without changing anything'),
  atomic: booleanFlag('write all records in one transaction, after the declarations'),
  ignoreVersions: booleanFlag('write a record even if the version in its document is stale'),
  ...HISTORY_FLAGS,
};

/** `metactl apply -f config/` makes kinds and records equal to the documents in the files. */
export const applyDocuments = subcommandWithRequestTimeout(
  FLAGS,
  async (session, values) => {
    const { file: paths = [], recursive, dryRun, atomic } = values;
    const documents = readDocuments(paths, recursive);
    if (documents.kinds.length + documents.records.length === 0) {
      throw new UsageError(`no record or kind declaration was found in ${paths.join(', ')}`);
    }
    const writer = await RecordWriter.open(session, values);
    const plan = await new ApplyPlanner(session, writer, values).plan(documents);
    if (atomic) checkFitsTransaction(plan.records);
    // The cluster can evaluate the records only under declarations that it already has.
    if (atomic && dryRun && plan.kinds.every(({ planned }) => planned.outcome === 'unchanged')) {
      await writeAtomically(writer, plan.records, { dryRun });
    }
    const report = new ApplyReport(session.printer, dryRun === true);
    try {
      for (const record of plan.skipped) report.addSkipped(record);
      if (dryRun === true) {
        for (const { planned } of plan.kinds) report.addKind(planned);
        for (const change of plan.records) report.addRecord(change);
      } else if (atomic) {
        await execute(session, writer, { ...plan, records: [] }, report);
        for (const change of await writeAtomically(writer, plan.records, {}))
          report.addRecord(change);
      } else await execute(session, writer, plan, report);
    } finally {
      report.end();
    }
  },
  kindDeclarationChangeTimeoutMs,
);

/** Applies the declarations and then the records, one at a time. Stops at the first failure. */
async function execute(
  session: MetactlSession,
  writer: RecordWriter,
  { kinds, records }: ApplyPlan,
  report: ApplyReport,
): Promise<void> {
  let done = 0;
  try {
    for (const { source, planned } of kinds) {
      report.addKind(planned.outcome === 'unchanged' ? planned : await applyKind(session, source));
      done += 1;
    }
    for (const planned of records) {
      const { desired } = planned;
      const change = await writer.write(desired, planned).catch((error: unknown) => {
        const problems = describeDocumentError(error, desired.document, desired);
        throw new CliRejectedError(formatProblems('a record was rejected', problems));
      });
      report.addRecord(change);
      done += 1;
    }
  } catch (error) {
    const total = kinds.length + records.length;
    session.printer.note(`stopped after ${done} of ${total} documents; it is safe to apply again`);
    throw error;
  }
}

/** Prints each outcome at once as text, or all outcomes at the end as one JSON or YAML list. */
class ApplyReport {
  private readonly outcomes: object[] = [];

  constructor(
    private readonly printer: Printer,
    private readonly isDryRun: boolean,
  ) {}

  addKind(outcome: KindOutcome): void {
    if (this.printer.format !== 'table') this.outcomes.push(outcome);
    else {
      const labelled = { ...outcome, kind: `kind ${outcome.kind}` };
      printKindOutcomes(this.printer, [labelled], this.isDryRun ? 'would be ' : '');
    }
  }

  addRecord(change: RecordChange): void {
    if (this.printer.format !== 'table') this.outcomes.push(changeToOutput(change, this.isDryRun));
    else this.printer.text(formatChange(change, this.isDryRun));
    for (const warning of changeWarnings(change)) this.printer.note(warning);
  }

  addSkipped(record: DesiredRecord): void {
    const { kind, namespace, id } = record;
    if (this.printer.format !== 'table') {
      this.outcomes.push({ kind: kind.kind, namespace, id, outcome: 'skipped' });
      return;
    }
    const name = formatTableCell(formatRecordName(record));
    this.printer.text(`${name} skipped, because its document has deletingAt`);
  }

  end(): void {
    if (this.printer.format !== 'table') this.printer.value(this.outcomes);
  }
}
