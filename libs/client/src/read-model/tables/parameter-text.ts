// The buffer sends many rows as arrays of text, so it must produce the text that node-postgres
// would send for each value as a parameter of its own.

import { isDate } from 'node:util/types';
import type { DriverDefaults } from '../../typeorm/typeorm-internals.js';

const NEEDS_QUOTES = /^$|^null$|[{},"\\ \t\n\r\v\f]/i;

/** Formats a one-dimensional array as PostgreSQL does. */
export const formatArray = (elements: readonly (string | null)[]): string =>
  `{${elements.map(formatElement).join(',')}}`;

function formatElement(text: string | null): string {
  if (text === null) return 'NULL';
  return NEEDS_QUOTES.test(text) ? `"${text.replace(/["\\]/g, '\\$&')}"` : text;
}

export const formatBytes = (bytes: ArrayBufferView): string =>
  `\\x${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')}`;

/** Returns the reading of the clock with which the driver sends a date, as milliseconds in UTC. */
export function wallClockOf(date: Date, defaults: DriverDefaults): number {
  if (defaults.parseInputDatesAsUTC) return date.getTime();
  const wallClock = new Date(0);
  wallClock.setUTCFullYear(date.getFullYear(), date.getMonth(), date.getDate());
  const seconds = date.getSeconds();
  return wallClock.setUTCHours(date.getHours(), date.getMinutes(), seconds, date.getMilliseconds());
}

export const minutesEastOf = (date: Date, defaults: DriverDefaults): number =>
  defaults.parseInputDatesAsUTC ? 0 : -date.getTimezoneOffset();

function formatDate(date: Date, defaults: DriverDefaults): string {
  const wallClock = new Date(wallClockOf(date, defaults));
  const year = wallClock.getUTCFullYear();
  if (Number.isNaN(year)) return 'Invalid Date';
  const east = minutesEastOf(date, defaults);
  const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0');
  const zone = `${east < 0 ? '-' : '+'}${pad(Math.floor(Math.abs(east) / 60))}:${pad(Math.abs(east) % 60)}`;
  const afterYear = wallClock.toISOString().slice(-20, -1);
  return `${pad(year < 1 ? 1 - year : year, 4)}${afterYear}${zone}${year < 1 ? ' BC' : ''}`;
}

export function parameterText(value: unknown, defaults: DriverDefaults): string | null {
  if (value === null || value === undefined) return null;
  if (typeof value !== 'object') return (value as string | number | bigint | boolean).toString();
  if (ArrayBuffer.isView(value)) return formatBytes(value);
  if (isDate(value)) return formatDate(value, defaults);
  const textOf = (inner: unknown): string | null => parameterText(inner, defaults);
  if (Array.isArray(value)) {
    const format = (item: unknown): string | null =>
      Array.isArray(item) ? textOf(item) : formatElement(textOf(item));
    return `{${Array.from(value, format).join(',')}}`;
  }
  const { toPostgres } = value as { toPostgres?: unknown };
  if (typeof toPostgres === 'function') return textOf(toPostgres.call(value, textOf));
  return JSON.stringify(value);
}
