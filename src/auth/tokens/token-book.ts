import { timingSafeEqual } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { followFile } from '../../config/followed-file.js';
import {
  hashOf,
  parseTokensFile,
  type Right,
  type TokenEntry,
  type TokensFile,
} from './tokens-file.js';

const tokenCharsMax = 256;

interface TokenBookEvents {
  /** The file was read again. */
  readonly onReload: (tokens: number, groups: number) => void;
  /** It could not be: what was known before stays in force. */
  readonly onTrouble: (reason: string) => void;
}

/** The tokens and groups of a file, as it stands now. */
export class TokenBook {
  private known: TokensFile;
  /** Ends `watch`. */
  close = (): void => undefined;

  constructor(
    private readonly file: string,
    private readonly events: TokenBookEvents,
    private readonly now: () => number = Date.now,
  ) {
    this.known = parseTokensFile(readFileSync(file, 'utf8'));
    const { faults } = this.known;
    if (faults.length > 0) throw new Error(`${file}: ${faults.join('; ')}`);
  }

  get size(): number {
    return this.known.entries.length;
  }

  /**
   * Whose token it is; null: nobody's, or one that has expired. Every entry is compared, in the
   * same time whether it matches or not.
   */
  find(given: string): TokenEntry | null {
    if (given.length > tokenCharsMax) return null;
    const hash = hashOf(given);
    let found: TokenEntry | null = null;
    for (const entry of this.known.entries) {
      if (timingSafeEqual(entry.hash, hash)) found = entry;
    }
    const { expiresAt } = found ?? { expiresAt: null };
    return expiresAt !== null && expiresAt <= this.now() ? null : found;
  }

  /** What somebody in these groups may do: all that any of them may. */
  rightsOf(groups: readonly string[]): readonly Right[] {
    const among = new Set(groups);
    return this.known.groups.filter(({ group }) => among.has(group));
  }

  /** Reads the file again. A file that is missing or faulty changes nothing. */
  reload(): void {
    let text: string;
    try {
      text = readFileSync(this.file, 'utf8');
    } catch (error) {
      this.events.onTrouble(`${this.file} cannot be read: ${(error as Error).message}`);
      return;
    }
    const found = parseTokensFile(text);
    if (found.faults.length > 0) {
      this.events.onTrouble(`${this.file}: ${found.faults.join('; ')}`);
      return;
    }
    this.known = found;
    this.events.onReload(found.entries.length, found.groups.length);
  }

  watch(): void {
    this.close = followFile(this.file, () => this.reload());
  }
}
