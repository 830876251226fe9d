/** Records in a feed's row what its tables have received. */
import { createHash } from 'node:crypto';
import type { BatchMessage } from '../cqrs/batch-handler.js';
import type { ChangeMessage, SnapshotEndMessage } from '../watch/watch-types.js';
import { mayConcern } from './erased-reports.js';
import { namespaceOf, recordOf, type RecordMessage } from './model-caller.js';
import { createFeedRow, type FeedRow } from './model-state.js';
import { partitionOf } from './positions.js';
import type { ReadModelOptions } from './read-model.decorator.js';
import { addReceived } from './received.js';

/** Stands for the events before a horizon. No replay meets it, because nobody knows those events. */
const BASE_KEY = 'base';

/** The keys are hashes, so that the state keeps no id of an erased record. */
const hashOf = (...parts: unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 22);

const eventKeyOf = ({ kind, id, type, time, commandId }: ChangeMessage): string =>
  hashOf(kind, id, type, time, commandId);

/** Returns a key that a version of a record has both in its event and in a snapshot. */
export function skipKeyOf(message: RecordMessage): string {
  const { kind, id } = recordOf(message);
  if (message.event === 'erasure') return hashOf(kind, id, message.time);
  const deleted = message.event === 'change' ? message.before?.version : undefined;
  return hashOf(kind, id, message.record?.version ?? { deleted });
}

/** Returns the key of a model with `over`, in which two namespaces can have the same id and version. */
export const namespacedSkipKeyOf = (message: RecordMessage): string =>
  hashOf(namespaceOf(message), skipKeyOf(message));

/** Returns the row of scratch tables that begin again, and look for the last events of `live`. */
export const createBuildRow = (live: FeedRow): FeedRow => ({
  ...createFeedRow(),
  sought: Object.fromEntries(Object.values(live.lastEvents).map((key) => [key, false])),
});

/** Returns the row after a batch that has no `restart`. A model with `over` has handled every erasure. */
export function recordBatch(
  row: FeedRow,
  messages: readonly BatchMessage[],
  over?: ReadModelOptions['over'],
): FeedRow {
  const lastEvents = { ...row.lastEvents };
  const sought = { ...row.sought };
  const isSeeking = Object.values(sought).includes(false);
  const lastChanges = new Map<string, ChangeMessage>();
  let { horizon, defaults, isErased, hasBaseRecords, handled, start } = row;
  let { missedErasures, lastErasure, firstSkipped } = row;
  for (const message of messages) {
    if (message.event === 'change') {
      handled += 1;
      lastChanges.set(partitionOf(message.position), message);
      const key = isSeeking ? eventKeyOf(message) : '';
      if (sought[key] === false) sought[key] = true;
    } else if (message.event === 'snapshot') {
      handled += 1;
      hasBaseRecords = true;
    } else if (message.event === 'snapshot-end') {
      horizon = latestHorizonOf(message);
      start = { position: message.position, records: handled };
      ({ defaults } = message);
      for (const { position } of message.horizons ?? [])
        lastEvents[partitionOf(position)] = BASE_KEY;
    } else if (message.event === 'erasure') {
      lastErasure = message.position;
      firstSkipped = firstSkipped.filter((error) => !mayConcern(error, message));
      if (message.kind !== null) continue;
      isErased ||= over === undefined;
      missedErasures = missedErasures?.filter((namespace) => namespace !== message.namespace);
    }
  }
  for (const [partition, change] of lastChanges) lastEvents[partition] = eventKeyOf(change);
  const contents = { lastEvents, horizon, defaults, received: addReceived(row, messages) };
  const counts = { hasBaseRecords, handled, start, firstSkipped };
  const erasures = { isErased, missedErasures, lastErasure };
  return { ...row, ...contents, ...counts, ...erasures, sought };
}

const latestHorizonOf = ({ horizons = [] }: SnapshotEndMessage): string | null =>
  horizons
    .map(({ time }) => time)
    .sort()
    .at(-1) ?? null;
