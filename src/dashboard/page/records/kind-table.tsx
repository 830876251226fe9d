import type { KindSummary } from '@metad/contract';
import { formatCount } from '../parts/format.js';
import { PageSection, StatusBadge, type StatusLabel } from '../parts/parts.js';
import { createTableComponent } from '../parts/table.js';
import { recordSearchToUrlFragment } from './record-address.js';

/** Lists all record kinds, with the application's own kinds before the built-in ones. */
export const RecordKindTable = ({ kinds }: { readonly kinds: readonly KindSummary[] }) => (
  <PageSection title="Kinds">
    <KindTable rows={[...kinds].sort((a, b) => Number(b.applied) - Number(a.applied))} />
  </PageSection>
);

const STATES: Readonly<Record<KindSummary['state'], StatusLabel>> = {
  ready: ['ok', 'Ready'],
  changing: ['accent', 'Changing'],
  going: ['warn', 'Being removed'],
};

const KindTable = createTableComponent<KindSummary>('Kinds of record', ({ kind }) => kind, [
  [
    'Kind',
    ({ kind }) => <a href={recordSearchToUrlFragment({ kind, namespace: '', id: '' })}>{kind}</a>,
  ],
  ['About', ({ about }) => about, 'wide'],
  ['Fields', ({ fields }) => (fields > 0 ? formatCount(fields) : ''), 'r'],
  ['Origin', ({ applied }) => (applied ? 'Applied' : 'Built in')],
  [
    'State',
    ({ state, refused }) => [
      <StatusBadge is={STATES[state]} />,
      refused && `Last change refused: ${refused.reason}`,
    ],
  ],
]);
