import { ALL_NAMESPACES, INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { UsageError } from '../errors.js';
import { ADMIN_ROLE, JOBS_ROLE, nodeRole, serviceRole, type BrokerRole } from './broker-roles.js';
import { block, quote, renderUser } from './broker-syntax.js';

/** The keys are public user NKeys. */
interface BrokerIncludeOptions {
  readonly namespace: string;
  /** The account of the user `app`, or null to put that user into the nodes' account. */
  readonly clientAccount: string | null;
  readonly nodeKey: string;
  readonly adminKey: string;
  readonly jobsKey: string;
  readonly applicationPassword: string;
}

const NODE_ACCOUNT = 'METAD';

const HEADER = `# metad's accounts and users. Include this file at the top level of every broker's configuration.
# The broker then rejects clients without credentials.
#
# Keep the capitals of ACCOUNTS. nats-server reads it in addition to a block named \`accounts\`, but
# reads only the last of two blocks with the same spelling. No other block may define an account of
# this file; move that account's users here instead.
`;

/**
 * Returns the accounts and users of a cluster, as a file for the broker's `include`. The file
 * contains a password. Throws `UsageError` if a name cannot be used.
 */
export function renderBrokerInclude(options: BrokerIncludeOptions): string {
  const { namespace, clientAccount } = options;
  validateName('namespace', namespace, ALL_NAMESPACES);
  const service = serviceRole(namespace);
  const clusterUsers = [
    '# The nodes, including the node of a restore drill.',
    ...renderUser(`nkey: ${quote(options.nodeKey)}`, nodeRole('*')),
    '# admin may run every metactl command in every namespace, and read secret fields.',
    ...renderUser(`nkey: ${quote(options.adminKey)}`, ADMIN_ROLE),
    '# jobs may run backups, checks and verifications.',
    ...renderUser(`nkey: ${quote(options.jobsKey)}`, JOBS_ROLE),
  ];
  const application = [
    '# app may use its namespace. Deny the same inboxes to every user that you add, because they',
    '# receive the clear values of secret fields.',
    ...renderUser(`user: "app", password: ${quote(options.applicationPassword)}`, service),
  ];
  if (clientAccount === null) {
    return renderFile(renderAccount(NODE_ACCOUNT, [...clusterUsers, ...application]));
  }
  validateName('account', clientAccount, NODE_ACCOUNT);
  const { ofNodes, ofClients } = listSharedSubjects(service);
  return renderFile([
    ...renderAccount(NODE_ACCOUNT, clusterUsers, renderSharing(clientAccount, ofNodes, ofClients)),
    ...renderAccount(clientAccount, application, renderSharing(NODE_ACCOUNT, ofClients, ofNodes)),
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

function renderSharing(peer: string, exported: SharedSubjects, imported: SharedSubjects): string[] {
  const exportLines = exported.map(
    ([type, subject]) => `{ ${type}: ${quote(subject)}, accounts: [ ${quote(peer)} ] }`,
  );
  const importLines = imported.map(
    ([type, subject]) => `{ ${type}: { account: ${quote(peer)}, subject: ${quote(subject)} } }`,
  );
  return [...block('exports: [', exportLines, ']'), ...block('imports: [', importLines, ']')];
}
