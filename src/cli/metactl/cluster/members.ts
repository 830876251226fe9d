import { setTimeout as sleep } from 'node:timers/promises';
import { isPassing, UsageError } from '../../errors.js';
import { asking, type Action } from '../action.js';
import { text, toggle } from '../flags.js';
import { Progress } from '../output/progress.js';
import { field, fields, yielding, type Row } from '../output/table.js';
import { rowsOf, type Session } from '../session/session.js';
import { partitionNumber } from './admin.js';
import { surveyOf } from './survey.js';

const pollMs = 250;
const COLUMNS = [
  ...fields('node', 'state', 'zone', 'votes', 'learns', 'behind'),
  yielding(field('disk')),
];

interface MemberRow extends Row {
  readonly node: string;
  readonly state: string;
  readonly votes?: number;
  readonly learns?: number;
  readonly toVote?: number;
}

const list = async (session: Session): Promise<readonly MemberRow[]> =>
  rowsOf(await session.admin('_any', 'member', 'list')) as readonly MemberRow[];

/** Lists the cluster members and the nodes that have asked to join. */
export const listMembers = asking({}, async (session) => {
  const [rows, { nodes }] = await Promise.all([list(session), surveyOf(session)]);
  const behind = (node: string): unknown => nodes.find((one) => one['node'] === node)?.['lag'];
  session.printer.rows(
    rows.map((row) => ({ ...row, behind: behind(row.node) })),
    COLUMNS,
  );
  const asker = rows.find(({ state }) => state === 'asks');
  if (asker !== undefined) session.printer.note(`to accept it: metactl member add ${asker.node}`);
});

const WAIT = { wait: toggle('show progress and wait until the change is complete') };

/** Returns the number of partitions in which a node has a replica. */
const held = ({ votes = 0, learns = 0 }: MemberRow): number => votes + learns;

/**
 * Polls a member until its change is complete in every partition. `countDone` returns the number of
 * finished partitions.
 */
async function follow(
  session: Session,
  node: string,
  title: string,
  far: (row: MemberRow, partitions: number) => number,
): Promise<void> {
  const progress = new Progress(title, 'partitions');
  try {
    for (; ; await sleep(pollMs)) {
      const rows = await list(session).catch(passing);
      if (rows === null) continue;
      const partitions = Math.max(1, ...rows.map(held));
      const row = rows.find((one) => one.node === node) ?? { node, state: 'gone' };
      const done = far(row, partitions);
      const note = row.state === 'expected' ? 'start it with an empty data directory' : '';
      progress.update(done, partitions, note);
      if (done >= partitions) return;
    }
  } finally {
    progress.end();
  }
}

function passing(error: unknown): null {
  if (isPassing(error)) return null;
  throw error;
}

const changing = (
  verb: 'add' | 'remove' | 'replace',
  title: string,
  far: (row: MemberRow, partitions: number) => number,
): Action =>
  asking(WAIT, async (session, { wait }, node = '') => {
    const row = await session.admin('_any', 'member', verb, { node });
    if (wait === true) await follow(session, node, title, far);
    else session.printer.record(row);
  });

/**
 * Counts the partitions that a node has fully joined. A learner that awaits promotion does not
 * count, because it adds no fault tolerance yet.
 */
const there = ({ toVote = 0, ...row }: MemberRow): number =>
  row.state === 'member' ? held(row) - toVote : 0;

export const addMember = changing('add', 'joining', there);
export const removeMember = changing('remove', 'leaving', (row, all) => all - held(row));
export const replaceMember = changing('replace', 'replacing', there);

const VOTERS = {
  voters: text('<nodes>', 'pin the voters of the partition, such as n1,n2,n4; auto restores automatic placement'),
};

export const showOrPinReplicas = asking(VOTERS, async (session, { voters }, given) => {
  const partition = partitionNumber(given);
  if (voters === undefined) {
    session.printer.record(await session.admin('_any', 'partition', 'replicas', { partition }));
    return;
  }
  const names = voters === 'auto' ? null : voters.split(',');
  if (names?.includes('') === true) throw new UsageError('--voters contains an empty node name');
  const body = { partition, voters: names };
  session.printer.record(await session.admin('_any', 'partition', 'pin', body));
});
