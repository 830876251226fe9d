import { readFileSync } from 'node:fs';
import { BackupFault } from '../../../backup/manifest.js';
import {
  NoRecovery,
  planRecovery,
  recoveryPlan,
  unheard,
  type RecoveryPlan,
  type ReplicaReport,
} from '../../../backup/recovery/plan.js';
import { readManifest } from '../../../backup/read/open-backup.js';
import { sameContent } from '@metad/eventsourcing';
import { UsageError } from '../../errors.js';
import { asking, connected } from '../action.js';
import { text, toggle } from '../flags.js';
import { field, fields } from '../output/table.js';
import { rowsByNode, type Session } from '../session/session.js';
import { makeIn } from './backup.js';

const node = text('<name>', 'a node that runs: one that is not ready answers to its name only');

/** What every living node says of its replicas. */
async function survey(session: Session, by?: string): Promise<readonly ReplicaReport[]> {
  const answers = await session.among(await session.nodes(by), 'partition', 'describe');
  const reports = rowsByNode(answers.filter(({ error }) => error === null));
  return reports as unknown as readonly ReplicaReport[];
}

const COLUMNS = [
  ...fields('partition', 'majority', 'node', 'state'),
  ...['last', 'commit'].map((name) => field(name, `${name}Index`)),
];

/** Every living replica, and which partitions have lost their majority. */
export const inspect = asking({ node }, async (session, values) => {
  const { printer } = session;
  const reports = await survey(session, values.node);
  const { lost, silent } = unheard(reports);
  const rows = [...reports]
    .sort((a, b) => a.partition - b.partition || (a.node < b.node ? -1 : 1))
    .map((one) => ({ ...one, majority: lost.includes(one.partition) ? 'lost' : 'there' }));
  printer.rows(rows, COLUMNS);
  if (silent.length > 0) printer.note(`silent: ${silent.join(', ')}`);
  const planning = `metactl recover plan --dead ${silent.join()}`;
  if (lost.length === 0) printer.note('every partition has a majority: nothing to recover');
  else printer.note(`start them if you can. If they are lost: ${planning}`);
});

const PLANNING = { node, dead: text('<nodes>', 'nodes that are lost for good: n2,n3') };

async function planFor(
  session: Session,
  dead: readonly string[],
  by: string | undefined,
): Promise<RecoveryPlan> {
  const asked = { unconfirmed: true };
  const { cluster, incarnation } = await session.admin(by ?? '_any', 'backup', 'cluster', asked);
  const about = { cluster: String(cluster), incarnation: String(incarnation) };
  try {
    return planRecovery(about, await survey(session, by), dead);
  } catch (error) {
    if (error instanceof NoRecovery) throw new UsageError(error.message);
    throw error;
  }
}

/** Writes the plan to stdout, to be kept in a file; changes nothing. */
export const plan = asking(PLANNING, async (session, { dead = '', ...values }) => {
  const names = dead.split(',').filter((name) => name !== '');
  const made = await planFor(session, names, values.node);
  session.printer.value(made);
  session.printer.note(
    'what the lost nodes alone had acknowledged is lost. The plan names the last entry that is ' +
      'left of each partition. To take them: metactl recover apply <plan> <folder> --i-accept-loss',
  );
});

const APPLYING = { node, iAcceptLoss: toggle('acknowledged commands may be lost') };

/** Makes a backup of what is left, which `metad restore` begins a new history from. */
export const apply = connected(
  APPLYING,
  async (session, { iAcceptLoss, ...values }, file = '', place = '') => {
    const wanted = planIn(file);
    if (iAcceptLoss !== true) {
      throw new UsageError(
        'acknowledged commands may be lost: say --i-accept-loss if you accept it',
      );
    }
    await mustBeNew(place);
    const now = await planFor(session, wanted.dead, values.node);
    if (!sameContent(now, wanted)) {
      throw new UsageError('the cluster has moved on since the plan was made: make it again');
    }
    const { printer } = session;
    const survivors = new Map(now.partitions.map(({ partition, node }) => [partition, node]));
    await makeIn(session, place, { ...values, survivors });
    const [first = ''] = [...new Set(survivors.values())].sort();
    printer.text(`${place} holds what is left of cluster ${now.cluster}. Now stop all nodes,`);
    printer.text(`move the data directory of ${first} away, and keep it. On its machine:`);
    printer.text(`  metad restore ${place} --node ${first} --members ${now.members.join()}`);
  },
);

function planIn(file: string): RecoveryPlan {
  let given: unknown;
  try {
    given = JSON.parse(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new UsageError(`${file} is no plan: ${(error as Error).message}`);
  }
  const read = recoveryPlan.safeParse(given);
  if (read.success) return read.data;
  const [issue] = read.error.issues;
  throw new UsageError(`${file} is no plan: ${issue?.path.join('.')}: ${issue?.message}`);
}

/** An ordinary backup may hold entries that the survivors never had: it must not be mixed up. */
async function mustBeNew(place: string): Promise<void> {
  try {
    await readManifest(place);
  } catch (error) {
    if (error instanceof BackupFault && error.code === 'NO_BACKUP') return;
    throw error;
  }
  throw new UsageError(`${place} holds a backup already: name an empty folder`);
}
