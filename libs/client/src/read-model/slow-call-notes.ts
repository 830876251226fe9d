/**
 * Tells all instances of a handler that has not returned. Its transaction holds the feed's row, and a job
 * that waits for that row holds the others, so the note is a further row of `metad_state`.
 */
import type { SlowCall } from '../cqrs/handler-calls.js';
import type { FeedRow, ModelState, FeedName } from './model-state.js';
import { stateTableIn, type ModelStore } from './model-store.js';
import type { ReadModelError } from './read-model-handle.js';

/** A note counts only while its feed has this generation and checkpoint. */
interface Note extends Pick<FeedRow, 'generation' | 'checkpoint'> {
  readonly error: ReadModelError;
}

const FEEDS: readonly FeedName[] = ['live', 'build'];

const rowNameOf = (feed: FeedName): string => `slow-${feed}`;

const noteOf = (state: ModelState, feed: FeedName): Note | undefined =>
  Reflect.get(state, rowNameOf(feed)) as Note | undefined;

const isCurrent = (note: Note, row: FeedRow): boolean =>
  note.generation === row.generation && note.checkpoint === row.checkpoint;

export function findSlowCall(state: ModelState): ReadModelError | null {
  for (const feed of FEEDS) {
    const note = noteOf(state, feed);
    if (note !== undefined && isCurrent(note, state[feed])) return note.error;
  }
  return null;
}

/** Returns the function that deletes the note. */
export async function writeNote(
  store: ModelStore,
  feed: FeedName,
  { generation, checkpoint }: FeedRow,
  { message, time, record, position }: SlowCall,
): Promise<() => Promise<void>> {
  const error = { message, time, record: record ?? null, position: position ?? null };
  const note: Note = { generation, checkpoint, error };
  const sql = `INSERT INTO ${stateTableIn(store.live.schema)} VALUES ($1, $2)
    ON CONFLICT (name) DO UPDATE SET state = EXCLUDED.state`;
  await store.transaction((manager) => manager.query(sql, [rowNameOf(feed), JSON.stringify(note)]));
  return () => deleteNote(store, feed, note);
}

/** Deletes the notes that a crash has left, so that the state keeps no id of an erased record. */
export async function deleteOutdatedNotes(store: ModelStore, state: ModelState): Promise<void> {
  for (const feed of FEEDS) {
    const note = noteOf(state, feed);
    if (note !== undefined && !isCurrent(note, state[feed])) await deleteNote(store, feed, note);
  }
}

async function deleteNote(store: ModelStore, feed: FeedName, note: Note): Promise<void> {
  const sql = `DELETE FROM ${stateTableIn(store.live.schema)} WHERE name = $1 AND state = $2`;
  await store.transaction((manager) => manager.query(sql, [rowNameOf(feed), JSON.stringify(note)]));
}
