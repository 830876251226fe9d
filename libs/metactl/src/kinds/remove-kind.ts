import { MetadError } from '@metad/contract';
import { confirm } from '@metad/terminal/confirm.js';
import { CliRejectedError } from '@metad/terminal/errors.js';
import { subcommandWithRequestTimeout } from '../action.js';
import { BACKUP_BEFORE_CHANGE_FLAGS, backUpBeforeChange } from '../cluster/backup-first.js';
import { booleanFlag } from '../flags.js';
import { formatCliError } from '../output/error-text.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { kindDeclarationChangeTimeoutMs } from './apply.js';

const REMOVE_FLAGS = {
  ...BACKUP_BEFORE_CHANGE_FLAGS,
  withRecords: booleanFlag('also permanently delete the records of the kind in all namespaces'),
  yes: booleanFlag('do not ask for confirmation before deleting records or your SQL objects'),
};

export const removeKind = subcommandWithRequestTimeout(
  REMOVE_FLAGS,
  async (session, { withRecords = false, yes, ...first }, kind) => {
    const { printer } = session;
    const declaration = withRecords ? await session.kinds.findIfPermitted(kind) : null;
    if (withRecords && declaration?.finalizers !== undefined) {
      printer.note(
        `warning: the records are deleted at once, and no finalizer runs (${declaration.finalizers.join(', ')}); ` +
          'to clean up, delete the records first',
      );
    }
    const losses = await describeSqlLosses(session, kind);
    for (const loss of losses) printer.note(loss);
    if (!yes && (withRecords || losses.length > 0))
      await confirm(
        `Remove the kind ${kind}${withRecords ? ' and its records in every namespace' : ''}?`,
      );
    if (withRecords) await backUpBeforeChange(session, first);
    const request = { kind, withRecords };
    const reply = await session.admin('_any', 'kind', 'remove', request).catch((error: unknown) => {
      const { rule } = error instanceof MetadError ? error.details : {};
      if (rule !== 'records-fit') throw error;
      throw new CliRejectedError(
        `${formatCliError(error)}\nHint: pass --with-records to delete the records of the kind as well`,
      );
    });
    if (printer.format !== 'table') printer.value(reply);
    else printer.text(`${kind} ${reply['outcome'] === 'removed' ? 'removed' : 'is being removed'}`);
  },
  kindDeclarationChangeTimeoutMs,
);

/** Asks every node, because each may have tables of its own. */
async function describeSqlLosses(session: MetactlSession, kind: string): Promise<string[]> {
  const ask = async (node: string): Promise<readonly string[]> => {
    try {
      const { objects } = await session.admin(node, 'kind', 'dependents', { kind });
      return objects.length === 0
        ? []
        : [`The removal drops your SQL objects: ${objects.join(', ')}.`];
    } catch (error) {
      // The removal itself reports an unknown kind.
      if (error instanceof MetadError && error.code === 'UNKNOWN_KIND') return [];
      return [
        `The removal drops any SQL objects of yours that depend on the kind, and ${node} could not list them: ${formatCliError(error)}`,
      ];
    }
  };
  const answers = await Promise.all((await session.nodes()).map(ask));
  return [...new Set(answers.flat())];
}
