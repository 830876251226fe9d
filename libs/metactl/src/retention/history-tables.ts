import type { EraseReply, TrimmedHistory } from '@metad/contract';
import type { Printer } from '../output/printer.js';
import { fieldColumn, timeColumn, type OutputTableColumn } from '../output/table.js';

type ErasedHistory = EraseReply['items'];

const HISTORY_COLUMNS: readonly OutputTableColumn[] = [
  { title: 'rows', of: ({ historyRows }) => historyRows ?? 'unknown' },
  timeColumn('from'),
  timeColumn('to'),
];

export const formatCount = (count: number, singular: string, plural = `${singular}s`): string =>
  `${count.toLocaleString('en-US')} ${count === 1 ? singular : plural}`;

/** Describes the total number of history rows, such as `1,204 history rows`. */
export function describeHistoryRows(items: ErasedHistory): string {
  if (items.some(({ historyRows }) => historyRows === null)) {
    return 'an unknown number of history rows';
  }
  const rows = items.reduce((sum, { historyRows }) => sum + (historyRows ?? 0), 0);
  return formatCount(rows, 'history row');
}

export const removesHistory = ({ entries }: TrimmedHistory): boolean => entries > 0;

/** Describes what a trim removes, such as `12 log entries and 9 history rows in 2 partitions`. */
export function describeTrimmedHistory(items: readonly TrimmedHistory[]): string {
  const moved = items.filter(removesHistory);
  const entries = moved.reduce((sum, item) => sum + item.entries, 0);
  const counted = formatCount(entries, 'log entry', 'log entries');
  return `${counted} and ${describeHistoryRows(moved)} in ${formatCount(moved.length, 'partition')}`;
}

/** Prints a row for each partition whose horizon moves. */
export function printTrimmedHistory(printer: Printer, items: readonly TrimmedHistory[]): void {
  const rows = items.filter(removesHistory).map((item) => ({ ...item }));
  if (rows.length === 0) return printer.text('There is no history before that time.');
  printer.rows(rows, [
    fieldColumn('partition'),
    fieldColumn('horizon'),
    fieldColumn('entries'),
    ...HISTORY_COLUMNS,
  ]);
}

/** Prints a row for each partition that has, or may have, history rows of the erased records. */
export function printErasedHistory(printer: Printer, items: ErasedHistory): void {
  const rows = items.filter(({ historyRows }) => historyRows !== 0);
  if (rows.length === 0) return printer.text('The history table has no matching rows.');
  printer.rows(rows, [fieldColumn('partition'), ...HISTORY_COLUMNS]);
}
