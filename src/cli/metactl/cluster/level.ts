import type { RaisedLevel } from '../../../consensus/membership/level-raises.js';
import { asking } from '../action.js';
import { BACKUP_FIRST, backUpFirst } from './backup-first.js';
import { UsageError } from '../../errors.js';
import { toggle } from '../flags.js';
import { field, fields } from '../output/table.js';
import { rowsByNode, type Session } from '../session/session.js';

const FLAGS = {
  ...BACKUP_FIRST,
  raise: toggle('to the newest one, if all members know it; it never falls'),
  dryRun: toggle('with --raise: say what would change, and change nothing'),
};

const COLUMNS = [
  ...fields('node', 'version'),
  field('knows up to', 'knownLevel'),
  field('in force', 'featureLevel'),
  field('error'),
];

/** `metactl cluster level --raise`: the last step of an upgrade. */
export const level = asking(FLAGS, async (session, { raise, dryRun = false, ...first }) => {
  if (raise === true) return raiseLevel(session, dryRun, first);
  if (dryRun) throw new UsageError('--dry-run is for --raise');
  session.printer.rows(rowsByNode(await session.each(undefined, 'node', 'describe')), COLUMNS);
});

async function raiseLevel(
  session: Session,
  dryRun: boolean,
  first: Parameters<typeof backUpFirst>[1],
): Promise<void> {
  const { printer } = session;
  let reply = await session.admin('_any', 'cluster', 'raise', { dryRun: true });
  if (!dryRun && reply['outcome'] === 'raised') {
    await backUpFirst(session, first);
    reply = await session.admin('_any', 'cluster', 'raise', { dryRun });
  }
  if (printer.format !== 'table') return printer.value(reply);
  const { outcome, before, featureLevel, brings } = reply as unknown as RaisedLevel;
  if (outcome === 'unchanged') {
    return printer.text(`feature level ${featureLevel} is in force already: no member knows more`);
  }
  const done = dryRun ? 'would be raised' : 'was raised';
  printer.text(`the feature level ${done} from ${before} to ${featureLevel}`);
  for (const one of brings) printer.text(`  ${one}`);
}
