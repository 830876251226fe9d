import { repairJsonParse } from '@metad/foundation';
import { CommanderError, type Command } from 'commander';
import { createMetactlProgram, printArgumentHelp } from './program.js';

/** Runs metactl as the program of this process. */
export function main(): Promise<void> {
  // A closed pipe, as in `metactl … | head`, is not an error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0);
    throw error;
  });
  return metactl();
}

/**
 * Runs metactl with the arguments of this process and sets the exit code.
 *
 * `subcommands.ts` lists the subcommands. Results go to stdout; notes, progress and errors go to stderr.
 * The exit codes in `errors.ts` are part of the public interface.
 */
export async function metactl(): Promise<void> {
  repairJsonParse(process.versions.node);
  const [first, ...rest] = process.argv.slice(2);
  const words = first === 'help' ? [...rest, '--help'] : process.argv.slice(2);
  const root = createMetactlProgram();
  try {
    await run(root, isKnown(root, words) ? words : words.filter(isNoFlag));
  } catch (error) {
    // Commander has already printed the usage error.
    if (error instanceof CommanderError) process.exitCode = error.exitCode;
    else (await import('./output/error-text.js')).printErrorAndSetExitCode(error);
  }
}

async function run(root: Command, words: readonly string[]): Promise<void> {
  try {
    await root.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError) || error.code !== 'commander.helpDisplayed') throw error;
    await printArgumentHelp(root);
  }
}

const isNoFlag = (word: string): boolean => !word.startsWith('-');

/**
 * Returns false if the arguments name an unknown subcommand. In that case the caller removes all
 * flags before parsing. Otherwise, `--help` would make Commander print the help instead of
 * reporting the unknown subcommand.
 */
function isKnown({ commands }: Command, [word = '-', ...rest]: readonly string[]): boolean {
  if (commands.length === 0 || !isNoFlag(word)) return true;
  const next = commands.find((command) => command.name() === word);
  return next !== undefined && isKnown(next, rest);
}
