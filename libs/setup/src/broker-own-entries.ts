/** The users, accounts, exports and imports that an operator has added to the broker's file. */
import { z } from 'zod';
import {
  ACCOUNT_PARTS,
  emptyAccount,
  JETSTREAM_ENABLED,
  NODE_ACCOUNT,
  parseEntry,
  renderBrokerInclude,
  renderExport,
  sharedSubjectOf,
  TOP_LEVEL,
  type AccountEntries,
  type AccountPart,
  type BrokerOptions,
} from './broker-file.js';
import {
  canonicalize,
  entriesOf,
  findSetting,
  parseBrokerText,
  textOf,
  type BrokerEntry,
} from './broker-parser.js';
import { SUBJECTS_ADDED_AFTER_0_8 } from './broker-roles.js';

/** Each entry is text in the broker's syntax. */
const entries = z.array(z.string()).default([]);

/** The operator's entries, by the name of their account. They are stored in `setup.yaml`. */
export const ownBrokerEntriesSchema = z.record(
  z.string(),
  z.strictObject({ users: entries, exports: entries, imports: entries, settings: entries }),
);
export type OwnBrokerEntries = z.infer<typeof ownBrokerEntriesSchema>;

type ParsedAccount = Record<AccountPart, readonly BrokerEntry[]>;

/** Tells the entries of two files apart. */
interface Comparison {
  readonly identify: (entry: BrokerEntry) => string;
  /** Returns the text of an entry, with the comments that the operator wrote above it. */
  readonly format: (entry: BrokerEntry) => string;
}

const NO_ENTRIES: ParsedAccount = { settings: [], users: [], exports: [], imports: [] };

/**
 * Returns all of the operator's entries in `edited`, the text of a broker's file. `written` is the text
 * that `metad setup` last wrote from `options`, or null if release 0.8 wrote the file. Returns null if
 * the file has an edit that no entry can express, such as a changed permission of a generated user.
 */
