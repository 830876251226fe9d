import { awaitableWorkOf, type KindDeclaration, type ShardMapData } from '@metad/kinds';
import type * as queries from '@metad/kinds/queries';
import { useState } from 'preact/hooks';
import { describeCause } from '../parts/change-cause.js';
import { formatDateTime } from '../parts/format.js';
import { PageSection, EmptyState, StatusBadge } from '../parts/parts.js';
import { RecordCapacity } from './capacity.js';
import type { RecordBody } from './diff.js';
import { LastError, RecordLifecycle } from './lifecycle.js';
import type { RecordLookupResult, RecordHistoryEntry } from './lookup.js';
import { RecordActions } from './record-actions.js';
import { recordSearchToUrlFragment, serviceUrlFragment } from './record-address.js';
import { CommandInput, Differences, RecordContent } from './record-fields.js';
import { RelatedRecords } from './related-records.js';
import { ShardMap } from './shard-map.js';

/**
 * The event type of the first history row after a horizon. The value is repeated here because
 * browsers cannot load the server's definition; the imported type keeps the two equal.
 */
const HISTORY_START_EVENT_TYPE: typeof queries.HISTORY_START_EVENT_TYPE = 'HistoryBegins';

type RecordPageParts = Omit<RecordLookupResult, 'items'> & {
  readonly kind: KindDeclaration;
  readonly record: RecordBody;
};

/** Shows a record's current state and its history. */
export function RecordPage(parts: RecordPageParts) {
  const { kind, record, changes, cursor, withoutHistory } = parts;
  // A deleted record has only its kind, namespace and id.
  const isRemoved = record['version'] === undefined;
  const namespace = String(record['namespace']);
  const id = String(record['id']);
  const isShardMap = kind.kind === 'shard-map' && !isRemoved;
  const [service = ''] = kind.kind === 'instance' ? id.split('/') : [];
  /**
   * The two record versions that the user has chosen to compare, as indexes into the record's
   * history (`changes`). The earlier version comes first.
   */
  const [compared, compare] = useState<readonly [number, number] | null>(null);
  const [from, to] = compared ?? [changes.length - 1, 0];
  const select = (label: string, chosen: number, pair: (at: number) => [number, number]) => (
    <select
      aria-label={label}
      value={chosen}
      onChange={(event) => compare(pair(Number(event.currentTarget.value)))}
    >
      {changes.map((change, at) => (
        <option value={at}>{nameOf(change)}</option>
      ))}
    </select>
  );
  const title = `From ${nameOf(changes[from])} to ${nameOf(changes[to])}`;
  const form = (
    <div class="compare" role="group" aria-label="Compare two versions">
      Compare {select('Earlier version', from, (at) => [at, to])} with{' '}
      {select('Later version', to, (at) => [from, at])}
    </div>
  );
  return (
    <>
      <div class="record-name">
        <Breadcrumbs {...{ kind, namespace }} id={id} />
        <h2>{id}</h2>
        {service !== '' && (
          <a class="small" href={serviceUrlFragment(namespace, service)}>
            All instances of this service
          </a>
        )}
        {isRemoved && <StatusBadge is={['bad', 'Removed']} />}
        {!isRemoved && awaitableWorkOf(kind).length > 0 && (
          <RecordLifecycle {...{ kind, record }} />
        )}
        <RecordActions {...{ kind, namespace }} record={isRemoved ? null : record} />
      </div>
      <LastError {...{ kind, record }} />
      {isShardMap && <ShardMap map={record['data'] as ShardMapData} />}
      <div class="record">
        {isRemoved ? (
          <PageSection title="Record">
            <EmptyState title="This record was removed" />
          </PageSection>
        ) : (
          <RecordContent
            record={record}
            omitted={[
              ...IN_HEADING,
              ...(kind.lastError ? ['lastError'] : []),
              ...(isShardMap ? ['shards'] : []),
            ]}
          />
        )}
        <div class="record-column">
          <RecordCapacity {...{ kind, record }} />
          <RelatedRecords key={`${kind.kind}/${namespace}/${id}`} {...{ kind, record }} />
          <PageSection title="History" aside={changes.length > 1 && form}>
            {withoutHistory !== '' && (
              <EmptyState title="No history here">{withoutHistory}</EmptyState>
            )}
            {compared && (
              <div class="panel padded block">
                <h3>{title}</h3>
                <Differences before={changes[from]?.record} after={changes[to]?.record} />
              </div>
            )}
            <ol class="timeline">
              {changes.map((change, at) => (
                <HistoryEntry before={changes[at + 1]} after={change} />
              ))}
            </ol>
            {cursor !== undefined && <p class="muted small">Earlier changes are left out.</p>}
          </PageSection>
        </div>
      </div>
    </>
  );
}

/** Renders breadcrumb links to the record's kind, its namespace and each prefix of its id. */
function Breadcrumbs({ kind, namespace, id }: Pick<RecordPageParts, 'kind'> & Named) {
  const parts = id.split('/').slice(0, -1);
  const steps = parts.map((_part, at) => `${parts.slice(0, at + 1).join('/')}/`);
  const all = { kind: kind.kind, id: '', namespace };
  return (
    <nav class="place" aria-label="Where it is">
      <a href={recordSearchToUrlFragment({ ...all, namespace: '' })}>{kind.kind}</a>
      <a href={recordSearchToUrlFragment(all)}>{namespace}</a>
      {steps.map((beginning, at) => (
        <a key={beginning} href={recordSearchToUrlFragment({ ...all, beginning })}>
          {parts[at]}
        </a>
      ))}
    </nav>
  );
}

interface Named {
  readonly namespace: string;
  readonly id: string;
}

const versionOf = (change?: RecordHistoryEntry): string => {
  const version = change?.record?.['version'] as number | undefined;
  return version === undefined ? '×' : String(version);
};
const nameOf = (change?: RecordHistoryEntry): string =>
  change?.record === null ? change.type : `version ${versionOf(change)}`;

const IN_HEADING = ['kind', 'namespace', 'id'];

interface HistoryEntryProps {
  /**
   * The history entry for the older of the two record versions being compared. Undefined if the
   * newer version is the record's first.
   */
  readonly before: RecordHistoryEntry | undefined;
  readonly after: RecordHistoryEntry;
}

function HistoryEntry({ before, after }: HistoryEntryProps) {
  const { type, validFrom, command = 'Expiry', partition, index, record } = after;
  const { actor, provedBy, reason, intent, cause, correlationId, causationId } = after;
  return (
    <li class="moment">
      <div class="moment-mark">
        <b>{versionOf(after)}</b>
        <i />
      </div>
      <div class="moment-body">
        <header>
          <h3>{intent?.event ?? type}</h3>
          <time class="muted small num">{formatDateTime(validFrom)}</time>
        </header>
        {type === HISTORY_START_EVENT_TYPE ? (
          <p class="muted small">
            The stored history begins with this state, at index {index} of partition {partition}.
            Earlier changes are not available.
          </p>
        ) : (
          <p class="muted small">
            {intent?.command ?? command} at index {index} of partition {partition}
            {intent && intent.command !== command && `, as a step of a ${command}`}
            {cause && `, ${describeCause(cause)}`}
            {actor && `, by ${actor}`}
            {provedBy && `, authenticated as ${provedBy}`}
            {reason && `, “${reason}”`}
            {correlationId && `, correlation id ${correlationId}`}
            {causationId && `, causation id ${causationId}`}
          </p>
        )}
        {intent && <CommandInput input={intent.input} />}
        {record && <Differences before={before?.record} after={record} />}
      </div>
    </li>
  );
}
