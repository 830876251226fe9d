import { count } from '../parts/format.js';
import { Block, State, type Standing } from '../parts/parts.js';
import { tableOf } from '../parts/table.js';
import type { KindFacts } from './kinds.js';
import { recordAddress } from './record-address.js';

/** Lists all record kinds, with the application's own kinds before the built-in ones. */
export const Kinds = ({ kinds }: { readonly kinds: readonly KindFacts[] }) => (
  <Block title="Kinds">
    <KindTable rows={[...kinds].sort((a, b) => Number(b.applied) - Number(a.applied))} />
  </Block>
);

const STATES: Readonly<Record<KindFacts['state'], Standing>> = {
  ready: ['ok', 'Ready'],
  changing: ['accent', 'Changing'],
  going: ['warn', 'Being removed'],
};

const KindTable = tableOf<KindFacts>('Kinds of record', ({ kind }) => kind, [
  ['Kind', ({ kind }) => <a href={recordAddress({ kind, namespace: '', id: '' })}>{kind}</a>],
  ['About', ({ about }) => about, 'wide'],
  ['Fields', ({ fields }) => (fields > 0 ? count(fields) : ''), 'r'],
  ['Origin', ({ applied }) => (applied ? 'Applied' : 'Built in')],
  [
    'State',
    ({ state, refused }) => [
      <State is={STATES[state]} />,
      refused && `Last change refused: ${refused.reason}`,
    ],
  ],
]);
