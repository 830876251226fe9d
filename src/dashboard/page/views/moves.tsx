import {
  type ClusterPlacementView,
  type ReplicaMoveView,
  describeMoveChange,
  describeMoveStep,
} from '@metad/contract/status';
import { formatCount, pluralize, UNKNOWN_VALUE_TEXT } from '../parts/format.js';
import { PageSection, StatusBadge } from '../parts/parts.js';
import { createTableComponent } from '../parts/table.js';

/** Lists the partitions whose replicas are moving. Renders nothing if no partition is moving. */
export function ReplicaMoves({ placement }: { readonly placement: ClusterPlacementView | null }) {
  if (placement === null || placement.moving === 0) return null;
  const { moving, moves } = placement;
  const count = pluralize(moving, 'partition');
  const aside = moves.length < moving ? `${formatCount(moves.length)} of ${count}` : count;
  return (
    <PageSection title="Moving replicas" aside={<span class="muted">{aside}</span>}>
      <MoveTable rows={moves} />
    </PageSection>
  );
}

const MoveTable = createTableComponent<ReplicaMoveView>(
  'Partitions whose replicas are moving',
  ({ partition }) => `${partition}`,
  [
    ['Partition', ({ partition }) => `${partition}`],
    ['Change', (move) => describeMoveChange(move) || UNKNOWN_VALUE_TEXT],
    ['Target', ({ target }) => target.join(', ')],
    [
      'Step',
      (move) => (
        <StatusBadge is={[move.step === 'no-leader' ? 'bad' : 'accent', describeMoveStep(move)]} />
      ),
    ],
    ['Waiting for', ({ waitingFor = [] }) => waitingFor.join(', ') || UNKNOWN_VALUE_TEXT],
    ['Progress', progressOf, 'wide'],
  ],
);

function progressOf({ partition, progress }: ReplicaMoveView) {
  if (progress === undefined || progress.total === 0) return UNKNOWN_VALUE_TEXT;
  const { done, total } = progress;
  return (
    <span class="disk">
      <span class="nowrap">
        {formatCount(done)} of {pluralize(total, 'entry', 'entries')}
      </span>
      <progress aria-label={`Move of partition ${partition}`} value={done / total} />
    </span>
  );
}
