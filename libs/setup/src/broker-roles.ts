import { ALL_NAMESPACES, createNatsSubjectBuilders } from '@metad/contract';
import { NODE_INBOX_PREFIX } from '@metad/settings/broker/reply-subject-policy.js';

/**
 * The permissions of a broker's user. The roles of this module are the source of both
 * deploy/nats/metad.conf and the file that `metad init` writes. They assume that the nodes run with
 * METAD_INBOX_PREFIX=_INBOX.{namespace}.
 */
export interface BrokerRole {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
  readonly denySubscribe?: readonly string[];
  /** Lets the user reply once to each message, which is how a watcher acknowledges it. */
  readonly allowResponses?: boolean;
}

const production = createNatsSubjectBuilders('metad.v1');
/** The cluster itself, and the copy that a restore drill starts on the same broker. */
const CLUSTERS = [production, createNatsSubjectBuilders('drill.v1')];

const NODE_INBOXES = `${NODE_INBOX_PREFIX}.>`;
const OPERATOR_INBOXES = `_INBOX.${ALL_NAMESPACES}.>`;
const STATUS_BUCKET = 'metad_status';

const below = (prefix: string, ...subjects: string[]): string[] =>
  subjects.map((subject) => `${prefix}.${subject}`);

const readSubjects = (namespace: string, cluster = production): string[] => [
  cluster.query(namespace, '*'),
  cluster.watch(namespace),
  cluster.kindWatch(namespace, '*'),
];

const eventSubjects = (namespace: string): string => `${production.prefix}.evt.${namespace}.>`;

const streamOf = (bucket: string): string => (bucket === '*' ? '*' : `KV_${bucket}`);

const bucketWriteSubjects = (bucket: string): string[] => [
  `$KV.${bucket}.>`,
  ...['INFO', 'CREATE', 'PURGE', 'MSG.GET'].map(
    (verb) => `$JS.API.STREAM.${verb}.${streamOf(bucket)}`,
  ),
];

const bucketGetSubjects = (bucket: string): string[] => [
  `$JS.API.STREAM.INFO.${streamOf(bucket)}`,
  `$JS.API.STREAM.MSG.GET.${streamOf(bucket)}`,
  `$JS.API.DIRECT.GET.${streamOf(bucket)}.>`,
];

/**
 * A node, which may write the KV bucket `bucket`, or all buckets of its account if that is `*`.
 *
 * It lacks `allowResponses`, because the broker would keep a permission for each request, and
 * nats-server 2.9 scans all of them repeatedly. It may instead publish to inboxes, and to `_R_.>`,
 * which carries the replies to requests from another account.
 */
export const nodeRole = (bucket: string): BrokerRole => ({
  publish: [
    ...CLUSTERS.flatMap(({ prefix }) =>
      below(prefix, 'p.>', 'raft.>', 'evt.>', 'admin.>', 'audit.>'),
    ),
    '_INBOX.>',
    '_R_.>',
    ...(bucket === '*' ? [] : bucketWriteSubjects(STATUS_BUCKET)),
    ...bucketWriteSubjects(bucket),
    ...['CREATE', 'MSG.NEXT', 'DELETE'].map(
      (verb) => `$JS.API.CONSUMER.${verb}.${streamOf(bucket)}.*`,
    ),
  ],
  subscribe: [
    ...CLUSTERS.flatMap((cluster) => [
      cluster.commands,
      cluster.commandsBy,
      ...readSubjects('*', cluster),
      cluster.reveals,
      ...below(cluster.prefix, 'admin.>', 'p.>', 'raft.>'),
    ]),
    '$SRV.>',
    NODE_INBOXES,
  ],
});

/**
 * A service of one namespace. It is denied the inboxes that receive the clear values of secret fields,
 * and those of the services of all namespaces, whose names are `inboxNames`.
 */
export const serviceRole = (namespace: string, inboxNames: readonly string[] = []): BrokerRole => ({
  publish: [production.command(namespace, '*'), ...readSubjects(namespace)],
  subscribe: [`_INBOX.${namespace}.>`, eventSubjects(namespace)],
  denySubscribe: ['reveal', ...inboxNames].map((name) => `_INBOX.${namespace}.${name}.>`),
  allowResponses: true,
});

