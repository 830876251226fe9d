import { useState } from 'preact/hooks';
import type { CommandSummary } from '@metad/contract/node-report';
import type { DashboardState } from '../data/store.js';
import { formatTime, formatCount, formatDateTime, pluralize } from '../parts/format.js';
import {
  EmptyState,
  LabelledFormField,
  TextFilterInput,
  Heading,
  TruncatedText,
  StatusBadge,
  type StatusLabel,
} from '../parts/parts.js';
import { createTableComponent } from '../parts/table.js';
import { recordSearchToUrlFragment } from '../records/record-address.js';

const shownMax = 100;
const OUTCOMES: Readonly<Record<CommandSummary['outcome'], StatusLabel>> = {
  applied: ['ok', 'Applied'],
  unchanged: ['', 'Unchanged'],
  refused: ['bad', 'Refused'],
};

/** The view of recently applied and rejected commands from all nodes. */
export function RecentCommandsPage({ commands }: DashboardState) {
  const [outcome, setOutcome] = useState('all');
  const [text, setText] = useState('');
  const [held, setHeld] = useState<readonly CommandSummary[] | null>(null);
  const recent = held ?? commands;
  const found = recent.filter(
    (fact) => (outcome === 'all' || fact.outcome === outcome) && mentions(fact, text),
  );
  return (
    <>
      <Heading title="Commands">
        Recently applied and refused commands from all nodes, newest first.
      </Heading>
      <div class="toolbar">
        <TextFilterInput
          placeholder="Command, event, record, namespace, actor or code"
          onText={setText}
        />
        <LabelledFormField name="Outcome">
          <select onChange={(event) => setOutcome(event.currentTarget.value)}>
            <option value="all">All</option>
            {Object.entries(OUTCOMES).map(([name, [, word]]) => (
              <option value={name}>{word}</option>
            ))}
          </select>
        </LabelledFormField>
        <button
          type="button"
          class="button"
          aria-pressed={held !== null}
          onClick={() => setHeld(held === null ? commands : null)}
        >
          Hold still
        </button>
      </div>
      {found.length === 0 && recent.length > 0 ? (
        <EmptyState title="No recent command matches">
          The filter searches only the latest {pluralize(recent.length, 'command')}.
        </EmptyState>
      ) : (
        <CommandTable facts={found.slice(0, shownMax)} />
      )}
      {found.length > shownMax && (
        <p class="muted small">
          The newest {shownMax} of {found.length}.
        </p>
      )}
    </>
  );
}

function mentions(fact: CommandSummary, text: string): boolean {
  const { command, namespace, record, actor, code, message } = fact;
  const words = [command, namespace, record?.kind, record?.id, actor, code, message];
  return text === '' || words.some((word) => word?.toLowerCase().includes(text));
}

/** Renders a table of commands. The overview uses it too. */
export const CommandTable = ({ facts }: { readonly facts: readonly CommandSummary[] }) =>
  facts.length === 0 ? (
    <EmptyState title="No command">Commands appear here as they are applied or refused.</EmptyState>
  ) : (
    <Table rows={facts} />
  );

const Table = createTableComponent<CommandSummary>('Commands, newest first', ({ key }) => key, [
  ['Command', ({ command, ...fact }) => [command || 'Unreadable', reasonOf(fact)]],
  ['Outcome', ({ outcome }) => <StatusBadge is={OUTCOMES[outcome]} />],
  ['Record', recordLink],
  ['Partition', ({ partition }) => partition, 'r'],
  ['Index', ({ index }) => index && formatCount(index), 'r'],
  ['Time', ({ at }) => <time title={formatDateTime(at)}>{formatTime(at)}</time>, 'r'],
]);

function reasonOf({ code, message, actor }: Omit<CommandSummary, 'command'>): string {
  const why = [code, message].filter(Boolean).join(' – ');
  return [why, actor && `by ${actor}`].filter(Boolean).join(', ');
}

function recordLink({ record, namespace, changes }: CommandSummary) {
  if (record === null) return namespace;
  const { kind, id } = record;
  const more = changes > 1 ? ` and ${changes - 1} more` : '';
  return [
    <a href={recordSearchToUrlFragment({ kind, namespace, id })}>
      <TruncatedText text={id} />
    </a>,
    `${kind} in ${namespace}${more}`,
  ];
}
