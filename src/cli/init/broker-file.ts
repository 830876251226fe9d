import { ALL_NAMESPACES, INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { UsageError } from '../errors.js';
import type { OwnBrokerEntries } from './broker-own-entries.js';
import {
  ADMIN_ROLE,
  bucketReaderRole,
  JOBS_ROLE,
  nodeRole,
  serviceRole,
  type BrokerRole,
} from './broker-roles.js';
import { block, quote, renderUser } from './broker-syntax.js';
import { secretFile, type SetupFile } from './setup-file.js';

/** The forms in which a broker can include its file. The first one is the default. */
export const BROKER_FORMS = ['accounts'] as const;

/** A user has two logins while its password is rotated. */
type Logins = readonly { readonly user: string; readonly password: string }[];

export interface BrokerOptions {
  readonly setupId: string;
  readonly form: (typeof BROKER_FORMS)[number];
  /** The prefix of all paths on the brokers' machines. */
  readonly root: string;
  /** The public NKeys of each user. A user has two while its key is rotated. */
  readonly keys: Readonly<Record<'node' | 'admin' | 'jobs', readonly string[]>>;
  readonly applications: readonly {
    readonly namespace: string;
    /** Null puts the application into the nodes' account. */
    readonly account: string | null;
    readonly logins: Logins;
  }[];
  readonly bucketReaders: readonly { readonly bucket: string; readonly logins: Logins }[];
  readonly ownEntries: OwnBrokerEntries;
}

const NODE_ACCOUNT = 'METAD';

const HEADER = `# metad's accounts and users. Include this file at the top level of every broker's configuration.
# The broker then rejects clients without credentials.
#
# Keep the capitals of ACCOUNTS. nats-server reads it in addition to a block named \`accounts\`, but
# reads only the last of two blocks with the same spelling. No other block may define an account of
# this file; move that account's users here instead.
`;

/** Returns the files for the brokers. Their names contain `broker`. Throws `UsageError` if a name cannot be used. */
export const renderBrokerFiles = (options: BrokerOptions): SetupFile[] => [
  secretFile('broker.conf', renderBrokerInclude(options)),
];

/** Returns a sentence that tells the operator how to include the file. */
export const describeBrokerInclude = (_form: BrokerOptions['form']): string =>
  "include it in each broker's configuration";

/** Returns the accounts and users of a cluster, as a file for the broker's `include`. */
export function renderBrokerInclude({ keys, applications, bucketReaders }: BrokerOptions): string {
  const withKeys = (nkeys: readonly string[], role: BrokerRole): string[] =>
    nkeys.flatMap((key) => renderUser(`nkey: ${quote(key)}`, role));
  const withLogins = (logins: Logins, role: BrokerRole): string[] =>
    logins.flatMap(({ user, password }) =>
      renderUser(`user: ${quote(user)}, password: ${quote(password)}`, role),
    );
  for (const { namespace } of applications) validateName('namespace', namespace, ALL_NAMESPACES);
  const applicationsOf = (account: string | null) =>
    applications.filter((application) => application.account === account);
  const usersOf = (account: string | null): string[] =>
    applicationsOf(account).flatMap(({ namespace, logins }) => [
      `# ${logins[0]?.user} may use its namespace. Deny the same inboxes to every user that you add, because they`,
      '# receive the clear values of secret fields.',
      ...withLogins(logins, serviceRole(namespace)),
    ]);
  const clusterUsers = [
    '# The nodes, including the node of a restore drill.',
    ...withKeys(keys.node, nodeRole('*')),
    '# admin may run every metactl command in every namespace, and read secret fields.',
    ...withKeys(keys.admin, ADMIN_ROLE),
    '# jobs may run backups, checks and verifications.',
    ...withKeys(keys.jobs, JOBS_ROLE),
    ...usersOf(null),
    ...bucketReaders.flatMap(({ bucket, logins }) => withLogins(logins, bucketReaderRole(bucket))),
  ];
  const sharing: Sharing[] = [];
  const clientAccounts = [...new Set(applications.flatMap(({ account }) => account ?? []))].flatMap(
    (account) => {
      validateName('account', account, NODE_ACCOUNT);
      const namespaces = new Set(applicationsOf(account).map(({ namespace }) => namespace));
      const shared = [...namespaces].map((namespace) => listSharedSubjects(serviceRole(namespace)));
      const ofNodes = shared.flatMap((subjects) => subjects.ofNodes);
      const ofClients = shared.flatMap((subjects) => subjects.ofClients);
      sharing.push({ peer: account, exported: ofNodes, imported: ofClients });
      const own = [{ peer: NODE_ACCOUNT, exported: ofClients, imported: ofNodes }];
      return renderAccount(account, usersOf(account), renderSharing(own));
    },
  );
  return renderFile([
    ...renderAccount(NODE_ACCOUNT, clusterUsers, renderSharing(sharing)),
    ...clientAccounts,
  ]);
}

function validateName(what: string, name: string, reserved: string): void {
  if (!NAME_PATTERN.test(name)) throw new UsageError(`the ${what} name ${INVALID_NAME_MESSAGE}`);
  if (name === reserved) throw new UsageError(`the ${what} name ${name} is reserved`);
}

const renderFile = (accounts: readonly string[]): string =>
  [HEADER, ...block('ACCOUNTS {', accounts, '}'), ''].join('\n');

/** A broker without JetStream ignores the account's setting. */
const renderAccount = (name: string, users: string[], shared: string[] = []): string[] =>
  block(
    `${quote(name)}: {`,
    ['jetstream: enabled', ...block('users: [', users, ']'), ...shared],
    '}',
  );

/** What one account exports to the other. */
type SharedSubjects = readonly (readonly [type: 'service' | 'stream', subject: string])[];

/**
 * Shares the subjects of `role`, and no others. The clients export their inboxes as a service,
 * because a stream from the nodes would not carry the acknowledgements of watches back.
 */
function listSharedSubjects(role: BrokerRole): Record<'ofNodes' | 'ofClients', SharedSubjects> {
  const inboxes = role.subscribe.filter((subject) => subject.startsWith('_INBOX.'));
  const events = role.subscribe.filter((subject) => !inboxes.includes(subject));
  return {
    ofNodes: [
      ...role.publish.map((subject) => ['service', subject] as const),
      ...events.map((subject) => ['stream', subject] as const),
    ],
    ofClients: inboxes.map((subject) => ['service', subject]),
  };
}

interface Sharing {
  readonly peer: string;
  readonly exported: SharedSubjects;
  readonly imported: SharedSubjects;
}

function renderSharing(sharing: readonly Sharing[]): string[] {
  if (sharing.length === 0) return [];
  const exportLines = sharing.flatMap(({ peer, exported }) =>
    exported.map(
      ([type, subject]) => `{ ${type}: ${quote(subject)}, accounts: [ ${quote(peer)} ] }`,
    ),
  );
  const importLines = sharing.flatMap(({ peer, imported }) =>
    imported.map(
      ([type, subject]) => `{ ${type}: { account: ${quote(peer)}, subject: ${quote(subject)} } }`,
    ),
  );
  return [...block('exports: [', exportLines, ']'), ...block('imports: [', importLines, ']')];
}
