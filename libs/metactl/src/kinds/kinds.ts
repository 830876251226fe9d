import type { KindStatus } from '@metad/contract';
import { managedFieldNames, type KindDeclaration } from '@metad/kinds';
import { subcommandWithRequestTimeout } from '../action.js';
import {
  fieldColumn,
  fieldColumns,
  markColumnToTruncateFirst,
  type OutputTableRow,
} from '../output/table.js';
import { kindDeclarationChangeTimeoutMs } from './apply.js';
import { formatDeclaration } from './declaration-text.js';
import { formatProgress } from './kind-state.js';

const reasonOf = (refused: unknown): string | undefined =>
  (refused as { readonly reason: string } | undefined)?.reason;
const COLUMNS = [
  ...fieldColumns('kind', 'state', 'fields'),
  {
    title: 'origin',
    of: ({ applied }: OutputTableRow) => (applied === true ? 'applied' : 'built in'),
  },
  markColumnToTruncateFirst(fieldColumn('about')),
  { title: 'refused change', of: ({ refused }: OutputTableRow) => reasonOf(refused) },
];

export const listKinds = subcommandWithRequestTimeout({}, async ({ kinds, printer }) =>
  printer.rows(await kinds.list(), COLUMNS),
);

/** Prints the declaration of a record kind, in the format that `metactl kind apply` accepts. */
export const showKind = subcommandWithRequestTimeout({}, async (session, _values, kind) => {
  const { printer } = session;
  const shown = await session.admin('_any', 'kind', 'show', { kind });
  if (printer.format !== 'table') {
    printer.value(shown);
    return;
  }
  printer.text(formatDeclaration(shown['written'] ?? shown['declaration']));
  const managed = managedFieldNames(shown['declaration'] as KindDeclaration);
  if (managed.length > 0) printer.note(`the managed fields of this kind are ${managed.join(', ')}`);
  if (shown['written'] === null)
    printer.note('this kind is built into the server; it was not created with kind apply');
  if (shown['next'] === null) printer.note('this kind is being removed');
  if (shown['next'])
    printer.note('this kind is being changed: --output json shows the pending declaration');
  const progress = shown['progress'] as KindStatus['progress'];
  if (progress !== undefined) printer.note(formatProgress(progress));
  if (typeof shown['viewWait'] === 'string') printer.note(`warning: ${shown['viewWait']}`);
  const reason = reasonOf(shown['refused']);
  if (reason !== undefined) printer.note(`the last change to this kind was rejected: ${reason}`);
});

export const cancelKindChange = subcommandWithRequestTimeout(
  {},
  async (session, _values, kind) => {
    const { printer } = session;
    const reply = await session.admin('_any', 'kind', 'cancel', { kind });
    if (printer.format !== 'table') printer.value(reply);
    else printer.text(`the change of ${reply.kind} was cancelled`);
  },
  kindDeclarationChangeTimeoutMs,
);
