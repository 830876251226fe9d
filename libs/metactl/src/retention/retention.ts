import type { RetentionPolicyReply, TrimReply } from '@metad/contract';
import { formatByteSize } from '@metad/foundation';
import { RETENTION_MINIMUMS } from '@metad/state-machine';
import { durationSchema } from '@metad/settings/configuration.js';
import { confirm } from '@metad/terminal/confirm.js';
import { UsageError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { integerFlag, type FlagDefinition } from '../flags.js';
import { parsePastTime } from '../input/past-time.js';
import { fieldColumn, timeColumn } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';
import {
  describeTrimmedHistory,
  formatCount,
  printTrimmedHistory,
  removesHistory,
} from './history-tables.js';
import { REMOVAL_FLAGS, removalTimeoutMs, runRemoval } from './removal.js';
import { describeModelsUnderPolicy } from './stranded-models.js';

const UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };

/** Formats a period in the syntax of `--keep`, with the largest unit that divides it. */
function formatPeriod(ms: number): string {
  const [unit, unitMs] = Object.entries(UNITS).find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}

const shortestPeriod = formatPeriod(RETENTION_MINIMUMS.keepMs);

const KEEP_FLAG: FlagDefinition<number | 'forever'> = {
  value: '<duration|forever>',
  about: `how long to keep history, such as 30d; at least ${shortestPeriod}`,
  isRequired: true,
  read(given, flag) {
    if (given === 'forever') return given;
    const keepMs = durationSchema.safeParse(given).data ?? 0;
    if (keepMs >= RETENTION_MINIMUMS.keepMs) return keepMs;
    throw new UsageError(
      `${flag} must be forever or a duration of at least ${shortestPeriod}, such as 12h or 30d, not "${given}"`,
    );
  },
};

const BEFORE_FLAG: FlagDefinition<string> = {
  value: '<time|now>',
  about: 'remove the history before this time: now, a time with a time zone, or an age such as 30d',
  isRequired: true,
  read(given, flag) {
    const before = given === 'now' ? given : parsePastTime(given, Date.now())?.toISOString();
    if (before !== undefined) return before;
    throw new UsageError(
      `${flag} must be now, a past time with a time zone, or an age such as 30d, not "${given}"`,
    );
  },
};

function describePolicy({ keepMs, maxEntries }: RetentionPolicyReply): string {
  const period = keepMs === null ? null : `for ${formatPeriod(keepMs)}`;
  if (maxEntries === null) return `History is kept ${period ?? 'forever'}.`;
  const limit = `up to ${formatCount(maxEntries, 'log entry', 'log entries')} per partition`;
  return `History is kept ${period ?? 'without a time limit'}, ${limit}.`;
}

/** Asks before a policy becomes stricter, because the history that it then removes cannot be brought back. */
async function confirmPolicy(session: MetactlSession, next: RetentionPolicyReply): Promise<void> {
  const current = await session.admin('_any', 'retention', 'show');
  const isLower = (limit: 'keepMs' | 'maxEntries'): boolean =>
    (next[limit] ?? Infinity) < (current[limit] ?? Infinity);
  if (!isLower('keepMs') && !isLower('maxEntries')) return;
  const { items } = await session.admin('_any', 'retention', 'trim', {
    before: 'now',
    dryRun: true,
  });
  if (!items.some(removesHistory)) return;
  const { printer } = session;
  printer.note(`${describePolicy(current)} It now has ${describeTrimmedHistory(items)}.`);
  if (next.keepMs !== null && isLower('keepMs'))
    printer.note(`All of that history will be removed after ${formatPeriod(next.keepMs)}.`);
  if (next.maxEntries !== null && isLower('maxEntries')) {
    const { maxEntries } = next;
    const excess = items.reduce((sum, { entries }) => sum + Math.max(0, entries - maxEntries), 0);
    printer.note(
      `The partitions exceed the new limit by ${formatCount(excess, 'log entry', 'log entries')}, which will be removed at once.`,
    );
  }
  await confirm('Set the policy? Removed history cannot be brought back.');
}

