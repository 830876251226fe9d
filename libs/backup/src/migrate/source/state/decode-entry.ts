import { parseJson } from '@metad/foundation';
import { ByteCursor } from '../storage/byte-cursor.js';

const ENTRY_TYPES = ['command', 'expiry', 'renewals', 'settings', 'system'] as const;
const FEATURE_LEVEL_MAX = 2;

export interface DecodedEntry {
  readonly type: (typeof ENTRY_TYPES)[number];
  readonly level: number;
  readonly time: number;
  /** The namespace and the command name are empty unless the type is `command`. */
  readonly namespace: string;
  readonly command: string;
  readonly payload: unknown;
}

/** Decodes the data of a log entry, which is a binary header followed by JSON. */
export function decodeEntry(data: Buffer): DecodedEntry {
  const cursor = new ByteCursor(data);
  const [format, typeNumber, level, time] = [cursor.u8(), cursor.u8(), cursor.u16(), cursor.f64()];
  const type = ENTRY_TYPES[typeNumber - 1];
  if (format !== 1 || type === undefined || level > FEATURE_LEVEL_MAX) {
    throw new Error(
      `the entry has format ${format}, type ${typeNumber} and feature level ${level}`,
    );
  }
  const readName = (): string =>
    type === 'command' ? cursor.bytes(cursor.u8()).toString('latin1') : '';
  const [namespace, command] = [readName(), readName()];
  const payload: unknown = parseJson(cursor.bytes(cursor.remaining).toString());
  return { type, level, time, namespace, command, payload };
}
