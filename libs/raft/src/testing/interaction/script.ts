import { INTERACTION_SCRIPT_COMMANDS } from './commands.js';
import { ScriptCluster } from './script-cluster.js';

// A Raft test script holds both its commands and their expected output. It starts with a comment
// that explains its purpose. The rest consists of blocks separated by empty lines. Each block has
// commands, a line `---` and the expected output. Comments (`#`) may appear between commands.
// `INTERACTION_REWRITE=1` replaces the expected output with the actual output; use it only when you
// can explain the difference.

interface Block {
  readonly commands: readonly string[];
  readonly expected: readonly string[];
}

const isComment = (line: string): boolean => line.startsWith('#');

function parse(text: string): readonly Block[] {
  return text
    .trimEnd()
    .split(/\n\n+/)
    .map((block) => {
      const lines = block.split('\n');
      const cut = lines.indexOf('---');
      return cut < 0
        ? { commands: lines, expected: [] }
        : { commands: lines.slice(0, cut), expected: lines.slice(cut + 1) };
    });
}

function perform(stage: ScriptCluster, line: string): void {
  const [word, ...args] = line.trim().split(/\s+/);
  const command = INTERACTION_SCRIPT_COMMANDS[word ?? ''];
  if (command === undefined) throw new Error(`unknown script command: ${line}`);
  try {
    command(stage, args);
  } catch (error) {
    stage.print(`stopped: ${(error as Error).message}`);
  }
}

/**
 * Runs a Raft test script. Returns the script's text with each block of expected output replaced by
 * the actual output, so that the caller can compare the two texts.
 */
export function runInteractionScript(text: string): string {
  const stage = new ScriptCluster();
  const blocks = parse(text).map(({ commands }) => {
    for (const line of commands) if (!isComment(line)) perform(stage, line);
    const happened = stage.takeLines();
    return [...commands, ...(happened.length > 0 ? ['---', ...happened] : [])].join('\n');
  });
  return `${blocks.join('\n\n')}\n`;
}

/** Returns the opening comment of a Raft test script, which states the script's purpose. */
export const readScriptHeaderComment = (text: string): string =>
  text
    .split('\n')
    .slice(
      0,
      text.split('\n').findIndex((line) => !isComment(line)),
    )
    .map((line) => line.replace(/^#\s?/, ''))
    .join(' ');
