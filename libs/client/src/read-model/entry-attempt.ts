/**
 * Applies one log entry after its batch has failed, and finds the message that is at fault.
 *
 * The first attempt writes every row at once. If two rows then conflict, the entry may only be moving a
 * unique value between them, so a second attempt deletes all the entry's rows before it inserts them.
 */
import type { EntityManager } from 'typeorm';
import type { RecordMessage } from './model-caller.js';
import { addRemedy, isConflict, type WriteMode } from './tables/index.js';

/** An error, and the message that has caused it. */
export interface Fault {
  readonly message: RecordMessage;
  readonly cause: unknown;
  /** True if the error has occurred after all handlers had returned. */
  readonly isAtEnd: boolean;
}

export interface EntryTransaction {
  readonly manager: EntityManager;
  /** Passes the messages to the model, and writes its rows. `afterEach` follows each message. */
  call(
    messages: readonly RecordMessage[],
    mode: WriteMode,
    afterEach?: (message: RecordMessage) => Promise<void>,
  ): Promise<Fault | null>;
  /** Undoes everything since the entry began. */
  undo(): Promise<void>;
}

const CHECK_DEFERRED = 'SET CONSTRAINTS ALL IMMEDIATE';
const EARLY_WRITE_REMEDY =
  'A query of the handler needed this row before the entry had ended. If the entry only moves the ' +
  'value to another row, declare the constraint as deferrable with INITIALLY DEFERRED';

/** Returns null if the tables have accepted the messages. Otherwise the caller must undo them. */
export async function attemptEntry(
  transaction: EntryTransaction,
  messages: readonly RecordMessage[],
): Promise<Fault | null> {
  const { manager } = transaction;
  const last = messages.at(-1);
  if (last === undefined) return null;
  /** The message since which a deferred constraint has been violated without interruption. */
  let suspect: RecordMessage | null = null;
  let fault = await transaction.call(messages, 'at-once', async (message) => {
    if (message !== last) suspect = (await wouldCommit(manager)) ? null : (suspect ?? message);
  });
  if (fault !== null && isConflict(fault.cause)) {
    await transaction.undo();
    fault = await transaction.call(messages, 'replacing');
    if (fault?.isAtEnd === false && isConflict(fault.cause))
      addRemedy(fault.cause, EARLY_WRITE_REMEDY);
  }
  if (fault !== null) return fault;
  // The commit would report the same error, but without a record.
  return manager.query(CHECK_DEFERRED).then(
    () => null,
    (cause: unknown) => ({ message: suspect ?? last, cause, isAtEnd: true }),
  );
}

/** Checks the deferred constraints, and leaves them deferred. */
async function wouldCommit(manager: EntityManager): Promise<boolean> {
  await manager.query('SAVEPOINT metad_check');
  const [{ status }] = await Promise.allSettled([manager.query(CHECK_DEFERRED)]);
  await manager.query('ROLLBACK TO SAVEPOINT metad_check; RELEASE SAVEPOINT metad_check');
  return status === 'fulfilled';
}
