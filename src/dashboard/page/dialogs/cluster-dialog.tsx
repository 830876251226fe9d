import {
  LEADERS_ARE_GATHERED_NOTE,
  type PartitionView,
  type ReplicaView,
} from '@metad/contract/status';
import type { NodeView } from '../../cluster/snapshot.js';
import { runAdminOperation } from '../data/api.js';
import { adminDeniedReason } from '../data/rights.js';
import { LabelledFormField } from '../parts/parts.js';
import { openActionsDialog, openDialog, awaitRequestAndShowToast } from './dialog.js';

interface NodeAct {
  readonly title: string;
  /** `noun` and `verb` name the operation in metactl and in the admin API, as in `node drain`. */
  readonly noun: 'node' | 'member';
  readonly verb: string;
  readonly does: string;
  readonly look?: 'danger';
  readonly isPossible: (view: NodeView) => boolean;
}

const isIn = (view: NodeView, ...states: string[]): boolean =>
  view.figures !== null && states.includes(view.figures.state);

const ACTS: readonly NodeAct[] = [
  {
    title: 'Drain',
    noun: 'node',
    verb: 'drain',
    look: 'danger',
    does: 'Transfers the node’s leaderships and rejects new work, so that it can be stopped.',
    isPossible: (view) => isIn(view, 'serving'),
  },
  {
    title: 'Undrain',
    noun: 'node',
    verb: 'undrain',
    does: 'Lets the node accept work and lead partitions again.',
    isPossible: (view) => isIn(view, 'draining', 'drained'),
  },
  {
    title: 'Replace',
    noun: 'member',
    verb: 'replace',
    look: 'danger',
    does:
      'Permanently bans the node’s old data directory from the cluster. Do this if the disk is ' +
      'lost, then start the node with an empty data directory. The node rejoins automatically.',
    isPossible: ({ state, leaving }) => state !== 'up' && !leaving,
  },
];

/** Returns the reason why the members cannot be changed now, or null if they can. */
const whyMembersAreFixed = (partitions: readonly PartitionView[]): string | null =>
  partitions.some(({ partition, leader }) => partition === 0 && leader !== null)
    ? null
    : 'The members cannot be changed while the system partition has no leader.';

/** Opens a dialog that lists the actions available for a node. */
export function openNodeDialog(view: NodeView, partitions: readonly PartitionView[]): void {
  const { node } = view;
  const obstacle = whyMembersAreFixed(partitions);
  const choices = ACTS.map((one) => ({
    title: one.title,
    does: one.does,
    isPossible: one.isPossible(view) && (one.noun === 'node' || obstacle === null),
    open: () => confirm(node, one),
  }));
  openActionsDialog(
    { title: node, lead: obstacle ?? 'Choose an action for this node.' },
    adminDeniedReason(),
    choices,
  );
}

const ACCEPT = {
  title: 'Accept',
  noun: 'member',
  verb: 'add',
  does:
    'The node receives copies of the records and can then become a voter. Accept it only if you ' +
    'started it yourself.',
} as const;

/** Asks for confirmation, then adds a joining node to the cluster. */
export const openAcceptJoiningNodeDialog = (
  node: string,
  partitions: readonly PartitionView[],
): void => confirm(node, ACCEPT, whyMembersAreFixed(partitions));

function confirm(
  node: string,
  one: Omit<NodeAct, 'isPossible'>,
  obstacle: string | null = null,
): void {
  const { title, noun, verb, does, look = 'primary' } = one;
  const [asked, body] = noun === 'node' ? [node, {}] : ['_any', { node }];
  openDialog({
    title: `${title} ${node}?`,
    lead: does,
    look,
    submit: title,
    whyNot: adminDeniedReason() ?? obstacle,
    line: () => `metactl ${noun} ${verb} ${node}`,
    onSubmit: () =>
      awaitRequestAndShowToast(`${title} ${node}`, runAdminOperation(asked, noun, verb, body)),
  });
}

/** Returns the voters that can take over a partition's leadership. Only a leader can hand it over. */
export function findSuccessors(
  { leader, voters, replicas }: PartitionView,
  nodes: readonly NodeView[],
): string[] {
  if (leader === null) return [];
  const canLead = ({ node, state }: ReplicaView): boolean =>
    (state === 'running' || state === 'quiet') &&
    nodes.some((view) => view.node === node && isIn(view, 'serving') && !view.leaving);
  return replicas
    .filter(canLead)
    .map(({ node }) => node)
    .filter((node) => node !== leader && voters.includes(node));
}

/** Opens a dialog that transfers a partition's leadership to another voter. */
export function openLeadershipTransferDialog(
  view: PartitionView,
  nodes: readonly NodeView[],
): void {
  const { partition, leader } = view;
  const to = (form: FormData): string => form.get('to') as string;
  const outlook = nodes.some(({ figures }) => figures?.gathersLeaders)
    ? LEADERS_ARE_GATHERED_NOTE
    : 'The cluster moves leaders again if the transfer leaves them unevenly spread, or puts one on a slow node or outside the leader zones.';
  openDialog({
    title: `Move the leader of partition ${partition}?`,
    lead: `The current leader is ${leader}. Commands pause briefly during the transfer.`,
    content: (
      <>
        <p>{outlook}</p>
        <LabelledFormField name="New leader">
          <select name="to">
            {findSuccessors(view, nodes).map((node) => (
              <option>{node}</option>
            ))}
          </select>
        </LabelledFormField>
      </>
    ),
    submit: 'Move',
    whyNot: adminDeniedReason(),
    line: (form) => `metactl partition transfer ${partition} ${to(form)}`,
    onSubmit: (form) => {
      const body = { partition, to: to(form) };
      return awaitRequestAndShowToast(
        `Partition ${partition} to ${to(form)}`,
        runAdminOperation('_any', 'partition', 'transfer', body),
      );
    },
  });
}

/**
 * Opens a dialog that shows the metactl command line for creating a backup. The dashboard cannot
 * start the backup itself, because a single node cannot back up the whole cluster.
 */
export const openBackupDialog = (cluster: string, newest: string): void =>
  void openDialog({
    title: 'Back up the cluster',
    lead:
      `${newest} The command below stores the backup on the machine where you run it, so use a ` +
      'machine outside the cluster. Later backups to the same location are incremental.',
    cancel: 'Close',
    line: () => `metactl backup create /backups/${cluster}`,
  });
