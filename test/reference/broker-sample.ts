import {
  ADMIN_ROLE,
  allNamespacesRole,
  bucketReaderRole,
  JOBS_ROLE,
  namedUserRole,
  nodeRole,
  OPERATOR_ROLE,
  routerRole,
  secretReaderRole,
  serviceRole,
  type BrokerRole,
} from '@metad/setup/broker-roles.js';
import { block, renderUser } from '@metad/setup/broker-syntax.js';

const HEADER = `# A broker with one user for each of metad's roles (docs/operations/security.md). In the repository,
# \`npm run docs\` generates this file from libs/setup/src/broker-roles.ts.
#
# Set the environment variables METAD_NODE_KEY, METAD_ACME_PASSWORD, METAD_ANN_PASSWORD and
# METAD_OPS_PASSWORD. nats-server parses their values, so include double quotes in a password, as in
# METAD_OPS_PASSWORD='"4 words"'. To enable another user, remove the # before the lines of its entry,
# and set its variable too.
#
# Each namespace has its own inboxes, \`_INBOX.<namespace>.>\`, and its users may subscribe to no
# others. With the shared \`_INBOX.>\`, users could read each other's replies. Operators use
# \`_INBOX._all.>\` and nodes use \`_INBOX.$node.>\`; neither is a valid namespace name. Start the nodes
# with METAD_INBOX_PREFIX=\`_INBOX.{namespace}\`. The client library and metactl follow this scheme.
# Other clients need the prefix set, as in \`nats --inbox-prefix _INBOX.acme\`.
#
# In production, give the clients another account than the nodes, as \`metad init\` can. No client can
# then reach \`metad.v1.raft.>\`, even if a permission has a mistake.

port: 4222
max_payload: 1MB

# Only KV buckets need JetStream (docs/guides/kv-bucket.md). To use them, remove the next #.
# jetstream { store_dir: /var/lib/nats }
`;

const user = (name: string, role: BrokerRole): string[] =>
  renderUser(`user: "${name}", password: $METAD_${name.toUpperCase()}_PASSWORD`, role);

const disabledUser = (name: string, role: BrokerRole): string[] =>
  user(name, role).map((line) => `# ${line}`);

const USERS = [
  '# The nodes share a key; its seed is the file that NATS_NKEY names. A restore drill uses the',
  '# prefix `drill.v1`. Repeat the subjects of the KV bucket `sites` for each bucket.',
  ...renderUser('nkey: $METAD_NODE_KEY', nodeRole('sites')),
  '',
  "# A tenant's service may use its own namespace. The denied inboxes receive the clear values of",
  '# secret fields, and the replies to `backend`. A watcher needs `allow_responses` to acknowledge',
  '# messages.',
  ...user('acme', serviceRole('acme', ['backend'])),
  '',
  "# This user's name is recorded with each change. Only ann may publish to `by.ann`, so the",
  '# subject proves the sender. Never allow a wildcard in place of the name.',
  ...user('ann', namedUserRole('acme', 'ann')),
  '',
  '# An operator may use administration, service discovery and the audit feed (METAD_AUDIT_FEED).',
  ...user('ops', OPERATOR_ROLE),
  '',
  '# An administrator may run every metactl command in every namespace, and read secret fields.',
  ...disabledUser('admin', ADMIN_ROLE),
  '',
  '# Scheduled jobs may run backups, checks and verifications.',
  ...disabledUser('jobs', JOBS_ROLE),
  '',
  '# A back end may use every namespace and `_all`, but no secret fields and no administration. Its',
  '# client needs NATS_INBOX_PREFIX=`_INBOX.{namespace}.backend`. Give no other user inboxes below',
  '# `_INBOX.<namespace>.backend`, because the back end would receive the replies of that user.',
  ...disabledUser('backend', allNamespacesRole('backend')),
  '',
  '# A router may read the kind `placement` and no other. The nodes need METAD_WATCH_KINDS=on, and',
  "# the client needs the options `watchKinds: true` and `inboxPrefix: '_INBOX.acme.router'`.",
  ...disabledUser('router', routerRole('acme', 'placement', ['GetPlacement', 'ListPlacements'])),
  '',
  '# This user may read the secret fields of the kind `customer`. Its client needs the option',
  "# `inboxPrefix: '_INBOX.acme.reveal.mailer'`.",
  ...disabledUser('mailer', secretReaderRole('acme', 'customer', 'mailer')),
  '',
  '# A reader of the KV bucket `sites` may get and watch its keys, and get the status of the',
  '# buckets. Its client needs the inbox prefix `_INBOX_sites`.',
  ...disabledUser('sites', bucketReaderRole('sites')),
];

/** Returns the text of deploy/nats/metad.conf. */
export const brokerSample = (): string =>
  [HEADER, ...block('authorization {', block('users = [', USERS, ']'), '}'), ''].join('\n');
