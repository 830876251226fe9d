// One entry rewrites several records, because an entry costs as much as the
// rewrite that it carries. Readers see each record's change under the name of the kind's patch command,
// with a command id of its own.
import type { JsonRecordData } from '@metad/eventsourcing';
import type { RequestStep } from '@metad/kinds/rules';

/**
 * An internal command that patches all of its records or none. It is rejected if it needs another
 * partition, so it never holds locks.
 */
export const REWRITE_COMMAND_NAME = '_Rewrite';

/** A node cannot interrupt an entry, so a larger one would delay the clients' commands. */
export const recordsPerRewriteMax = 64;

export type RewriteData = Readonly<{
  /** The patch command of the records' kind. */
  command: string;
  /** The key fields of each record. */
  keys: readonly JsonRecordData[];
}>;

export const stepsOfRewrite = ({ command, keys }: RewriteData): RequestStep[] =>
  keys.map((data) => ({ command, data }));

/** Returns the name under which events and the history show a command. */
export const reportedNameOf = (command: string, data: JsonRecordData): string =>
  command === REWRITE_COMMAND_NAME ? (data as RewriteData).command : command;
