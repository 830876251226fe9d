import { foldLog } from '../check/fold.js';
import type { SentCommand } from '../check/fold.js';
import { checkLinearizable } from '../check/linearizability.js';
import type { Operation, Verdict } from '../check/linearizability.js';
import { recordModel } from '../check/record-model.js';
import type { RecordInput, RecordOutput, RecordState } from '../check/record-model.js';
import { uniqueModel } from '../check/unique-model.js';
import type { History, RecordedOperation } from '../workload/history.js';
import { idOf, namespace } from '../workload/subject.js';
import type { UniqueWorkload } from '../workload/unique-workload.js';
import type { LogCollector } from './log-collector.js';

type RecordOperation = Operation<RecordInput, RecordOutput>;

/** Checks the history of every record and every unique value for linearizability. */
export function checkHistory(
  history: History,
  races: readonly UniqueWorkload[],
): { violations: string[]; doubts: string[] } {
  const violations: string[] = [];
  const doubts: string[] = [];
  const verdicts = new Map<string, Verdict<{ kind: string }, unknown>>();
  for (const [subject, performed] of history.bySubject) {
    const name = `${idOf(subject)} (partition ${subject.partition})`;
    verdicts.set(name, checkLinearizable(recordModel, relevant(performed)));
  }
  for (const [value, performed] of races.flatMap(({ byValue }) => [...byValue]))
    verdicts.set(value, checkLinearizable(uniqueModel, performed));
  for (const [name, verdict] of verdicts) {
    if (verdict.kind === 'undecided')
      doubts.push(`${name}: the linearizability check reached its step limit`);
    if (verdict.kind !== 'violation') continue;
    const { stuckAt, longest } = verdict;
    violations.push(
      `${name} is not linearizable; last operations:\n` +
        [
          ...longest.slice(-4).map(tell),
          `cannot be followed by ${stuckAt ? tell(stuckAt) : 'the end'}`,
        ]
          .map((line) => `    ${line}`)
          .join('\n'),
    );
  }
  return { violations, doubts };
}

/** Drops operations that cannot affect the check: those rejected before the log and lost reads. */
function relevant(performed: readonly RecordedOperation[]): RecordOperation[] {
  return performed.filter(
    ({ status, input }) => status === 'answered' || (status === 'unknown' && input.kind !== 'read'),
  );
}

function tell({
  input,
  output,
  calledAt,
  returnedAt,
}: Operation<{ kind: string }, unknown>): string {
  const { kind, ...what } = input;
  const span = `[${calledAt.toFixed(1)} … ${returnedAt.toFixed(1)}]`;
  return `${span} ${kind} ${JSON.stringify(what)} → ${JSON.stringify(output) ?? 'unknown'}`;
}

export interface LogCheckResult {
  readonly violations: string[];
  readonly records: Map<string, RecordState>;
  readonly entries: number;
  readonly repeated: number;
}

/** Replays every partition's log through the model and compares it with the client replies. */
export function checkLogs(
  history: History,
  logs: LogCollector,
  partitions: number,
): LogCheckResult {
  const folded: LogCheckResult = {
    violations: [...logs.faults],
    records: new Map(),
    entries: 0,
    repeated: 0,
  };
  let { entries, repeated } = folded;
  const commands = history.commands();
  for (let partition = 1; partition <= partitions; partition += 1) {
    const sent = new Map<string, SentCommand>();
    for (const [commandId, performed] of commands) {
      if (performed.subject.partition === partition) sent.set(commandId, toSent(performed));
    }
    const log = logs.logOf(partition);
    const result = foldLog(partition, log, sent, namespace);
    folded.violations.push(...result.faults);
    for (const [key, state] of result.records) folded.records.set(key, state);
    entries += log.length;
    repeated += result.repeated;
  }
  return { ...folded, entries, repeated };
}

function toSent({ subject, input, output, status, index }: RecordedOperation): SentCommand {
  if (input.kind !== 'command') throw new Error('expected a command, but got a read');
  const answer = status === 'answered' && output ? { output } : {};
  return { key: idOf(subject), input, index, ...answer };
}
