import { escapeControlCharacters } from './control-characters.js';
import { parseJson } from './parse-json.js';

/** One parsed line of a node's log output. */
export interface LogLine {
  /** The log level: 10 trace, 20 debug, 30 info, 40 warn, 50 error, 60 fatal. */
  readonly level: number;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

const LEVELS: Readonly<Record<string, number>> = {
  trace: 10,
  debug: 20,
  info: 30,
  warn: 40,
  error: 50,
  fatal: 60,
};
const NAMES = new Map(Object.entries(LEVELS).map(([name, level]) => [level, name.toUpperCase()]));
const levelNameCharsMax = 5;
/** The log level assigned to a line that is not JSON, such as a crash report or Node.js warning. */
const unstructuredLevel = LEVELS['error'] ?? 50;

/** Log fields that are not displayed, because they are constant for a node or shown elsewhere. */
const HIDDEN = new Set(['time', 'pid', 'hostname', 'node', 'cluster', 'name', 'v']);
const detailCharsMax = 400;
const stackLinesMax = 12;

export function parseLogLine(text: string): LogLine {
  try {
    const fields = parseJson(text);
    if (typeof fields === 'object' && fields !== null) {
      const { level, msg, ...rest } = fields as Record<string, unknown>;
      const number = typeof level === 'string' ? LEVELS[level] : level;
      return {
        level: typeof number === 'number' ? number : 30,
        message: typeof msg === 'string' ? msg : '',
        fields: rest,
      };
    }
  } catch {
    // The line is not JSON, so it is treated as plain text below.
  }
  return { level: unstructuredLevel, message: text, fields: {} };
}

/**
 * Formats a log message with its fields, such as `slow ms=7 partition=3`. The stack trace of an
 * error follows on separate lines.
 */
export function formatLogMessage({ message, fields }: LogLine): string {
  const shown = Object.entries(fields).filter(([key]) => !HIDDEN.has(key));
  const details = shown.map(([key, value]) => `${key}=${textOf(value)}`).join(' ');
  const sentence = printable(message + (details && `  ${details.slice(0, detailCharsMax)}`));
  return [sentence, ...shown.flatMap(([, value]) => stackOf(value))].join('\n');
}

/** Formats a JSON log line for a terminal, such as `12:00:05.123  WARN slow  ms=7`. */
export function formatLogLine(text: string, isColourful: boolean): string {
  const line = parseLogLine(text);
  const { time } = line.fields;
  const clock = typeof time === 'string' ? `${printable(time).slice(11, 23)} ` : '';
  const level = (NAMES.get(line.level) ?? String(line.level)).padStart(levelNameCharsMax);
  return `${clock}${isColourful ? coloured(level, line.level) : level} ${formatLogMessage(line)}\n`;
}

function coloured(text: string, level: number): string {
  const colour = level >= 50 ? 31 : level >= 40 ? 33 : level >= 30 ? 32 : 90;
  return `\u001b[${colour}m${text}\u001b[0m`;
}

/** Replaces control characters, so that client input in a log line cannot control the terminal. */
const printable = (text: string): string => escapeControlCharacters(text.replace(/\p{Cc}/gu, ' '));

function textOf(value: unknown): string {
  if (isError(value)) return value.message;
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function stackOf(value: unknown): string[] {
  if (!isError(value)) return [];
  const calls = value.stack.split('\n').filter((line) => /^\s+at /.test(line));
  return calls.slice(0, stackLinesMax).map((line) => `    ${printable(line).trim()}`);
}

/** Returns true if the value is an error object as the logger serializes it. */
function isError(value: unknown): value is { readonly message: string; readonly stack: string } {
  if (typeof value !== 'object' || value === null) return false;
  const { message, stack } = value as Record<string, unknown>;
  return typeof message === 'string' && typeof stack === 'string';
}
