import { randomUUID } from 'node:crypto';
import { createWriteStream, rmSync } from 'node:fs';
import { access, chmod, constants, realpath, rename, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { FOLDER_MESSAGE } from '@metad/settings/files/file-error.js';
import { UsageError } from '@metad/terminal/errors.js';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Writes the chunks of an export to a file. An existing file is replaced only after the last chunk
 * is on disk, so a failed or interrupted export leaves it unchanged. `mode` overrides its permissions.
 */
export async function writeExportFile(
  file: string,
  chunks: AsyncIterable<string>,
  mode?: number,
): Promise<void> {
  try {
    const existing = await stat(file).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });
    if (existing === null) return await replaceFile(file, chunks, mode);
    if (existing.isDirectory()) throw new UsageError(`cannot write ${file}: ${FOLDER_MESSAGE}`);
    // A device or a pipe, such as /dev/stdout, cannot be replaced.
    if (!existing.isFile()) return await pipeline(chunks, createWriteStream(file));
    await access(file, constants.W_OK);
    await replaceFile(await realpath(file), chunks, mode ?? existing.mode & 0o777);
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    // The rest of the message names the system call and possibly the temporary file.
    throw new UsageError(`cannot write ${file}: ${message.split(',')[0]}`);
  }
}

async function replaceFile(
  file: string,
  chunks: AsyncIterable<string>,
  mode?: number,
): Promise<void> {
  const draft = join(dirname(file), `.${basename(file).slice(0, 50)}.${randomUUID()}.tmp`);
  const discard = (): void => rmSync(draft, { force: true });
  const onSignal = (signal: NodeJS.Signals): void => {
    discard();
    process.kill(process.pid, signal);
  };
  process.once('exit', discard);
  for (const signal of SIGNALS) process.once(signal, onSignal);
  const out = createWriteStream(draft, { flags: 'wx', mode: mode ?? 0o666, flush: true });
  const closed = new Promise<void>((resolve) => out.once('close', resolve));
  try {
    await pipeline(chunks, out);
    // The umask may have removed permissions that the existing file has.
    if (mode !== undefined) await chmod(draft, mode);
    await rename(draft, file);
  } catch (error) {
    // After an early failure, the stream may still be creating the file.
    await closed;
    discard();
    throw error;
  } finally {
    process.off('exit', discard);
    for (const signal of SIGNALS) process.off(signal, onSignal);
  }
}
