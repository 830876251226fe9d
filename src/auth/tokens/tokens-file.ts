import { createHash, randomBytes } from 'node:crypto';
import { parse } from 'yaml';
import { z } from 'zod';
import { NAME_RULE, NAME_TOKEN } from '@metad/contract';

export type Role = 'reader' | 'writer' | 'operator';

export interface Right {
  readonly role: Role;
  /** Where a reader or writer may work; null: everywhere, `_all` included. */
  readonly namespaces: readonly string[] | null;
}

/** Who a token stands for, and what it may do. */
export interface TokenEntry extends Right {
  readonly name: string;
  /** SHA-256 of the token. */
  readonly hash: Buffer;
  /** Milliseconds since the epoch; null: never. */
  readonly expiresAt: number | null;
}

/** What everybody may do whom the provider counts among a group. */
interface GroupEntry extends Right {
  readonly group: string;
}

/** A whole file, or with `faults` nothing of it. */
export interface TokensFile {
  readonly entries: readonly TokenEntry[];
  readonly groups: readonly GroupEntry[];
  readonly faults: readonly string[];
}

const entriesMax = 10_000;
const fileCharsMax = 4 * 1024 * 1024;
const PREFIX = 'metad_';
const token = z.string().regex(NAME_TOKEN, NAME_RULE);

const right = {
  role: z.enum(['reader', 'writer', 'operator']),
  namespaces: z.array(token).min(1).max(1_000).optional(),
};

interface RawRight {
  readonly role: Role;
  readonly namespaces?: string[] | undefined;
}

const bounded = <Entry extends z.ZodType<RawRight>>(entry: Entry) =>
  entry
    .refine(({ role, namespaces }) => role !== 'writer' || namespaces !== undefined, {
      path: ['namespaces'],
      error: 'must be named for a writer',
    })
    .refine(({ role, namespaces }) => role !== 'operator' || namespaces === undefined, {
      path: ['namespaces'],
      error: 'cannot bound an operator',
    });

const tokenSchema = z.strictObject({
  name: token,
  ...right,
  sha256: z.string().regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits'),
  expires: z.iso.datetime({ offset: true }).optional(),
});
const groupSchema = z.strictObject({ group: z.string().min(1).max(256), ...right });

const fileSchema = z
  .strictObject({
    tokens: z.array(bounded(tokenSchema)).max(entriesMax).optional(),
    groups: z.array(bounded(groupSchema)).max(entriesMax).optional(),
  })
  .refine(({ tokens, groups }) => tokens ?? groups, 'has neither tokens nor groups');

/**
 * Reads `tokens: [{name, role, namespaces?, sha256, expires?}]` and `groups: [{group, role,
 * namespaces?}]` in YAML or JSON. All faults at once; the text of the file is in none.
 */
export function parseTokensFile(text: string): TokensFile {
  if (text.length > fileCharsMax) return faulty(['is too large']);
  let value: unknown;
  try {
    value = parse(text, { maxAliasCount: 0, logLevel: 'error' });
  } catch {
    return faulty(['is neither YAML nor JSON']);
  }
  const parsed = fileSchema.safeParse(value);
  if (!parsed.success) {
    return faulty(parsed.error.issues.map((i) => `${i.path.join('.')}: ${i.message}`));
  }
  const { tokens = [], groups = [] } = parsed.data;
  const seen = new Set<string>();
  const twice = tokens.filter(({ name }) => seen.size === seen.add(name).size);
  if (twice.length > 0) return faulty(twice.map(({ name }) => `tokens: ${name} is there twice`));
  return {
    entries: tokens.map(({ name, sha256, expires, ...raw }) => ({
      name,
      ...toRight(raw),
      hash: Buffer.from(sha256, 'hex'),
      expiresAt: expires === undefined ? null : Date.parse(expires),
    })),
    groups: groups.map(({ group, ...raw }) => ({ group, ...toRight(raw) })),
    faults: [],
  };
}

const faulty = (faults: readonly string[]): TokensFile => ({ entries: [], groups: [], faults });

const toRight = ({ role, namespaces }: RawRight): Right => ({
  role,
  namespaces: namespaces ?? null,
});

/**
 * 256 random bits: a plain hash at rest is enough, for there is nothing to guess. The prefix lets
 * scanners of repositories find one that was committed by mistake.
 */
export const newToken = (): string => `${PREFIX}${randomBytes(32).toString('base64url')}`;

export const hashOf = (given: string): Buffer => createHash('sha256').update(given).digest();
