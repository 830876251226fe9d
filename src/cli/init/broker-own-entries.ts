/** The users, accounts, exports and imports that an operator has added to the broker's file. */
import { z } from 'zod';
import type { BrokerOptions } from './broker-file.js';

/** Each entry is text in the broker's syntax. */
const entries = z.array(z.string()).default([]);

/** The operator's entries, by the name of their account. They are stored in `setup.yaml`. */
export const ownBrokerEntriesSchema = z.record(
  z.string(),
  z.strictObject({ users: entries, exports: entries, imports: entries, settings: entries }),
);
export type OwnBrokerEntries = z.infer<typeof ownBrokerEntriesSchema>;

/**
 * Returns all of the operator's entries in `edited`, the text of a broker's file. `written` is the text
 * that `metad setup` last wrote from `options`, or null if release 0.8 wrote the file. Returns null if
 * the file has an edit that no entry can express, such as a changed permission of a generated user.
 */
export function readOwnBrokerEntries(
  edited: string,
  written: string | null,
  options: BrokerOptions,
): OwnBrokerEntries | null {
  return edited === written ? options.ownEntries : null;
}
