import type { PartitionView } from '@metad/contract/status';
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

/** Opens a dialog that lists the actions available for a node. */
export function openNodeDialog(view: NodeView): void {
  const { node } = view;
  const choices = ACTS.map((one) => ({
    title: one.title,
    does: one.does,
    isPossible: one.isPossible(view),
    open: () => confirm(node, one),
  }));
  openActionsDialog(
    { title: node, lead: 'Choose an action for this node.' },
    adminDeniedReason(),
    choices,
  );
}

/** Asks for confirmation, then adds a joining node to the cluster. */
export const openAcceptJoiningNodeDialog = (node: string): void =>
  confirm(node, {
    title: 'Accept',
    noun: 'member',
    verb: 'add',
    does:
      'The node receives copies of the records and can then become a voter. Accept it only if you ' +
      'started it yourself.',
  });

function confirm(node: string, one: Omit<NodeAct, 'isPossible'>): void {
  const { title, noun, verb, does, look = 'primary' } = one;
  const [asked, body] = noun === 'node' ? [node, {}] : ['_any', { node }];
  openDialog({
    title: `${title} ${node}?`,
    lead: does,
    look,
    submit: title,
    whyNot: adminDeniedReason(),
    line: () => `metactl ${noun} ${verb} ${node}`,
    onSubmit: () =>
      awaitRequestAndShowToast(`${title} ${node}`, runAdminOperation(asked, noun, verb, body)),
  });
}

/** Opens a dialog that transfers a partition's leadership to another voter. */
export function openLeadershipTransferDialog({ partition, leader, voters }: PartitionView): void {
  const others = voters.filter((node) => node !== leader);
  const to = (form: FormData): string => form.get('to') as string;
  openDialog({
    title: `Move the leader of partition ${partition}?`,
    lead:
      `The current leader is ${leader ?? 'unknown'}. Commands pause briefly during the transfer. ` +
      'The cluster undoes the transfer if it keeps all leaders on one node or must rebalance them.',
    content: (
      <LabelledFormField name="New leader">
        <select name="to">
          {others.map((node) => (
            <option>{node}</option>
          ))}
        </select>
      </LabelledFormField>
    ),
    submit: 'Move',
    whyNot: others.length === 0 ? 'This partition has no other voter.' : adminDeniedReason(),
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
