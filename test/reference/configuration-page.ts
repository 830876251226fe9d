import type { EnvironmentVariable } from '../../src/config/configuration.js';
import { defaultValueOf, isRequiredVariable } from '../../src/node/config-print.js';
import {
  SECRET_FILE_VARIABLES,
  secretVariableOf,
  type SecretFileVariable,
} from '../../src/config/secrets.js';
import { table } from './markdown.js';

const INTRODUCTION = `# Configuration

Every setting is an environment variable of \`metad serve\`, or a flag of the same name in
kebab case with or without \`metad-\` in front (\`--http-port 0\`, \`--nats-url nats://…\`),
or an entry of the file that \`METAD_CONFIG_FILE\` names (a mapping of variables, in YAML or
JSON). Flags win over the environment, the environment wins over the file. \`metad config print\`
shows what a node would run with, where each value is from, and every fault. A node that is
configured wrongly names every fault at once, a misspelt \`METAD_…\` variable among them, and
exits with code 1. An empty variable is one that is not set. A \`METAD_…\` variable that resembles
no setting has no effect, and is warned of.

This page is made from the schema: \`npm run docs\`.
`;

interface Setting {
  /** What it means, with its unit and bounds; a sentence fragment of markdown. */
  readonly meaning: string;
  /** What takes its place when it is not given, where the schema has no default. */
  readonly otherwise?: string;
}

