import { MetadError, type KindStatus } from '@metad/contract';
import { managedFieldNames, type KindDeclaration } from '@metad/kinds';
import { CliRejectedError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { BACKUP_BEFORE_CHANGE_FLAGS, backUpBeforeChange } from '../cluster/backup-first.js';
import { booleanFlag } from '../flags.js';
import { confirm } from '@metad/terminal/confirm.js';
import { formatCliError } from '../output/error-text.js';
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

const REMOVE_FLAGS = {
  ...BACKUP_BEFORE_CHANGE_FLAGS,
  withRecords: booleanFlag('also permanently delete the records of the kind in all namespaces'),
  yes: booleanFlag('do not ask for confirmation before deleting records'),
};

export const removeKind = subcommandWithRequestTimeout(
  REMOVE_FLAGS,
  async (session, { withRecords, yes, ...first }, kind) => {
    const declaration = withRecords && (await session.kinds.findIfPermitted(kind));
    if (declaration?.finalizers !== undefined) {
      session.printer.note(
        `warning: the records are deleted at once, and no finalizer runs (${declaration.finalizers.join(', ')}); ` +
          'to clean up, delete the records first',
      );
    }
    if (withRecords === true && yes !== true) {
      await confirm(`Remove the kind ${kind} and its records in every namespace?`);
    }
    if (withRecords === true) await backUpBeforeChange(session, first);
    const request = { kind, withRecords: withRecords === true };
    const reply = await session.admin('_any', 'kind', 'remove', request).catch((error: unknown) => {
      const { rule } = error instanceof MetadError ? error.details : {};
      if (rule !== 'records-fit') throw error;
      throw new CliRejectedError(
        `${formatCliError(error)}\nHint: pass --with-records to delete the records of the kind as well`,
      );
    });
    const { printer } = session;
    if (printer.format !== 'table') printer.value(reply);
    else printer.text(`${kind} ${reply['outcome'] === 'removed' ? 'removed' : 'is being removed'}`);
  },
  kindDeclarationChangeTimeoutMs,
);