/** The inbox tokens of the supplied roles, which follow the namespace as the name of a user does. */
export const RESERVED_INBOX_NAMES = ['reveal', 'router'];

/**
 * A service of all namespaces, including `_all`. No other login's inboxes may have `name` after the
 * namespace. With `_INBOX.*.>`, the service would receive all replies, including those with secrets.
 */
export const allNamespacesRole = (name: string): BrokerRole => ({
  publish: [production.commands, ...readSubjects('*')],
  subscribe: [`_INBOX.*.${name}.>`, eventSubjects('*')],
  allowResponses: true,
});

/** A user of one namespace whose name is recorded with each change. */
export const namedUserRole = (namespace: string, user: string): BrokerRole => ({
  publish: [production.commandBy(user, namespace, '*'), ...readSubjects(namespace)],
  subscribe: [`_INBOX.${namespace}.${user}.>`, eventSubjects(namespace)],
  allowResponses: true,
});

/** A reader of one kind, whose own queries are `queries`. */
export const routerRole = (
  namespace: string,
  kind: string,
  queries: readonly string[],
): BrokerRole => ({
  publish: [
    production.kindWatch(namespace, kind),
    ...queries.map((query) => production.query(namespace, query)),
  ],
  subscribe: [`_INBOX.${namespace}.router.>`],
  allowResponses: true,
});

/** A reader of the clear values of one kind's secret fields. */
export const secretReaderRole = (namespace: string, kind: string, user: string): BrokerRole => ({
  publish: [production.reveal(namespace, kind)],
  subscribe: [`_INBOX.${namespace}.reveal.${user}.>`],
});

/** A reader of one KV bucket and of the buckets' status. */
export function bucketReaderRole(bucket: string): BrokerRole {
  const stream = streamOf(bucket);
  return {
    publish: [
      '$JS.API.INFO',
      ...bucketGetSubjects(bucket),
      ...below('$JS.API.CONSUMER', `CREATE.${stream}`, `CREATE.${stream}.>`),
      ...below('$JS.API.CONSUMER', `INFO.${stream}.*`, `DELETE.${stream}.*`),
      // With `js_ack_fc_v2` (nats-server 2.14), a domain and an account hash precede the stream in
      // the subjects of flow control.
      ...below('$JS.FC', `${stream}.>`, `*.*.${stream}.>`),
      ...bucketGetSubjects(STATUS_BUCKET),
    ],
    subscribe: [`_INBOX_${bucket}.>`],
  };
}

/** Administration, service discovery and the audit feed. */
export const OPERATOR_ROLE: BrokerRole = {
  publish: [...CLUSTERS.map(({ prefix }) => `${prefix}.admin.>`), '$SRV.>'],
  subscribe: [OPERATOR_INBOXES, `${production.prefix}.audit.>`],
};

/** An operator who may also read and write the records of all namespaces, and reveal secrets. */
export const ADMIN_ROLE: BrokerRole = {
  publish: [
    ...OPERATOR_ROLE.publish,
    ...CLUSTERS.flatMap((cluster) => [
      cluster.commands,
      ...readSubjects('*', cluster),
      cluster.reveals,
      // `import` and `secret rotate` send their requests to the leaders.
      ...below(cluster.prefix, 'p.*.cmd', 'p.*.query'),
    ]),
  ],
  subscribe: ['_INBOX.>', `${production.prefix}.audit.>`],
  denySubscribe: [NODE_INBOXES],
  allowResponses: true,
};

/** The operations behind metactl's `backup`, `check` and `projection verify`. */
export const JOBS_ROLE: BrokerRole = {
  publish: below(
    `${production.prefix}.admin.*`,
    'backup.*',
    'bucket.list',
    'job.list',
    'job.show',
    'log.copies',
    'log.entries',
    'node.report',
    'partition.describe',
    'partition.marks',
    'projection.list',
    'projection.verifications',
    'projection.verify',
    'read-model.list',
    'reader.list',
    'secret.status',
  ),
  subscribe: [OPERATOR_INBOXES],
};

/** The subjects that the roles have gained since release 0.8, and that a file of that release lacks. */
export const SUBJECTS_ADDED_AFTER_0_8 = [`${production.prefix}.admin.*.read-model.list`];
