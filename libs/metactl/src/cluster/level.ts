import { subcommandWithRequestTimeout } from '../action.js';
import { BACKUP_BEFORE_CHANGE_FLAGS, backUpBeforeChange } from './backup-first.js';
import { UsageError } from '@metad/terminal/errors.js';
import { booleanFlag } from '../flags.js';
import { fieldColumn, fieldColumns } from '../output/table.js';
import { nodeRepliesToTableRows, type MetactlSession } from '../session/metactl-session.js';

const FLAGS = {
  ...BACKUP_BEFORE_CHANGE_FLAGS,
  raise: booleanFlag(
    'raise the feature level to the latest one, if all members support it; this cannot be undone',
  ),
  dryRun: booleanFlag('with --raise: show what would change without changing it'),
};

const OLDER_TOOLS_NOTE =
  'before the level is raised, upgrade every program that runs "metactl backup verify --replay" or "metad restore"';

const COLUMNS = [
  ...fieldColumns('node', 'version'),
  fieldColumn('knows up to', 'knownLevel'),
  fieldColumn('in force', 'featureLevel'),
  fieldColumn('error'),
];

/**
 * Implements `metactl cluster level`, which shows the cluster's feature level (the version that
 * determines which features nodes may use). `--raise` increases the feature level after all nodes
 * have been upgraded.
 */
export const showOrRaiseFeatureLevel = subcommandWithRequestTimeout(
  FLAGS,
  async (session, { raise, dryRun = false, ...first }) => {
    if (raise === true) return raiseLevel(session, dryRun, first);
    if (dryRun) throw new UsageError('--dry-run requires --raise');
    session.printer.rows(
      nodeRepliesToTableRows(await session.each(undefined, 'node', 'describe')),
      COLUMNS,
    );
  },
);

async function raiseLevel(
  session: MetactlSession,
  dryRun: boolean,
  first: Parameters<typeof backUpBeforeChange>[1],
): Promise<void> {
  const { printer } = session;
  let reply = await session.admin('_any', 'cluster', 'raise', { dryRun: true });
  if (reply.outcome === 'raised') printer.note(OLDER_TOOLS_NOTE);
  if (!dryRun && reply.outcome === 'raised') {
    await backUpBeforeChange(session, first);
    reply = await session.admin('_any', 'cluster', 'raise', { dryRun });
  }
  if (printer.format !== 'table') return printer.value(reply);
  const { outcome, before, featureLevel, brings } = reply;
  if (outcome === 'unchanged') {
    return printer.text(
      `feature level ${featureLevel} is already active, and no member supports a higher one`,
    );
  }
  const done = dryRun ? 'would be raised' : 'was raised';
  printer.text(`the feature level ${done} from ${before} to ${featureLevel}`);
  for (const one of brings) printer.text(`  ${one}`);
}
