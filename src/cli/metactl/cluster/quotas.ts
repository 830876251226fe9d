import { byteSizeText } from '@metad/foundation';
import type { NamespaceQuota, NamespaceUse } from '@metad/state-machine';
import { UsageError } from '../../errors.js';
import { asking } from '../action.js';
import { size, toggle, whole } from '../flags.js';
import { field, type Column } from '../output/table.js';
import { rowsOf } from '../session/session.js';

const LIMITS = {
  records: whole('<n>', 'records of all kinds, in each partition', 0, 1e12),
  recordBytes: size('memory that they take, in each partition: 64MiB'),
  commands: whole('<n>', 'commands that a node works on at once', 0, 1e12),
  commandsPerSecond: whole('<n>', 'commands that a node begins in a second', 0, 1e12),
  watches: whole('<n>', 'open watches of a node', 0, 1e12),
  replays: whole('<n>', 'watches of a node that read entries of long ago at once', 0, 1e12),
  lists: whole('<n>', 'lists and searches of a node at once', 0, 1e12),
} satisfies Record<keyof NamespaceQuota, unknown>;
const FLAGS = { ...LIMITS, reset: toggle('take back all that was set for it') };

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

export const list = asking({}, async (session) => {
  const reply = await session.admin('_any', 'quota', 'list');
  session.printer.rows(rowsOf(reply), USED);
  session.printer.note('records and bytes: of the partition that has most; others: on each node');
  const { left } = reply;
  if (left !== 0) session.printer.note(`${String(left)} smaller namespaces are left out`);
});

export const set = asking(FLAGS, async (session, { reset, ...given }, namespace) => {
  const limits = Object.entries(given).filter(([name]) => Object.hasOwn(LIMITS, name));
  if ((reset === true) === limits.length > 0) {
    throw new UsageError('say what to change, such as --records 5000, or --reset alone');
  }
  const quota = reset === true ? null : Object.fromEntries(limits);
  const reply = await session.admin('_any', 'quota', 'set', { namespace, quota });
  session.printer.rows([reply], LIMITED);
});
