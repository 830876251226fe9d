import { createInterface } from 'node:readline';
import { escapeControlCharacters } from '@metad/foundation';
import { UsageError } from './errors.js';

/**
 * Asks the user to confirm an irreversible action. Throws `UsageError` if the user declines or
 * stdin is not a terminal.
 */
export async function confirm(
  question: string,
  { stdin: input, stderr: output }: Pick<NodeJS.Process, 'stdin' | 'stderr'> = process,
): Promise<void> {
  if (!input.isTTY) throw new UsageError(`${question} Pass --yes to confirm`);
  const asking = createInterface({
    input,
    output,
    prompt: `${escapeControlCharacters(question)} [y/N] `,
  });
  asking.prompt();
  try {
    const line = await asking[Symbol.asyncIterator]().next();
    // Ctrl-C and Ctrl-D leave the cursor after the question.
    if (line.done) output.write('\n');
    else if (/^y(es)?$/i.test(line.value.trim())) return;
  } finally {
    // An open readline interface keeps the process alive and the terminal in raw mode.
    asking.close();
  }
  throw new UsageError('cancelled; nothing was changed');
}
