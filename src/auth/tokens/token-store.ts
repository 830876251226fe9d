import { timingSafeEqual } from 'node:crypto';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import {
  hashToken,
  readTokensFile,
  type AccessRight,
  type TokenEntry,
  type TokensFile,
} from '@metad/settings/tokens-file.js';

const tokenCharsMax = 256;

interface TokenStoreEvents {
  /** Called after the tokens file has been reloaded. */
  readonly onReload: (tokens: number, groups: number) => void;
  /** Called when a reload fails. The previously loaded tokens remain valid. */
  readonly onTrouble: (reason: string) => void;
}

/** The tokens and groups from the tokens file, reloaded when the file changes. */
export class TokenStore {
  private known: TokensFile;
  /** Stops watching the tokens file. */
  close = (): void => undefined;

  constructor(
    private readonly file: string,
    private readonly events: TokenStoreEvents,
    private readonly now: () => number = Date.now,
  ) {
    this.known = readTokensFile(file);
    const { faults } = this.known;
    if (faults.length > 0) throw new Error(`${file}: ${faults.join('; ')}`);
  }

  get size(): number {
    return this.known.entries.length;
  }

  /**
   * Returns the entry for a token, or null if it is unknown or expired. Every entry is compared in
   * constant time, to prevent timing attacks.
   */
  find(given: string): TokenEntry | null {
    if (given.length > tokenCharsMax) return null;
    const hash = hashToken(given);
    let found: TokenEntry | null = null;
    for (const entry of this.known.entries) {
      if (timingSafeEqual(entry.hash, hash)) found = entry;
    }
    const { expiresAt } = found ?? { expiresAt: null };
    return expiresAt !== null && expiresAt <= this.now() ? null : found;
  }

  /** Returns the combined rights of the given groups. */
  rightsOf(groups: readonly string[]): readonly AccessRight[] {
    const among = new Set(groups);
    return this.known.groups.filter(({ group }) => among.has(group));
  }

  /** Reloads the tokens file. If it is missing or invalid, the current tokens are kept. */
  reload(): void {
    const found = readTokensFile(this.file);
    if (found.faults.length > 0) {
      this.events.onTrouble(`${this.file}: ${found.faults.join('; ')}`);
      return;
    }
    this.known = found;
    this.events.onReload(found.entries.length, found.groups.length);
  }

  watch(): void {
    this.close = pollFileForChanges(this.file, () => this.reload());
  }
}