/** `metactl retention set --keep 30d` replaces the whole retention policy. */
export const setRetention = subcommandWithRequestTimeout(
  {
    keep: KEEP_FLAG,
    maxEntries: integerFlag(
      '<n>',
      'maximum number of log entries to keep per partition (default: no limit)',
      RETENTION_MINIMUMS.maxEntries,
      1e12,
    ),
    yes: REMOVAL_FLAGS.yes,
  },
  async (session, { keep, maxEntries = null, yes }) => {
    const { printer } = session;
    const keepMs = typeof keep === 'number' ? keep : null;
    if (keepMs !== null || maxEntries !== null) {
      for (const warning of await describeModelsUnderPolicy(session))
        printer.note(`warning: ${warning}`);
    }
    if (!yes) await confirmPolicy(session, { keepMs, maxEntries });
    const reply = await session.admin('_any', 'retention', 'set', { keepMs, maxEntries });
    if (printer.format !== 'table') return printer.value(reply);
    printer.text(describePolicy(reply));
  },
);

export const showRetention = subcommandWithRequestTimeout({}, async (session) => {
  const { printer } = session;
  const retention = await session.admin('_any', 'retention', 'show');
  if (printer.format !== 'table') return printer.value(retention);
  const rows = retention.items.map(({ partition, horizon, at, nodes }) => ({
    partition,
    horizon,
    at,
    archive: formatByteSize(Math.max(0, ...nodes.map(({ archiveBytes }) => archiveBytes))),
    trimming: nodes
      .filter(({ removedThrough }) => removedThrough < horizon)
      .map(({ node }) => node)
      .join(','),
  }));
  printer.text(`${describePolicy(retention)}\n`);
  printer.rows(rows, [
    fieldColumn('partition'),
    fieldColumn('horizon'),
    timeColumn('at'),
    fieldColumn('largest archive', 'archive'),
    fieldColumn('still trimming', 'trimming'),
  ]);
  if (retention.unreachable.length > 0) {
    printer.note(`no answer from ${retention.unreachable.join(', ')}`);
  }
});

function describeTrimOutcome(items: TrimReply['items'], isChecked: boolean): string {
  if (!items.some(removesHistory)) {
    return isChecked ? 'Every node has completed the earlier trims.' : 'No horizon was moved.';
  }
  const removed = describeTrimmedHistory(items);
  return isChecked
    ? `Removed ${removed} from the files and tables of every node.`
    : `The nodes are removing ${removed} in the background.`;
}

/** `metactl retention trim --before 30d` moves the horizons of all partitions once. */
export const trimHistory = subcommandWithRequestTimeout(
  { before: BEFORE_FLAG, ...REMOVAL_FLAGS },
  async (session, { before, ...flags }) => {
    await runRemoval<TrimReply>(session, flags, {
      async send(dryRun, confirmed) {
        const upTo = confirmed?.items.map(({ partition, horizon }) => ({ partition, horizon }));
        const result = await session.admin('_any', 'retention', 'trim', { before, dryRun, upTo });
        // An incomplete preview limits the trim, so the trim is incomplete too.
        return { ...result, complete: result.complete && confirmed?.complete !== false };
      },
      trimmed: ({ items }) => items,
      print: (printer, { items }) => printTrimmedHistory(printer, items),
      question: ({ items }) =>
        items.some(removesHistory) ? `Permanently remove ${describeTrimmedHistory(items)}?` : null,
      conclusion({ items, complete }, isChecked) {
        const outcome = describeTrimOutcome(items, isChecked);
        const rest = 'More history remains before that time; run the command again to remove it.';
        return complete ? outcome : `${outcome}\n${rest}`;
      },
    });
  },
  removalTimeoutMs,
);
