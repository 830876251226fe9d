import type { ChangeOrigin } from '@metad/contract';
import { formatTableCell, type OutputTableRow } from './table.js';

/** Formats the non-empty fields on one line, such as `tenantId=acme node=node-a`. */
export const formatFieldsAsKeyValuePairs = (fields: OutputTableRow): string =>
  Object.entries(fields)
    .map(([name, value]) => [name, formatTableCell(value)] as const)
    .filter(([, value]) => value !== '-')
    .map(([name, value]) => `${formatTableCell(name)}=${value}`)
    .join(' ');

/** Formats a record on one line, with its id, owner and data. */
export function formatRecordSummary(record: OutputTableRow): string {
  const { id, owner, data } = record;
  const said = formatFieldsAsKeyValuePairs({
    ...(owner === undefined ? {} : { owner }),
    ...(data as OutputTableRow),
  });
  return `${formatTableCell(id)} (${said})`;
}

/**
 * Formats the type of a change. A declared command's event takes its place, as in `TenantMoved (to=eu-2)`,
 * and a cause follows it, as in `CellChanged (cause: remainder)`.
 */
export function formatEvent(type: unknown, { intent, cause }: ChangeOrigin): string {
  const input = intent?.input ?? {};
  // Watches and the history give the inputs in different orders.
  const inputs = Object.keys(input)
    .sort()
    .map((name) => {
      const value = input[name];
      // Any other value is written as JSON, so that a text cannot imitate a further input or a cause.
      const isWord = typeof value === 'string' && /^[^\s"()]+$/.test(value);
      return formatTableCell(`${name}=${isWord ? value : JSON.stringify(value)}`);
    });
  return [
    formatTableCell(intent?.event ?? type),
    ...(inputs.length === 0 ? [] : [`(${inputs.join(' ')})`]),
    ...(cause === undefined ? [] : [`(cause: ${formatTableCell(cause)})`]),
  ].join(' ');
}

/** Formats the time, event, version, actor and reason of a change on one line. */
export function formatChangeHeading(change: OutputTableRow, version: unknown): string {
  const { validFrom, type, actor, provedBy, reason } = change;
  const who = [actor, provedBy === undefined ? null : `(proved: ${formatTableCell(provedBy)})`];
  const by = who.filter((word) => typeof word === 'string').join(' ');
  return [
    formatTableCell(validFrom),
    formatEvent(type, change),
    ...(version === undefined ? [] : [`version ${formatTableCell(version)}`]),
    ...(by === '' ? [] : [`by ${formatTableCell(by)}`]),
    ...(typeof reason === 'string' ? [`for: ${formatTableCell(reason)}`] : []),
  ].join('  ');
}
