import type { NodeMetricsReport } from '@metad/contract/node-report';
import {
  formatBytes,
  formatDateTime,
  formatDuration,
  pluralize,
  UNKNOWN_VALUE_TEXT,
} from '../parts/format.js';

type TextTile = readonly [name: string, value: string, note: string];
type Usage = NonNullable<NodeMetricsReport['usage']>;

/** Returns the size and growth of the largest copy of a store, or null if no node has measured it. */
function largestCopy(reports: readonly NodeMetricsReport[], store: keyof Usage) {
  const copies = reports.flatMap(({ usage }) => {
    const { bytes = null, bytesPerDay = null } = usage?.[store] ?? {};
    return bytes === null ? [] : [{ bytes, bytesPerDay }];
  });
  return copies.sort((a, b) => b.bytes - a.bytes)[0] ?? null;
}

function formatGrowth(bytesPerDay: number | null): string {
  if (bytesPerDay === null) return '';
  return `, ${bytesPerDay < 0 ? '−' : '+'}${formatBytes(Math.abs(bytesPerDay))}/day`;
}

/** The tile that shows the disk use and growth of the largest node and of the SQL history. */
export function diskUseTile(reports: readonly NodeMetricsReport[]): TextTile {
  const files = largestCopy(reports, 'files');
  if (files === null) return ['Disk use', UNKNOWN_VALUE_TEXT, 'not measured yet'];
  const sql = largestCopy(reports, 'sqlHistory');
  const lines = [`on the largest node${formatGrowth(files.bytesPerDay)}`];
  if (sql) lines.push(`SQL history ${formatBytes(sql.bytes)}${formatGrowth(sql.bytesPerDay)}`);
  return ['Disk use', formatBytes(files.bytes), lines.join('\n')];
}

/** The tile that shows the retention policy and the latest horizon. */
export function historyTile(reports: readonly NodeMetricsReport[]): TextTile {
  const [latest] = reports
    .flatMap(({ retention }) => retention ?? [])
    .sort((a, b) => (b.horizonAt ?? 0) - (a.horizonAt ?? 0));
  if (latest === undefined) return ['History kept', UNKNOWN_VALUE_TEXT, 'not reported'];
  const { keepMs, maxEntries, horizonAt } = latest;
  const horizon = horizonAt === null ? 'no horizon' : `horizon ${formatDateTime(horizonAt)}`;
  const period = keepMs === null ? null : formatDuration(keepMs);
  if (maxEntries === null) return ['History kept', period ?? 'forever', horizon];
  const entries = pluralize(maxEntries, 'entry', 'entries');
  const limit = period === null ? 'per partition' : `at most ${entries} per partition`;
  return ['History kept', period ?? entries, `${limit}\n${horizon}`];
}
