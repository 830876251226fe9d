/**
 * Decides what `skip` passes. A log entry can hold several commands, such as the rewrites of a kind
 * change, and only the failing command is passed.
 */
import { namespacedSkipKeyOf, skipKeyOf } from './feed-row.js';
import type { RecordMessage } from './model-caller.js';
import type { ReadModelOptions } from './read-model.decorator.js';

/** The messages of one command, which a model receives together or not at all. */
export type Command = readonly RecordMessage[];

/** Marks the stored key of one command in an entry that has several. */
const COMMAND_SUFFIX = ':command';

/** An event without a command, such as an expiry, stands alone. */
export function splitIntoCommands(entry: readonly RecordMessage[]): Command[] {
  const commands = new Map<unknown, RecordMessage[]>();
  for (const message of entry) {
    const id = (message.event === 'change' ? message.commandId : null) ?? message;
    const command = commands.get(id) ?? [];
    commands.set(id, command);
    command.push(message);
  }
  return [...commands.values()];
}

/** Returns the key that `skip` stores if the model fails at `message`. */
export const failureKeyOf = (
  message: RecordMessage,
  entry: readonly Command[],
  over?: ReadModelOptions['over'],
): string =>
  over === undefined
    ? skipKeyOf(message) + (entry.length > 1 ? COMMAND_SUFFIX : '')
    : namespacedSkipKeyOf(message);

/** A key without the suffix covers its whole entry. Release 0.9 stored only such keys. */
export const isSkipped = (
  skips: readonly string[],
  command: Command,
  entry: readonly Command[],
): boolean =>
  command.some((message) => skips.includes(namespacedSkipKeyOf(message))) ||
  command.some((message) => skips.includes(skipKeyOf(message) + COMMAND_SUFFIX)) ||
  entry.flat().some((message) => skips.includes(skipKeyOf(message)));
