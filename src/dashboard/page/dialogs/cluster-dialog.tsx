import type { NodeView, PartitionView } from '../../cluster/snapshot.js';
import { act } from '../data/api.js';
import { whyNotOperate } from '../data/rights.js';
import { Field } from '../parts/parts.js';
import { openChoices, openDialog, tell } from './dialog.js';

interface NodeAct {
  readonly title: string;
  /** As metactl and the service call it. */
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
    does: 'Hands its leaderships to others and refuses new work, so that it can be stopped.',
    isPossible: (view) => isIn(view, 'serving'),
  },
  {
    title: 'Undrain',
    noun: 'node',
    verb: 'undrain',
    does: 'Lets it take work and lead again.',
    isPossible: (view) => isIn(view, 'draining', 'drained'),
  },
  {
    title: 'Replace',
    noun: 'member',
    verb: 'replace',
    look: 'danger',
    does:
      'The disk that it had will never count again. Do this if it is lost, then start the node ' +
      'with an empty data directory: it joins by itself.',
    isPossible: ({ state, leaving }) => state !== 'up' && !leaving,
  },
];

/** Offers what can be done with a node. */
export function openNodeDialog(view: NodeView): void {
  const { node } = view;
  const choices = ACTS.map((one) => ({
    title: one.title,
    does: one.does,
    isPossible: one.isPossible(view),
    open: () => confirm(node, one),
  }));
  openChoices({ title: node, lead: 'What can be done with this node.' }, whyNotOperate(), choices);
}

/** Lets a node become a member. */
export const confirmAccept = (node: string): void =>
  confirm(node, {
    title: 'Accept',
    noun: 'member',
    verb: 'add',
    does:
      'It takes in all records, then it votes where it is chosen to. Accept it only if you ' +
      'have started it.',
  });

function confirm(node: string, one: Omit<NodeAct, 'isPossible'>): void {
  const { title, noun, verb, does, look = 'primary' } = one;
  const [asked, body] = noun === 'node' ? [node, {}] : ['_any', { node }];
  openDialog({
    title: `${title} ${node}?`,
    lead: does,
    look,
    submit: title,
    whyNot: whyNotOperate(),
    line: () => `metactl ${noun} ${verb} ${node}`,
    onSubmit: () => tell(`${title} ${node}`, act(asked, noun, verb, body)),
  });
}

/** Hands the leadership of a partition to another of its voters. */
export function openLeaderDialog({ partition, leader, voters }: PartitionView): void {
  const others = voters.filter((node) => node !== leader);
  const to = (form: FormData): string => form.get('to') as string;
  openDialog({
    title: `Move the leader of partition ${partition}?`,
    lead:
      `${leader ?? 'Nobody'} leads it. Commands wait for a moment while another takes over. ` +
      'While one node leads all partitions, it returns by itself.',
    content: (
      <Field name="New leader">
        <select name="to">
          {others.map((node) => (
            <option>{node}</option>
          ))}
        </select>
      </Field>
    ),
    submit: 'Move',
    whyNot: others.length === 0 ? 'Nobody else votes in it.' : whyNotOperate(),
    line: (form) => `metactl partition transfer ${partition} ${to(form)}`,
    onSubmit: (form) => {
      const body = { partition, to: to(form) };
      return tell(
        `Partition ${partition} to ${to(form)}`,
        act('_any', 'partition', 'transfer', body),
      );
    },
  });
}

/** A backup is written where metactl runs: no node can make one of the whole cluster. */
export const openBackupDialog = (cluster: string, newest: string): void =>
  void openDialog({
    title: 'Back up the cluster',
    lead:
      `${newest} A backup is pulled from the nodes and written where this command runs, on a ` +
      'machine that outlives them. The next one in the same place takes only what is new.',
    cancel: 'Close',
    line: () => `metactl backup create /backups/${cluster}`,
  });
