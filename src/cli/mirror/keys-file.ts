import { appendFile, readFile, rename, writeFile } from 'node:fs/promises';
import type { KnownKeys } from './mirror.js';

/**
 * What was carried over, in a file: its first line says from where, each other one that a key now
 * stands at a revision, or with null that it is gone.
 */
export class KeysFile implements KnownKeys {
  private readonly keys = new Map<string, string>();
  private added = '';

  private constructor(private readonly path: string) {}

  /** `from` says what is carried over. Throws when the file is about something else. */
  static async open(path: string, from: string): Promise<KeysFile> {
    const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return '';
      throw error;
    });
    const file = new KeysFile(path);
    const head = JSON.stringify({ version: 1, from });
    const [first, ...lines] = text.split('\n');
    if (first !== '' && first !== head) {
      throw new Error(`${path} is about ${first}, not ${head}: name another file`);
    }
    lines.pop(); // Nothing, or what a crash cut off.
    for (const line of lines) file.apply(...(JSON.parse(line) as [string, string | null]));
    // Whole or not at all, and each key once.
    const kept = Array.from(file.keys, (entry) => `${JSON.stringify(entry)}\n`);
    await writeFile(`${path}.new`, `${head}\n${kept.join('')}`);
    await rename(`${path}.new`, path);
    return file;
  }

  entries(): Iterable<readonly [key: string, revision: string]> {
    return this.keys;
  }

  get(key: string): string | undefined {
    return this.keys.get(key);
  }

  set(key: string, revision: string | null): void {
    this.apply(key, revision);
    this.added += `${JSON.stringify([key, revision])}\n`;
  }

  async save(): Promise<void> {
    const { added } = this;
    this.added = '';
    if (added !== '') await appendFile(this.path, added);
  }

  private apply(key: string, revision: string | null): void {
    if (revision === null) this.keys.delete(key);
    else this.keys.set(key, revision);
  }
}