export function readOwnBrokerEntries(
  edited: string,
  written: string | null,
  options: BrokerOptions,
): OwnBrokerEntries | null {
  const original = written ?? renderBrokerInclude({ ...options, form: 'accounts', ownEntries: {} });
  const blockName = /^(ACCOUNTS|AUTHORIZATION) \{$/m.exec(original)?.[1] ?? null;
  const [before, after] = [original, edited].map((text) => parseAccounts(text, blockName));
  if (!before || !after) return null;
  const isOwnComment = (comment: string): boolean =>
    !original.includes(comment) && !comment.startsWith('# set-up ');
  const comparison: Comparison = {
    identify: (entry) => canonicalize(entry, written === null ? SUBJECTS_ADDED_AFTER_0_8 : []),
    format: ({ comments, text }) => [...comments.filter(isOwnComment), text].join('\n'),
  };
  const known = new Map(Object.entries(options.ownEntries));
  const result = new Map<string, AccountEntries>();
  for (const name of new Set([...known.keys(), ...before.keys(), ...after.keys()])) {
    const own = known.get(name) ?? emptyAccount();
    const edit = { name, before: before.get(name), after: after.get(name) };
    const account = applyEdit(own, edit, comparison);
    if (account === null) return null;
    // The operator's users must keep their streams when the account's last application is removed.
    const isOfClients = options.applications.some((application) => application.account === name);
    const setsJetStream = account.settings.some((text) => /^jetstream\b/im.test(text));
    if (isOfClients && account.users.length > 0 && !setsJetStream)
      account.settings.push(JETSTREAM_ENABLED);
    const isEmpty = ACCOUNT_PARTS.every((part) => account[part].length === 0);
    const isOwnAccount = after.has(name) && name !== TOP_LEVEL && name !== NODE_ACCOUNT;
    if (!isEmpty || (isOwnAccount && !isOfClients)) result.set(name, account);
  }
  return Object.fromEntries(result);
}

/** `blockName` is null for the nested form. Returns null if the file has another structure. */
function parseAccounts(text: string, blockName: string | null): Map<string, ParsedAccount> | null {
  const top = parseBrokerText(text, 'map');
  if (top === null || hasRepeatedKey(top)) return null;
  const outer = top.find(({ key }) => key === blockName);
  if (blockName !== null && outer?.value.type !== 'map') return null;
  let blocks: readonly BrokerEntry[] = top;
  if (outer !== undefined)
    blocks = blockName === 'ACCOUNTS' ? entriesOf(outer.value) : [{ ...outer, key: NODE_ACCOUNT }];
  if (hasRepeatedKey(blocks)) return null;
  const settings = outer === undefined ? [] : top.filter((entry) => entry !== outer);
  const accounts = new Map<string, ParsedAccount>([[TOP_LEVEL, { ...NO_ENTRIES, settings }]]);
  for (const { key, value } of blocks) {
    const fields = entriesOf(value);
    // A variable among the accounts must precede its uses, but the operator's accounts come last.
    const isVariable = top.some((entry) => usesVariable(entry, `$${key}`));
    if (key === null || value.type !== 'map' || isVariable || hasRepeatedKey(fields)) return null;
    const account = { ...NO_ENTRIES };
    for (const field of fields) {
      const list = ACCOUNT_PARTS.slice(1).find((part) => part === field.key?.toLowerCase());
      if (list === undefined) account.settings = [...account.settings, field];
      else if (field.value.type === 'list') account[list] = field.value.entries;
      else return null;
    }
    accounts.set(key, account);
  }
  return accounts;
}

/** nats-server silently drops all but the last of such entries. */
function hasRepeatedKey(fields: readonly BrokerEntry[]): boolean {
  const keys = fields.map(({ key }) => key).filter((key) => key !== 'include');
  return new Set(keys).size < keys.length;
}

const usesVariable = ({ value }: BrokerEntry, name: string): boolean =>
  value.type === 'variable'
    ? value.text === name
    : entriesOf(value).some((entry) => usesVariable(entry, name));

interface AccountEdit {
  readonly name: string;
  readonly before: ParsedAccount | undefined;
  readonly after: ParsedAccount | undefined;
}

/** Returns the operator's entries after an edit of their account, or null if they cannot express it. */
function applyEdit(
  own: AccountEntries,
  { name, before = NO_ENTRIES, after = NO_ENTRIES }: AccountEdit,
  { identify, format }: Comparison,
): AccountEntries | null {
  const without = (some: readonly BrokerEntry[], others: readonly BrokerEntry[]): BrokerEntry[] => {
    const identities = new Set(others.map(identify));
    return some.filter((entry) => !identities.has(identify(entry)));
  };
  const result = emptyAccount();
  for (const part of ACCOUNT_PARTS) {
    const known = own[part].map((text) => parseEntry(name, part, text));
    const removed = without(before[part], after[part]);
    const added = without(after[part], [...before[part], ...known]);
    const kept = without(known, removed);
    const texts = new Map(added.map((entry) => [entry, format(entry)]));
    result[part] = own[part].filter((_, at) => kept.some((entry) => entry === known[at]));
    for (const generated of without(removed, known)) {
      if (part === 'settings') {
        const isSet = added.some(({ key }) => key?.toLowerCase() === 'jetstream');
        if (!isSet) result.settings.push('jetstream: disabled');
        continue;
      }
      const wider = added.find((entry) => part === 'exports' && widensExport(entry, generated));
      if (wider === undefined) return null;
      texts.set(wider, describeWidening(wider, generated) ?? format(wider));
    }
    result[part].push(...texts.values());
  }
  return result;
}

const peersOf = ({ value }: BrokerEntry): string[] =>
  entriesOf(findSetting(value, 'accounts')).flatMap((peer) => textOf(peer.value) ?? []);

/** Whether `entry` is the export `generated` for more accounts, or for all. */
function widensExport(entry: BrokerEntry, generated: BrokerEntry): boolean {
  if (sharedSubjectOf(entry) !== sharedSubjectOf(generated)) return false;
  if (findSetting(entry.value, 'accounts') === undefined) return true;
  const peers = peersOf(entry);
  return (
    entriesOf(entry.value).length === entriesOf(generated.value).length &&
    peersOf(generated).every((peer) => peers.includes(peer))
  );
}

/** Returns an export to the operator's accounts alone, which stays valid when the clients' account is gone. */
function describeWidening(wider: BrokerEntry, generated: BrokerEntry): string | null {
  const peers = peersOf(wider).filter((peer) => !peersOf(generated).includes(peer));
  const [type = '', subject = ''] = sharedSubjectOf(wider).split(' ');
  return peers.length === 0 ? null : renderExport(type, subject, peers);
}
