import type { ComparedPartition } from './partition-comparison.js';
import type { MigrationOptions, MigrationResult } from './migrate.js';

/** Returns the lines that tell the operator what was migrated, what was not, and what to do next. */
export function describeMigration(
  { cluster, incarnation, partitions }: MigrationResult,
  { directory, node, expected }: Pick<MigrationOptions, 'directory' | 'node' | 'expected'>,
): string[] {
  const total = (name: 'records' | 'changes' | 'commandIds'): number =>
    partitions.reduce((sum, each) => sum + each[name], 0);
  const members = [node, ...expected].sort().join(',');
  const settings = `--cluster ${cluster} --members ${members}`;
  const steps = [
    `Start ${node}: metad serve --node ${node} ${settings} --data-dir ${quote(directory)}`,
  ];
  if (expected.length > 0) {
    steps.push(
      `Start ${expected.join(', ')} with ${settings} and empty data directories. Do not migrate again for them.`,
    );
  }
  steps.push(
    'Keep the old directories until you have a backup, but do not start release 0.1 on them again.',
  );
  return [
    `migrated cluster ${cluster} to ${directory}, with the new incarnation id ${incarnation}`,
    `compared with the old directories and found equal: ${total('records')} records, ` +
      `${total('changes')} changes, ${total('commandIds')} remembered command ids`,
    '',
    'Not carried over:',
    ...describeLosses(partitions).map((line) => `  - ${line}`),
    '',
    'Next steps:',
    ...steps.map((line, at) => `  ${at + 1}. ${line}`),
  ];
}

function describeLosses(partitions: readonly ComparedPartition[]): string[] {
  const incomplete = partitions.filter((each) => !each.isComplete).map((each) => each.partition);
  const history =
    `The history of partitions ${incomplete.join(', ')}, whose early log entries had been deleted. ` +
    'Their new history begins at the oldest usable snapshot; the earlier history is only in the old SQL tables.';
  return [
    ...(incomplete.length > 0 ? [history] : []),
    'Positions that clients hold. They are answered with INCARNATION_CHANGED.',
    'The audit, which is in no log. It stays in the old SQL schemas or audit files.',
  ];
}

/** Quotes a path for a POSIX shell if the path contains special characters. */
const quote = (path: string): string =>
  /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
