import { useState } from 'preact/hooks';
import type { CommandFact } from '../../cluster/snapshot.js';
import type { Seen } from '../data/store.js';
import { clock, count, moment } from '../parts/format.js';
import { Empty, Field, Filter, Heading, Long, State, type Standing } from '../parts/parts.js';
import { tableOf } from '../parts/table.js';
import { recordAddress } from '../records/record-address.js';

const shownMax = 100;
const OUTCOMES: Readonly<Record<CommandFact['outcome'], Standing>> = {
  applied: ['ok', 'Applied'],
  unchanged: ['', 'Unchanged'],
  refused: ['bad', 'Refused'],
};

/** The view of recently applied and rejected commands from all nodes. */
export function Commands({ commands }: Seen) {
  const [outcome, setOutcome] = useState('all');
  const [text, setText] = useState('');
  const [held, setHeld] = useState<readonly CommandFact[] | null>(null);
  const found = (held ?? commands).filter(
    (fact) => (outcome === 'all' || fact.outcome === outcome) && mentions(fact, text),
  );
  return (
    <>
      <Heading title="Commands">
        Recently applied and refused commands from all nodes, newest first.
      </Heading>
      <div class="toolbar">
        <Filter placeholder="Command, record, namespace, actor or code" onText={setText} />
        <Field name="Outcome">
          <select onChange={(event) => setOutcome(event.currentTarget.value)}>
            <option value="all">All</option>
            {Object.entries(OUTCOMES).map(([name, [, word]]) => (
              <option value={name}>{word}</option>
            ))}
          </select>
        </Field>
        <button
          type="button"
          class="button"
          aria-pressed={held !== null}
          onClick={() => setHeld(held === null ? commands : null)}
        >
          Hold still
        </button>
      </div>
      <CommandTable facts={found.slice(0, shownMax)} />
      {found.length > shownMax && (
        <p class="muted small">
          The newest {shownMax} of {found.length}.
        </p>
      )}
    </>
  );
}

function mentions(fact: CommandFact, text: string): boolean {
  const { command, namespace, record, actor, code } = fact;
  const words = [command, namespace, record?.kind, record?.id, actor, code];
  return text === '' || words.some((word) => word?.toLowerCase().includes(text));
}

/** Renders a table of commands. The overview uses it too. */
export const CommandTable = ({ facts }: { readonly facts: readonly CommandFact[] }) =>
  facts.length === 0 ? (
    <Empty title="No command">Commands appear here as they are applied or refused.</Empty>
  ) : (
    <Table rows={facts} />
  );

const Table = tableOf<CommandFact>('Commands, newest first', ({ key }) => key, [
  ['Command', ({ command, ...fact }) => [command || 'Unreadable', reasonOf(fact)]],
  ['Outcome', ({ outcome }) => <State is={OUTCOMES[outcome]} />],
  ['Record', recordLink],
  ['Partition', ({ partition }) => partition, 'r'],
  ['Index', ({ index }) => index && count(index), 'r'],
  ['Time', ({ at }) => <time title={moment(at)}>{clock(at)}</time>, 'r'],
]);

function reasonOf({ code, message, actor }: Omit<CommandFact, 'command'>): string {
  const why = [code, message].filter(Boolean).join(' – ');
  return [why, actor && `by ${actor}`].filter(Boolean).join(', ');
}

function recordLink({ record, namespace, changes }: CommandFact) {
  if (record === null) return namespace;
  const { kind, id } = record;
  const more = changes > 1 ? ` and ${changes - 1} more` : '';
  return [
    <a href={recordAddress({ kind, namespace, id })}>
      <Long text={id} />
    </a>,
    `${kind} in ${namespace}${more}`,
  ];
}
