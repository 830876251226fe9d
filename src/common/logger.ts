import { destination, pino, type Logger as PinoLogger, type LoggerOptions } from 'pino';
import type { Configuration } from '../config/configuration.js';
import { SECRET_MASK, maskedUrl } from '../config/masked-url.js';
import { escapeControlCharactersInLines, formatLogLine } from '@metad/foundation';

/**
 * The node's logger. Pass structured fields first, then the message. Never log secrets or record
 * data.
 */
export type Logger = PinoLogger;

/** A terminal that receives human-readable log lines. */
interface LogTerminal {
  write(text: string): boolean;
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
  // Lines are written synchronously. With buffered lines, pino retries forever at exit if the reader
  // of standard output has gone, and the process then keeps its data directory locked.
  return pino(options, terminal === null ? destination({ sync: true }) : humanReadable(terminal));
}

function humanReadable(terminal: LogTerminal): LogTerminal {
  const isColourful = process.env['NO_COLOR'] === undefined;
  return { write: (line) => terminal.write(formatLogLine(line, isColourful)) };
}

function withoutSecrets(line: string, secrets: readonly string[]): string {
  const text = line.includes('://') ? maskedUrl(line) : line;
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, SECRET_MASK), text);
}
