/**
 * The file that a broker includes, in one of three forms:
 *
 * - `accounts` is a block of its own, and needs no other change to the broker's configuration.
 * - `nested` goes inside the broker's block `accounts`. nats-server reads separate blocks in random
 *   order, so only this form lets the broker's accounts and ours refer to each other.
 * - `global` has users but no account. The global account has JetStream only while no other account
 *   exists, and no setting gives it back, so only this form keeps the streams of that account.
 */
import { ALL_NAMESPACES, INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { UsageError } from '@metad/terminal/errors.js';
import {
  canonicalize,
  entriesOf,
  findSetting,
  parseBrokerText,
  textOf,
  type BrokerEntry,
} from './broker-parser.js';
import {
  ADMIN_ROLE,
  allNamespacesRole,
  bucketReaderRole,
  JOBS_ROLE,
  nodeRole,
  RESERVED_INBOX_NAMES,
  serviceRole,
  type BrokerRole,
  SUBJECTS_ADDED_AFTER_0_8,
} from './broker-roles.js';
import { stampBrokerFile } from './broker-stamp.js';
import { block, quote, renderUser } from './broker-syntax.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { renderShellScript } from './shell-script.js';

/** The forms in which a broker can include its file. The first one is the default. */
export const BROKER_FORMS = ['accounts', 'nested', 'global'] as const;
type BrokerForm = (typeof BROKER_FORMS)[number];

export const ACCOUNT_PARTS = ['settings', 'users', 'exports', 'imports'] as const;
export type AccountPart = (typeof ACCOUNT_PARTS)[number];

/** Each entry is text in the broker's syntax, and may begin with comments. */
export type AccountEntries = Record<AccountPart, string[]>;

/** A user has two logins while its password is rotated. */
type Logins = readonly { readonly user: string; readonly password: string }[];

export interface BrokerOptions {
  readonly setupId: string;
  readonly form: BrokerForm;
  /** The prefix of all paths on the brokers' machines. */
  readonly root: string;
  /** The public NKeys of each user. A user has two while its key is rotated. */
  readonly keys: Readonly<Record<'node' | 'admin' | 'jobs', readonly string[]>>;
  readonly applications: readonly {
    readonly namespace: string;
    /** Null puts the application into the nodes' account, as the form `global` always does. */
    readonly account: string | null;
    readonly logins: Logins;
    /**
     * Present if the application may use all namespaces. It is the name in the application's inboxes,
     * which stays the same when a rotation changes the name of the user.
     */
    readonly inboxName?: string;
  }[];
  readonly bucketReaders: readonly { readonly bucket: string; readonly logins: Logins }[];
  /** The operator's entries, by the name of their account. */
  readonly ownEntries: Readonly<Record<string, AccountEntries>>;
}

export const NODE_ACCOUNT = 'METAD';
/** Stands for an account among the operator's entries, and has the settings outside of all accounts. */
export const TOP_LEVEL = '(top level)';
/** A broker without JetStream ignores this setting of an account. */
export const JETSTREAM_ENABLED = 'jetstream: enabled';

const HEADERS: Readonly<Record<BrokerForm, string>> = {
  accounts: `# metad's accounts and users. Include this file at the top level of every broker's configuration.
# The broker then rejects clients without credentials.
#
# Keep the capitals of ACCOUNTS. nats-server reads it in addition to a block named \`accounts\`, but
# reads only the last of two blocks with the same spelling. No other block may define an account of
# this file; move that account's users here instead.
`,
  nested: `# metad's accounts and users. Include this file inside the block \`accounts\` of every broker's
# configuration. That block must not define an account of this file; move that account's users here.
`,
  global: `# metad's users, for the global account. Include this file at the top level of every broker's
# configuration. The broker then rejects clients without credentials. Deny its other users the
# subjects of metad, because they can otherwise read and change all records.
#
# Keep the capitals of AUTHORIZATION. nats-server reads it in addition to a block named
# \`authorization\`, but reads only the last of two blocks with the same spelling.
`,
};

/** Returns the files for the brokers. Their names contain `broker`. Throws `UsageError` if the options cannot be used. */
export const renderBrokerFiles = (options: BrokerOptions): SetupFile[] => [
  secretFile('broker.conf', renderBrokerInclude(options)),
  publicFile('install-broker.sh', renderInstallScript(options)),
];

const renderInstallScript = ({ root, setupId, form }: BrokerOptions): string =>
  renderShellScript('install-broker.sh', {
    ROOT: root,
    SETUP: setupId,
    FORM: form,
    ADDED_SUBJECTS: SUBJECTS_ADDED_AFTER_0_8.join('\n'),
  });

/** Returns a sentence that tells the operator how to include the file. */
export const describeBrokerInclude = (form: BrokerForm): string =>
  `${form === 'global' ? 'it has no accounts; ' : ''}install it with install-broker.sh`;

/** Returns the accounts and users of a cluster, as a file for the broker's `include`. */
export function renderBrokerInclude(options: BrokerOptions): string {
  validateNames(options);
  validateAllNamespaces(options);
  const accounts = generateAccounts(options);
  for (const [name, own] of Object.entries(options.ownEntries)) {
    if (name !== TOP_LEVEL) accounts.set(name, addOwnEntries(name, accounts.get(name), own));
  }
  validateUsers(accounts);
  const settings = options.ownEntries[TOP_LEVEL]?.settings ?? [];
  for (const text of settings) parseEntry(TOP_LEVEL, 'settings', text);
  const lines = renderForm(options.form, accounts, toLines(settings));
  return stampBrokerFile([HEADERS[options.form], ...lines, ''].join('\n'), options);
}

function validateNames({ applications, bucketReaders }: BrokerOptions): void {
  const accountOf = new Map<string, string>();
  for (const { namespace, account, inboxName } of applications) {
    validateName('namespace', namespace, ALL_NAMESPACES);
    if (account === null) continue;
    validateName('account', account, NODE_ACCOUNT);
    if (inboxName !== undefined) continue;
    // The nodes import the inboxes of the namespace, and nats-server 2.9 imports a service only once.
    const other = accountOf.get(namespace) ?? account;
    if (other !== account) {
      throw new UsageError(
        `only one clients' account can use the namespace ${namespace}; pass --client-account ${other}`,
      );
    }
    accountOf.set(namespace, account);
  }
  for (const { bucket } of bucketReaders) validateName('bucket', bucket);
}

function validateAllNamespaces({ applications, form, ownEntries }: BrokerOptions): void {
  const ownSubjects = Object.entries(ownEntries).flatMap(([account, entries]) =>
    ACCOUNT_PARTS.flatMap((part) =>
      entries[part].flatMap((text) => listAllowedTexts(parseEntry(account, part, text))),
    ),
  );
  for (const { account, inboxName } of applications) {
    if (inboxName === undefined) continue;
    validateName('application', inboxName);
    if (RESERVED_INBOX_NAMES.includes(inboxName))
      throw new UsageError(
        `an application with --all-namespaces cannot have the name ${inboxName}, because it would receive the replies to other logins below _INBOX.<namespace>.${inboxName}`,
      );
    rejectForeignInboxes(inboxName, ownSubjects, 'your own entries of broker.conf');
    // The nodes would import `_INBOX.<namespace>.>` and `_INBOX.*.<name>.>` from the same account, and
    // the broker delivers a message once for each import that matches it.
    const neighbour = applications.find(
      (other) => other.account === account && other.inboxName === undefined,
    );
    if (neighbour !== undefined && account !== null && form !== 'global')
      throw new UsageError(
        `the account ${account} cannot have both ${inboxName}, which uses all namespaces, and an application of the namespace ${neighbour.namespace}, because the broker would deliver the messages of watches twice; pass another --client-account`,
      );
  }
}

/** Returns the texts in an entry, such as its subjects, except for those that it denies. */
const listAllowedTexts = ({ key, value }: BrokerEntry): string[] =>
  key?.toLowerCase() === 'deny'
    ? []
    : [textOf(value) ?? [], ...entriesOf(value).map(listAllowedTexts)].flat();

/** Throws `UsageError` if one of `texts` is an inbox, or a prefix of inboxes, with `name` after the namespace. */
export function rejectForeignInboxes(name: string, texts: readonly string[], place: string): void {
  const inbox = texts.find((text) => /^_INBOX\.[^.]+\.([^.\s]+)/.exec(text)?.[1] === name);
  if (inbox === undefined) return;
  throw new UsageError(
    `the application ${name} uses all namespaces, so it would receive the replies at ${inbox}, which is in ${place}; give one of them another name`,
  );
}

function validateName(what: string, name: string, reserved?: string): void {
  if (!NAME_PATTERN.test(name)) throw new UsageError(`the ${what} name ${INVALID_NAME_MESSAGE}`);
  if (name === reserved) throw new UsageError(`the ${what} name ${name} is reserved`);
}

function validateUsers(accounts: ReadonlyMap<string, AccountEntries>): void {
  const names = [...accounts].flatMap(([account, { users }]) =>
    users.flatMap(
      (text) => textOf(findSetting(parseEntry(account, 'users', text).value, 'user')) ?? [],
    ),
  );
  const repeated = names.find((name, at) => names.indexOf(name) !== at);
  if (repeated !== undefined) throw new UsageError(`the broker would have two users ${repeated}`);
}

export const emptyAccount = (): AccountEntries => ({
  settings: [],
  users: [],
  exports: [],
  imports: [],
});

function generateAccounts(options: BrokerOptions): Map<string, AccountEntries> {
  const { form, keys, bucketReaders } = options;
  const applications = options.applications.map((application) =>
    form === 'global' ? { ...application, account: null } : application,
  );
  const accounts = new Map<string, AccountEntries>();
  const accountNamed = (name: string): AccountEntries => {
    const account = accounts.get(name) ?? { ...emptyAccount(), settings: [JETSTREAM_ENABLED] };
    accounts.set(name, account);
    return account;
  };
  const nodes = accountNamed(NODE_ACCOUNT);
  nodes.users.push(
    ...renderUsers('The nodes, including the node of a restore drill.', keys.node, nodeRole('*')),
    ...renderUsers(
      'admin may run every metactl command in every namespace, and read secret fields.',
      keys.admin,
      ADMIN_ROLE,
    ),
    ...renderUsers('jobs may run backups, checks and verifications.', keys.jobs, JOBS_ROLE),
  );
  const inboxNames = applications.flatMap(({ inboxName }) => inboxName ?? []);
  const shared = new Set<string>();
  for (const { namespace, account, logins, inboxName } of applications) {
    const role =
      inboxName === undefined ? serviceRole(namespace, inboxNames) : allNamespacesRole(inboxName);
    const comment =
      inboxName === undefined
        ? `${logins[0]?.user} may use its namespace. Deny the same inboxes to every user that you add, because they\nreceive the clear values of secret fields.`
        : `${logins[0]?.user} may use all namespaces. Give no other user inboxes below _INBOX.<namespace>.${inboxName}.`;
    accountNamed(account ?? NODE_ACCOUNT).users.push(...renderUsers(comment, logins, role));
    if (account === null) continue;
    for (const { type, subject, isOfNodes } of listSharedSubjects(role)) {
      if (shared.has(`${account} ${subject}`)) continue;
      shared.add(`${account} ${subject}`);
      const [from, to] = isOfNodes ? [NODE_ACCOUNT, account] : [account, NODE_ACCOUNT];
      accountNamed(from).exports.push(renderExport(type, subject, [to]));
      accountNamed(to).imports.push(
        `{ ${type}: { account: ${quote(from)}, subject: ${quote(subject)} } }`,
      );
    }
  }
  for (const { bucket, logins } of bucketReaders) {
    const comment = `${logins[0]?.user} may read the bucket ${bucket}.`;
    nodes.users.push(...renderUsers(comment, logins, bucketReaderRole(bucket)));
  }
  return accounts;
}

/** A login is a public NKey, or a name with a password. */
const renderUsers = (
  comment: string,
  logins: readonly (string | Logins[number])[],
  role: BrokerRole,
): string[] =>
  logins.map((login, at) => {
    const credentials =
      typeof login === 'string'
        ? `nkey: ${quote(login)}`
        : `user: ${quote(login.user)}, password: ${quote(login.password)}`;
    const comments = at === 0 ? [comment.replace(/^/gm, '# ')] : [];
    return [...comments, ...renderUser(credentials, role)].join('\n');
  });

export const renderExport = (type: string, subject: string, peers: readonly string[]): string =>
  `{ ${type}: ${quote(subject)}, accounts: [ ${peers.map(quote).join(', ')} ] }`;

interface SharedSubject {
  readonly type: 'service' | 'stream';
  readonly subject: string;
  /** Whether the nodes export the subject, or else the clients. */
  readonly isOfNodes: boolean;
}

/**
 * Shares the subjects of `role`, and no others. The clients export their inboxes as a service,
 * because a stream from the nodes would not carry the acknowledgements of watches back.
 */
const listSharedSubjects = (role: BrokerRole): SharedSubject[] => [
  ...role.publish.map((subject): SharedSubject => ({ type: 'service', subject, isOfNodes: true })),
  ...role.subscribe.map((subject): SharedSubject =>
    subject.startsWith('_INBOX.')
      ? { type: 'service', subject, isOfNodes: false }
      : { type: 'stream', subject, isOfNodes: true },
  ),
];

/** Throws `UsageError` unless the text is exactly one entry. The message omits it, as it may have a password. */
export function parseEntry(account: string, part: AccountPart, text: string): BrokerEntry {
  const [entry, ...others] = parseBrokerText(text, part === 'settings' ? 'map' : 'list') ?? [];
  if (entry !== undefined && others.length === 0) return entry;
  throw new UsageError(
    `each of the ${part} of ${account} must be one entry in nats-server's syntax`,
  );
}

/** Returns what an export shares, such as `service a.b`. */
export const sharedSubjectOf = ({ value }: BrokerEntry): string =>
  ['service', 'stream']
    .flatMap((type) => textOf(findSetting(value, type))?.replace(/^/, `${type} `) ?? [])
    .join();

/**
 * An entry of the operator replaces a generated one that is the same, or that is the same setting. It
 * also replaces an export that it makes public, because nats-server would keep the restriction.
 */
function addOwnEntries(
  name: string,
  generated: AccountEntries = emptyAccount(),
  own: AccountEntries,
): AccountEntries {
  const merged = emptyAccount();
  for (const part of ACCOUNT_PARTS) {
    const entries = own[part].map((text) => parseEntry(name, part, text));
    const isReplaced = (ours: BrokerEntry): boolean =>
      entries.some(
        (entry) =>
          canonicalize(entry) === canonicalize(ours) ||
          (part === 'settings' && entry.key?.toLowerCase() === ours.key) ||
          (part === 'exports' &&
            findSetting(entry.value, 'accounts') === undefined &&
            sharedSubjectOf(entry) === sharedSubjectOf(ours)),
      );
    const kept = generated[part].filter((text) => !isReplaced(parseEntry(name, part, text)));
    merged[part] = [...kept, ...own[part]];
  }
  return merged;
}

const toLines = (entries: readonly string[]): string[] =>
  entries.flatMap((entry) => entry.trim().split('\n'));

/** The settings come first, because the lists may use them as variables. */
const renderAccountBody = ({ settings, ...lists }: AccountEntries): string[] => [
  ...toLines(settings),
  ...Object.entries(lists).flatMap(([part, entries]) =>
    entries.length === 0 ? [] : block(`${part}: [`, toLines(entries), ']'),
  ),
];

function renderForm(
  form: BrokerForm,
  accounts: ReadonlyMap<string, AccountEntries>,
  topLevel: readonly string[],
): string[] {
  const blocks = [...accounts].flatMap(([name, account]) =>
    block(`${quote(name)}: {`, renderAccountBody(account), '}'),
  );
  switch (form) {
    case 'accounts':
      return [...topLevel, ...block('ACCOUNTS {', blocks, '}')];
    case 'nested':
      if (topLevel.length === 0) return blocks;
      throw new UsageError(
        `the broker form nested has no place for the entries of ${TOP_LEVEL} in setup.yaml`,
      );
    case 'global': {
      const other = [...accounts.keys()].find((name) => name !== NODE_ACCOUNT);
      if (other !== undefined)
        throw new UsageError(
          `the broker form global has no place for the entries of ${other} in setup.yaml`,
        );
      const users = accounts.get(NODE_ACCOUNT) ?? emptyAccount();
      const settings = users.settings.filter((setting) => setting !== JETSTREAM_ENABLED);
      const body = renderAccountBody({ ...users, settings });
      return [...topLevel, ...block('AUTHORIZATION {', body, '}')];
    }
  }
}
