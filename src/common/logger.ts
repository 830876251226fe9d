import { pino, type Logger as PinoLogger, type LoggerOptions } from 'pino';
import type { Configuration } from '@metad/settings/configuration.js';
import { maskUrlsInText, SECRET_MASK } from '@metad/settings/masked-url.js';
import { escapeControlCharactersInLines, formatLogLine } from '@metad/foundation';
import { isJournal, withPriority, type JournalLevel } from '@metad/terminal/journal.js';
import { LogOutput } from './log-output.js';

/**
 * The node's logger. Pass structured fields first, then the message. Never log secrets or record
 * data.
 */
export type Logger = PinoLogger;

/** A terminal that receives human-readable log lines. */
interface LogTerminal {
  write(text: string): boolean;
}

/** All loggers of a process share standard output, and therefore its buffer. */
let standardOutput: LogOutput | undefined;

export const droppedLogLines = (): number => standardOutput?.droppedLines ?? 0;

function openStandardOutput(): LogOutput {
  // Standard error is often the same pipe, and must not end the process either when it is closed.
  process.stderr.on('error', () => undefined);
  return new LogOutput(process.stdout);
}

const ownTerminal = (): LogTerminal | null => (process.stdout.isTTY ? process.stdout : null);

/**
 * Creates the node's logger. It writes one JSON line per event to standard output, with the node
 * and cluster names, or human-readable lines if the output is a terminal. `secrets` are removed
 * from each line just before it is written, so that an error that quotes a URL cannot leak its
 * password. Control characters that JSON allows are escaped too, because logs are read in terminals.
 */
export function createLogger(
  configuration: Pick<Configuration, 'logLevel' | 'node' | 'cluster'>,
  secrets: readonly string[] = [],
  terminal: LogTerminal | null = ownTerminal(),
): Logger {
  const { logLevel, node, cluster } = configuration;
  // Escape the secrets in the same way as they would appear in a JSON log line.
  const escaped = secrets.map((secret) => JSON.stringify(secret).slice(1, -1));
  const options: LoggerOptions = {
    level: logLevel,
    base: { node, cluster },
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }) },
    hooks: { streamWrite: (line) => escapeControlCharactersInLines(withoutSecrets(line, escaped)) },
  };
  if (terminal !== null) return pino(options, humanReadable(terminal));
  standardOutput ??= openStandardOutput();
  const logger = pino(
    options,
    isJournal(process.stdout) ? forJournal(standardOutput) : standardOutput,
  );
  standardOutput.onResumed = (lines) =>
    logger.warn({ lines }, 'log lines were dropped because standard output did not accept them');
  return logger;
}

/** pino begins each line with the level. */
const LEVEL = /^\{"level":"(\w+)"/;

const forJournal = (output: LogOutput): Pick<LogOutput, 'write'> => ({
  write: (line) =>
    output.write(withPriority((LEVEL.exec(line)?.[1] ?? 'info') as JournalLevel, line)),
});

function humanReadable(terminal: LogTerminal): LogTerminal {
  const isColourful = process.env['NO_COLOR'] === undefined;
  return { write: (line) => terminal.write(formatLogLine(line, isColourful)) };
}

function withoutSecrets(line: string, secrets: readonly string[]): string {
  const text = line.includes('://') ? maskUrlsInText(line) : line;
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, SECRET_MASK), text);
}
