import { ALL_NAMESPACES } from '@metad/contract';
import { formatByteSize } from '@metad/foundation';
import type { NamespaceQuota, NodeNamespaceUsage } from '@metad/state-machine';
import { UsageError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { byteSizeFlag, booleanFlag, integerFlag, stringFlag } from '../flags.js';
import { fieldColumn, type OutputTableColumn, type OutputTableRow } from '../output/table.js';
import { replyItemsToTableRows, type MetactlSession } from '../session/metactl-session.js';

const LIMITS = {
  records: integerFlag('<n>', 'maximum number of records per partition', 0, 1e12),
  recordBytes: byteSizeFlag('maximum memory for records per partition, such as 64MiB'),
  commands: integerFlag('<n>', 'maximum number of commands in flight per node', 0, 1e12),
  commandsPerSecond: integerFlag('<n>', 'maximum number of commands per second per node', 0, 1e12),
  watches: integerFlag('<n>', 'maximum number of open watches per node', 0, 1e12),
  replays: integerFlag(
    '<n>',
    'maximum number of watches per node that may be catching up on past changes at the same time',
    0,
    1e12,
  ),
  lists: integerFlag(
    '<n>',
    'maximum number of concurrent list and search queries per node',
    0,
    1e12,
  ),
} satisfies Record<keyof NamespaceQuota, unknown>;
const FLAGS = { ...LIMITS, reset: booleanFlag('remove all quota overrides of the namespace') };

type ListedRow = Partial<NodeNamespaceUsage> & {
  readonly quota: NamespaceQuota;
  readonly gatheredIn?: number;
};

const column = (title: string, of: (row: ListedRow) => unknown): OutputTableColumn => ({
  title,
  of: (row) => of(row as unknown as ListedRow),
});
const ON_NODE = [
  column('cmds', ({ quota }) => quota.commands),
  column('per s', ({ quota: { commandsPerSecond: most } }) => (most < 1_000_000 ? most : 'any')),
  column('watches', ({ quota }) => quota.watches),
  column('replays', ({ quota }) => quota.replays),
  column('lists', ({ quota }) => quota.lists),
];
const LIMITED = [
  fieldColumn('namespace'),
  column('records', ({ quota }) => quota.records),
  column('bytes', ({ quota }) => formatByteSize(quota.recordBytes)),
  ...ON_NODE,
];
const USED = [
  fieldColumn('namespace'),
  column('records', ({ most }) => most?.records),
  column('max', ({ quota }) => quota.records),
  column('bytes', ({ most }) => most && formatByteSize(most.bytes)),
  column('max', ({ quota }) => formatByteSize(quota.recordBytes)),
  ...ON_NODE,
];

/** A gathered namespace has only one partition, so its quota is the limit of its size. */
const GATHERED = [
  column('partition', ({ gatheredIn, most }) => gatheredIn ?? (most && 'spread')),
  column('used', ({ most, quota }) => {
    if (most === undefined) return undefined;
    const share = Math.max(
      most.records / (quota.records || 1),
      most.bytes / (quota.recordBytes || 1),
    );
    return `${Math.floor(100 * share)}%`;
  }),
];

const LIST_FLAGS = {
  namespace: stringFlag('<name>', 'show only this namespace; METAD_NAMESPACE is ignored', 'n'),
};

export const listQuotas = subcommandWithRequestTimeout(LIST_FLAGS, async (session, values) => {
  const { namespace = ALL_NAMESPACES } = values;
  const reply = await (namespace === ALL_NAMESPACES
    ? fetchAllQuotas(session)
    : session.admin('_any', 'quota', 'list', { namespace }));
  const rows = replyItemsToTableRows(reply);
  const hasGathered = rows.some((row) => 'gatheredIn' in row);
  session.printer.rows(rows, hasGathered ? USED.toSpliced(1, 0, ...GATHERED) : USED);
  session.printer.note(
    'record and byte limits apply per partition, so the usage shown is that of the fullest partition; the other limits apply per node',
  );
  const { left } = reply;
  if (left !== 0) session.printer.note(`${String(left)} smaller namespaces are not shown`);
});

/** Returns one reply with the defaults and then every namespace, the largest first. */
async function fetchAllQuotas(session: MetactlSession): Promise<OutputTableRow> {
  const largest = await session.admin('_any', 'quota', 'list');
  if (largest['left'] === 0) return largest;
  const items: OutputTableRow[] = [];
  for (let hasMore = true; hasMore;) {
    const after = items.at(-1)?.['namespace'] ?? '';
    const page = await session.admin('_any', 'quota', 'list', { after });
    items.push(...replyItemsToTableRows(page));
    hasMore = page['left'] !== 0;
  }
  const sizeOf = ({ bytes }: OutputTableRow): number => Number(bytes ?? Number.MAX_VALUE);
  return { items: items.sort((a, b) => sizeOf(b) - sizeOf(a)), left: 0 };
}

export const setQuota = subcommandWithRequestTimeout(
  FLAGS,
  async (session, { reset, ...given }, namespace) => {
    const limits = Object.entries(given).filter(([name]) => Object.hasOwn(LIMITS, name));
    if ((reset === true) === limits.length > 0) {
      throw new UsageError('specify either one or more limits, such as --records 5000, or --reset');
    }
    const quota = reset === true ? null : Object.fromEntries(limits);
    const reply = await session.admin('_any', 'quota', 'set', { namespace, quota });
    session.printer.rows([reply], LIMITED);
  },
);
