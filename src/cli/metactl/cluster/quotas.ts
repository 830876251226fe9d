import { byteSizeText } from '@metad/foundation';
import type { NamespaceQuota, NamespaceUse } from '@metad/state-machine';
import { UsageError } from '../../errors.js';
import { asking } from '../action.js';
import { size, toggle, whole } from '../flags.js';
import { field, type Column } from '../output/table.js';
import { rowsOf } from '../session/session.js';

const LIMITS = {
  records: whole('<n>', 'maximum number of records per partition', 0, 1e12),
  recordBytes: size('maximum memory for records per partition, such as 64MiB'),
  commands: whole('<n>', 'maximum number of commands in flight per node', 0, 1e12),
  commandsPerSecond: whole('<n>', 'maximum number of commands per second per node', 0, 1e12),
  watches: whole('<n>', 'maximum number of open watches per node', 0, 1e12),
  replays: whole('<n>', 'maximum number of watches per node that replay old entries at the same time', 0, 1e12),
  lists: whole('<n>', 'maximum number of concurrent list and search queries per node', 0, 1e12),
} satisfies Record<keyof NamespaceQuota, unknown>;
const FLAGS = { ...LIMITS, reset: toggle('remove all quota overrides of the namespace') };

type ListedRow = Partial<NamespaceUse> & { readonly quota: NamespaceQuota };

const column = (title: string, of: (row: ListedRow) => unknown): Column => ({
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
  field('namespace'),
  column('records', ({ quota }) => quota.records),
  column('bytes', ({ quota }) => byteSizeText(quota.recordBytes)),
  ...ON_NODE,
];
const USED = [
  field('namespace'),
  column('records', ({ most }) => most?.records),
  column('max', ({ quota }) => quota.records),
  column('bytes', ({ most }) => most && byteSizeText(most.bytes)),
  column('max', ({ quota }) => byteSizeText(quota.recordBytes)),
  ...ON_NODE,
];

export const listQuotas = asking({}, async (session) => {
  const reply = await session.admin('_any', 'quota', 'list');
  session.printer.rows(rowsOf(reply), USED);
  session.printer.note('records and bytes refer to the fullest partition; the other limits apply per node');
  const { left } = reply;
  if (left !== 0) session.printer.note(`${String(left)} smaller namespaces are not shown`);
});

export const setQuota = asking(FLAGS, async (session, { reset, ...given }, namespace) => {
  const limits = Object.entries(given).filter(([name]) => Object.hasOwn(LIMITS, name));
  if ((reset === true) === limits.length > 0) {
    throw new UsageError('specify either one or more limits, such as --records 5000, or --reset');
  }
  const quota = reset === true ? null : Object.fromEntries(limits);
  const reply = await session.admin('_any', 'quota', 'set', { namespace, quota });
  session.printer.rows([reply], LIMITED);
});
