/** Reads a user's file whole, within a size limit. Imports are read as streams instead. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { FOLDER_MESSAGE } from './file-error.js';
import { decodeText, encodingOf } from './text-decoding.js';

/** The size limit of each type of file, in bytes. */
export const FILE_BYTES_MAX = {
  secret: 64 * 1024,
  context: 64 * 1024,
  settings: 256 * 1024,
  kinds: 1024 * 1024,
  keyMap: 1024 * 1024,
  certificates: 4 * 1024 * 1024,
  tokens: 4 * 1024 * 1024,
  setup: 64 * 1024 * 1024,
  commandData: 4 * 1024 * 1024,
  schemas: 8 * 1024 * 1024,
  recoveryPlan: 8 * 1024 * 1024,
  auditRows: 500 * 1024 * 1024,
} as const;

/** The file descriptor of standard input, which may be given in place of a path. */
export const STDIN = 0;
export type FileSource = string | typeof STDIN;

/** Interprets a command-line argument, in which `-` stands for standard input. */
export const pathOrStdin = (argument: string): FileSource => (argument === '-' ? STDIN : argument);

export class FileTooLargeError extends Error {
  override readonly name = 'FileTooLargeError';

  constructor(readonly bytesMax: number) {
    const kib = bytesMax / 1024;
    super(
      `the file is larger than the limit of ${kib < 1024 ? `${kib} KiB` : `${kib / 1024} MiB`}`,
    );
  }
}

const chunkBytes = 64 * 1024;
const emptyPipeWaitMs = 10;

/** Stops reading at the limit, so that an endless pipe or device is rejected too. */
export function readFileBytes(source: FileSource, bytesMax: number): Buffer {
  const descriptor = source === STDIN ? STDIN : openSync(source, 'r');
  try {
    if (fstatSync(descriptor).isDirectory()) throw new Error(FOLDER_MESSAGE);
    const buffer = Buffer.allocUnsafe(chunkBytes);
    const chunks: Buffer[] = [];
    let total = 0;
    for (;;) {
      const length = readBlocking(descriptor, buffer);
      if (length === 0) return Buffer.concat(chunks);
      total += length;
      if (total > bytesMax) throw new FileTooLargeError(bytesMax);
      chunks.push(Buffer.from(buffer.subarray(0, length)));
    }
  } finally {
    if (source !== STDIN) closeSync(descriptor);
  }
}

/** Waits for data even if another process has put a shared pipe into non-blocking mode. */
function readBlocking(descriptor: number, buffer: Buffer): number {
  for (;;) {
    try {
      return readSync(descriptor, buffer);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, emptyPipeWaitMs);
    }
  }
}

/**
 * Reads UTF-8 or UTF-16 text and converts its line endings to `\n`. The caller adds the name of
 * the file to an error's message.
 */
export const readTextFile = (source: FileSource, bytesMax: number): string =>
  normalizeLines(decodeText(readFileBytes(source, bytesMax)));

/**
 * Reads certificates, keys or NATS credentials. Only their ASCII blocks matter, so the comments
 * between the blocks may be in any single-byte encoding.
 */
export function readPemFile(path: string): string {
  const bytes = readFileBytes(path, FILE_BYTES_MAX.certificates);
  const text = encodingOf(bytes) === 'utf-8' ? bytes.toString('utf8') : decodeText(bytes);
  return `${normalizeLines(text)}\n`;
}

/**
 * Also removes the byte order marks that remain when files are concatenated, and the end-of-file
 * character that some Windows tools append.
 */
function normalizeLines(text: string): string {
  const content = text.endsWith('\x1a') ? text.slice(0, -1) : text;
  return content.replace(/\r\n?/g, '\n').replace(/(?<![^\n])\uFEFF+/g, '');
}

/** Returns the number of the line that contains `offset`, counted from 1. */
export const lineAt = (text: string, offset: number): number =>
  text.slice(0, offset).split('\n').length;
