import { escapeControlCharactersInLines } from '@metad/foundation';
import { UsageError } from '@metad/terminal/errors.js';

export interface CommandResult {
  readonly isDone: boolean;
  /** Neither this text nor a warning contains a secret. */
  readonly text: string;
  readonly warnings: readonly string[];
}

/** Runs `metad init` or `metad setup`, unless the arguments ask for help. */
export function runCommand(
  { name, usage }: { readonly name: string; readonly usage: string },
  args: readonly string[],
  run: () => Omit<CommandResult, 'isDone'>,
): CommandResult {
  if (args.includes('--help') || args.includes('-h'))
    return { isDone: true, text: usage, warnings: [] };
  try {
    return { isDone: true, ...run() };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const text = `${name}: ${escapeControlCharactersInLines(error.message)}`;
    return { isDone: false, text, warnings: [] };
  }
}
