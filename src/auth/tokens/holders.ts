import type { OpenIdProvider } from '../oidc/open-id-provider.js';
import { provePerson } from '../oidc/proved-person.js';
import type { TokenBook } from './token-book.js';
import type { Right } from './tokens-file.js';

/** Who sends a bearer token. */
export interface Holder {
  readonly kind: 'token' | 'person';
  readonly name: string;
  /** As of now: none once the token is no longer good. */
  readonly rights: () => readonly Right[];
}

const signed = /^ey[\w-]+\.[\w-]+\.[\w-]*$/;

/** Tokens of the file, and people whom a provider vouches for. */
export class Holders {
  constructor(
    private readonly book: TokenBook,
    private readonly provider: OpenIdProvider | null,
    private readonly now: () => number,
  ) {}

  /** Rejects with the reason, which is for the log alone. */
  async find(given: string): Promise<Holder> {
    const { book, provider, now } = this;
    const entry = book.find(given);
    if (entry !== null) {
      const rights = () => [book.find(given)].filter((found) => found !== null);
      return { kind: 'token', name: entry.name, rights };
    }
    if (provider === null || !signed.test(given)) throw new Error('no entry matches');
    const { name, groups, expiresAt } = await provePerson(given, provider, now());
    const rights = () => (now() < expiresAt ? book.rightsOf(groups) : []);
    return { kind: 'person', name, rights };
  }
}