/** Every variable, in the order of the schema: a variable without a row does not compile. */
const SETTINGS: Readonly<Record<Exclude<EnvironmentVariable, SecretFileVariable>, Setting>> = {
  METAD_CLUSTER: { meaning: "the cluster's name; nodes of another cluster are refused by name" },
  METAD_NODE: { meaning: "this node's name: 1 to 64 of `A-Z a-z 0-9 _ -`, unique in the cluster" },
  METAD_MEMBERS: {
    meaning:
      'initial members, `n1,n2,n3`: the same on every node, also on those that are added later; ' +
      'read until the node takes part, afterwards partition 0 rules',
    otherwise: 'this node alone',
  },
  METAD_ZONE: {
    meaning:
      'what fails together with this node, such as a rack or a data centre: the voters of a ' +
      'partition are spread over the zones',
  },
  METAD_DATA_DIR: {
    meaning: 'log, snapshots, archive; locked against a second process',
    otherwise: '`./data/<node>`',
  },
  METAD_PARTITIONS: { meaning: 'user partitions at bootstrap, 1 to 4,096' },
  NATS_URL: {
    meaning: 'the broker; several URLs with commas, `tls://…` where it must be encrypted',
  },
  NATS_CREDS: { meaning: 'path of a credentials file; read again at every reconnection' },
  NATS_NKEY: { meaning: 'path of an NKey seed file; read again at every reconnection' },
  NATS_TLS_CA: { meaning: "path of the authority that signed the broker's certificate" },
  NATS_TLS_CERT: { meaning: "path of this node's certificate for the broker; with its key" },
  NATS_TLS_KEY: { meaning: 'path of the key of `NATS_TLS_CERT`' },
  DATABASE_URL: {
    meaning: '`postgres://…`; empty: no SQL projections, look-ups by key still work',
  },
  DATABASE_SCHEMA: {
    meaning: "the tables' schema: a plain lower-case identifier",
    otherwise: '`metad`; `metad_<node>` where each node has its own tables',
  },
  METAD_TABLES: {
    meaning:
      'where `DATABASE_SCHEMA` is not set: `shared`: one schema for the cluster, whose rows are ' +
      'written once; `own`: one for each node, for nodes with a database each',
  },
  METAD_HTTP_HOST: {
    meaning:
      'where HTTP listens; elsewhere than on the loopback only with a tokens file or client ' +
      'certificates',
  },
  METAD_HTTP_PORT: { meaning: '0 picks a port and logs it' },
  METAD_PROBE_PORT: {
    meaning:
      '`/livez`, `/readyz`, `/startupz` and `/metrics` also here, where clients cannot take all ' +
      'connections; 0 picks a port and logs it',
    otherwise: '`METAD_HTTP_PORT` + 1,000; 0 where that is 0 or the sum above 65,535',
  },
  METAD_HTTP_CONNECTIONS_MAX: {
    meaning:
      'open connections of HTTP; one address gets a quarter of them: raise it where a proxy ' +
      'stands in front',
  },
  METAD_HTTP_HOSTS: {
    meaning:
      'further names that a request may be addressed to while HTTP listens on the loopback, for ' +
      'a reverse proxy; with commas',
  },
  METAD_HTTP_TOKENS_FILE: {
    meaning:
      'path of the tokens file (docs/guides/secure.md); read again on `SIGHUP` and when it changes',
  },
  METAD_HTTP_TLS_CERT: { meaning: 'path of the certificate for HTTPS; read again on `SIGHUP`' },
  METAD_HTTP_TLS_KEY: { meaning: 'path of its key' },
  METAD_HTTP_TLS_CA: { meaning: 'path of an authority: clients must show a certificate of it' },
  METAD_OIDC_ISSUER: {
    meaning:
      'the OpenID provider that people sign in with, as its tokens name it; needs the tokens ' +
      'file, whose `groups` say who may do what',
  },
  METAD_OIDC_CLIENT_ID: { meaning: 'what this cluster is to the provider: the audience of tokens' },
  METAD_OIDC_GROUPS_CLAIM: { meaning: 'where a token names the groups of its owner' },
  METAD_SUBJECT_PREFIX: { meaning: '1 to 4 subject tokens' },
  METAD_INBOX_PREFIX: {
    meaning:
      '`_INBOX.{namespace}`: a namespace is answered there alone (docs/guides/secure.md); else ' +
      '1 to 4 subject tokens below which clients may be answered besides `_INBOX…`',
  },
  METAD_NODE_SECRET: {
    meaning:
      'HMAC of node-to-node frames; warned of when missing or shorter than 16 characters; ' +
      'two with a comma while rotating, the first seals',
  },
  METAD_HEARTBEAT_MS: { meaning: 'how often a leader is heard, 10 to 60,000' },
  METAD_ELECTION_MS: {
    meaning: 'silence after which an election begins; three heartbeats at least',
  },
  METAD_SNAPSHOT_ENTRIES: {
    meaning:
      'applied entries before a partition writes its next snapshot; it waits longer while its ' +
      'log is smaller than the last one',
  },
  METAD_REPLAY_ENTRIES: {
    meaning:
      'entries behind all snapshots from which on a second thread applies half of them when the ' +
      'node starts; 0: never',
  },
  METAD_ARCHIVE: {
    meaning:
      'what happens to entries that leave the log: `keep`, `off`, or a duration such as `30d`',
  },
  METAD_EVENT_FEED: {
    meaning:
      '`off`: no plain events are published on `evt.>`, which makes commands cheaper. Watches ' +
      'and tables do not need them. The same on all nodes',
  },
  METAD_LEADERS: {
    meaning:
      '`together`: one node leads all partitions for as long as it has time, which costs the ' +
      'cluster less; `apart`: always spread over the nodes, also where only one says so',
  },
  METAD_LEVEL: {
    meaning:
      'who raises the feature level after an upgrade (docs/guides/upgrade.md): `manual`: ' +
      '`metactl cluster level --raise`; `auto`: the cluster itself, when all members have known ' +
      'the new one for a day. The same on all nodes',
  },
  METAD_TRACING: {
    meaning: '`on` (to `http://127.0.0.1:4318` without an endpoint) or `off`',
  },
  METAD_TRACE_RATIO: {
    meaning:
      "part of the commands that are traced, 0 to 1; a caller's `traceparent` decides for itself",
  },
  OTEL_EXPORTER_OTLP_ENDPOINT: {
    meaning: 'where traces go, `http://collector:4318`; naming it switches tracing on',
  },
  METAD_LOG_LEVEL: {
    meaning:
      '`trace`, `debug`, `info`, `warn`, `error`, `fatal`, `silent`; the line `ready` is written ' +
      'at each of them; JSON lines on standard output, lines for ' +
      'people where that is a terminal; `metactl node log-level` changes it while the node runs',
  },
  METAD_AUDIT_MAX: {
    meaning:
      'rows of the audit table for each of administrative acts, refused commands and refused ' +
      'access; the oldest go first',
  },
  METAD_AUDIT_FEED: {
    meaning:
      '`on`: each row of the audit is also published as it is stored, on ' +
      '`<METAD_SUBJECT_PREFIX>.audit.<node>.<kind>` (docs/guides/secure.md)',
  },
  METAD_MEMORY_MAX: {
    meaning:
      'memory that the process may use, such as `2GiB`, from `320MiB` on: when a fifth of it is ' +
      'left, or 128 MiB, no record may grow. The same on all nodes',
    otherwise: "the container's limit, else the machine's memory",
  },
  METAD_REQUEST_BYTES_MAX: {
    meaning:
      'bytes of a request, 1,024 to 1,000,000 (the broker takes 1 MiB); a larger one is ' +
      '`TOO_LARGE`',
  },
  METAD_PARTITION_IN_FLIGHT_MAX: {
    meaning: 'commands in flight in one partition that this node leads; the next is `OVERLOADED`',
  },
  METAD_NODE_IN_FLIGHT_MAX: {
    meaning: 'commands in flight in all partitions that this node leads; likewise',
  },
};

/** docs/reference/configuration.md. */
export function configurationPage(): string {
  const rows = (Object.keys(SETTINGS) as (keyof typeof SETTINGS)[]).map((variable) => {
    const { meaning, otherwise } = SETTINGS[variable];
    const fallback = defaultValueOf(variable);
    const byDefault = fallback === null ? (otherwise ?? '–') : `\`${fallback}\``;
    return [`\`${variable}\``, isRequiredVariable(variable) ? 'required' : byDefault, meaning];
  });
  const files = SECRET_FILE_VARIABLES.map((file) => {
    const again =
      file === 'METAD_NODE_SECRET_FILE'
        ? 'read again when it changes'
        : 'who the node is there is read again for every connection';
    return [
      `\`${file}\``,
      '–',
      `path of a file with \`${secretVariableOf(file)}\`, in its place; ${again}`,
    ];
  });
  return `${INTRODUCTION}\n${table(['variable', 'default', 'meaning'], [...rows, ...files])}\n`;
}
