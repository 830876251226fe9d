import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { formatLogMessage, type LogLine } from '@metad/foundation';

/**
 * Writes the launcher's results to stdout and all other output to stderr. On a terminal, node names
 * are coloured, but colour carries no other information.
 */
export class Terminal {
  private readonly isColourful: boolean;

  constructor(
    private readonly levelMin: number,
    private readonly out: NodeJS.WriteStream = process.stdout,
    private readonly err: NodeJS.WriteStream = process.stderr,
  ) {
    this.isColourful = this.err.isTTY && process.env['NO_COLOR'] === undefined;
  }

  result(text: string): void {
    this.out.write(`${text}\n`);
  }

  notice(text: string): void {
    this.err.write(`metad: ${text}\n`);
  }

  line(node: string, line: LogLine): void {
    if (line.level < this.levelMin) return;
    const level = line.level >= 50 ? ' ERROR' : line.level >= 40 ? ' WARN' : '';
    this.err.write(`${this.label(node)}${level} ${formatLogMessage(line)}\n`);
  }

  private label(node: string): string {
    if (!this.isColourful) return `${node} |`;
    const colour = 31 + (Number(node.slice(1)) % 6);
    return `\u001b[${colour}m${node} |\u001b[0m`;
  }
}

/**
 * Returns the shell command for `metad` or `metactl` in the hints that the launcher prints. The
 * command runs the script by path if the script exists; the `@metad/server` package does not include
 * it. The hints avoid `npx`, which outside an installation would download an unrelated package.
 */
export function executableCommand(name: 'metad' | 'metactl'): string {
  const file = fileURLToPath(new URL(`../../../../src/cli/bin/${name}.mjs`, import.meta.url));
  return existsSync(file) ? `node ${displayPath(file)}` : name;
}

/** Returns a path relative to the working directory if it is below that directory. */
export function displayPath(path: string): string {
  const short = relative(process.cwd(), path);
  return short.startsWith('..') ? path : short;
}
