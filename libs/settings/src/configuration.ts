import {
  replyInboxPrefixForNamespace,
  DEFAULT_API_LIMITS,
  INVALID_NAME_MESSAGE,
  NAME_PATTERN,
  parseGatheredNamespaces,
} from '@metad/contract';
import {
  asNodeName,
  DURATION_PATTERN,
  isBrokerUrl,
  parseByteSize,
  parseDuration,
  splitBrokerUrls,
} from '@metad/foundation';
import { isLoopback, isHttpsOrLoopbackUrl } from './loopback.js';
import { z } from 'zod';
import { createSecretReader, SECRET_FILE_VARIABLES, type SecretFileVariable } from './secrets.js';
import { misspeltVariables } from './unknown-variables.js';

/** The validated settings of a node. docs/reference/configuration.md describes them. */
export type Configuration = Readonly<ReturnType<typeof toConfiguration>>;
export type HttpSettings = Configuration['http'];
export type NatsSettings = Configuration['nats'];

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

/** The maximum number of user partitions. Only a cluster of release 0.1 can have so many. */
export const PARTITIONS_MAX = 16_384;
export const NEW_CLUSTER_PARTITIONS_MAX = 4_096;
export const DEFAULT_PARTITIONS = 8;
export const removedClustersMax = 256;

const token = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);
const list = z.string().transform((text) => text.split(',').map((part) => part.trim()));
const onOrOff = z.enum(['on', 'off'], { error: 'must be on or off' });

const integer = (low: number, high: number) =>
  z.coerce.number(`must be a whole number`).int('must be a whole number').min(low).max(high);
export const durationSchema = z.string().regex(DURATION_PATTERN).transform(parseDuration);
/** The cluster records the time of a continuous backup only once a minute. */
const backupMaxAgeMsMin = 120_000;
const backupAgeRule = 'must be a duration of at least 2m, such as 26h, or none';
/** Without server modules, a stop with the longest delay ends within the minute that systemd allows. */
const stopDelayMsMax = 30_000;
const stopDelayRule = 'must be a duration of at most 30s, such as 5s';
const memoryMin = 320 * 1024 * 1024;
const memoryRule = 'must be a size of at least 320MiB, such as 2GiB';
const optional = z.string().optional();
const brokers = 'must be a comma-separated list of NATS URLs, such as nats://127.0.0.1:4222';
const brokerUrls = z
  .string()
  .transform(splitBrokerUrls)
  .refine((urls) => urls.every(isBrokerUrl), brokers);
const secretFiles = Object.fromEntries(
  SECRET_FILE_VARIABLES.map((variable) => [variable, optional]),
) as Record<SecretFileVariable, typeof optional>;
const gatheredNamespaces = z.string().superRefine((text, context) => {
  try {
    parseGatheredNamespaces(text);
  } catch (error) {
    context.addIssue((error as SyntaxError).message);
  }
});
const archive = z.union([z.enum(['keep', 'off']), durationSchema], {
  error: 'must be keep, off or a duration such as 30d',
});

/** A node that ignored `METAD_FORM=flat` would change its answers and its schema without notice. */
const FLAT_FORM_REFUSAL =
  'must be "nested" or unset, because the flat form no longer exists. Port the programs that need ' +
  'it and remove METAD_FORM. To keep the schemas that the flat form used by default, set ' +
  'METAD_TABLES=own (see changelog/upgrading-before-0.11.md#the-flat-form)';

/**
 * The validation schema and default value of each environment variable. Empty variables are treated
 * as unset before validation.
 */
export const environmentSchema = z.object({
  METAD_CLUSTER: token.default('metad'),
  METAD_NODE: token,
  METAD_MEMBERS: list.pipe(z.array(token).min(1).max(15)).optional(),
  METAD_ZONE: token.optional(),
  METAD_DATA_DIR: optional,
  METAD_IGNORE_RESTORE: onOrOff.default('off'),
  METAD_FOUNDING_GUARD: onOrOff.default('on'),
  METAD_REMOVED_CLUSTERS: list.pipe(z.array(z.string().max(64)).max(removedClustersMax)).optional(),
  METAD_NOT_ADMITTED_EXIT_CODE: integer(1, 125).default(1),
  METAD_PARTITIONS: integer(1, PARTITIONS_MAX).default(DEFAULT_PARTITIONS),
  METAD_GATHERED_NAMESPACES: gatheredNamespaces.optional(),
  METAD_REPLICAS: z
    .enum(['all', '3', '5'], { error: 'must be all, 3 or 5' })
    .transform((text) => (text === 'all' ? text : (Number(text) as 3 | 5)))
    .default('all'),
  NATS_URL: brokerUrls,
  NATS_CREDS: optional,
  NATS_NKEY: optional,
  NATS_TLS_CA: optional,
  NATS_TLS_CERT: optional,
  NATS_TLS_KEY: optional,
  NATS_TLS_HANDSHAKE_FIRST: onOrOff.default('off'),
  NATS_TLS_STRICT_HOST: onOrOff.default('on'),
  METAD_BUCKET_NATS_URL: brokerUrls.optional(),
  METAD_BUCKET_NATS_CREDS: optional,
  METAD_BUCKET_DOMAIN: token.optional(),
  DATABASE_URL: z
    .string()
    .regex(/^postgres(ql)?:\/\//, 'must begin with postgres:// or postgresql://')
    .optional(),
  DATABASE_SCHEMA: z
    .string()
    .regex(/^[a-z_][a-z0-9_]{0,62}$/, 'must be a plain lower-case SQL identifier')
    .optional(),
  METAD_TABLES: z.enum(['own', 'shared'], { error: 'must be "own" or "shared"' }).default('shared'),
  METAD_WHOLE_READS: onOrOff.default('on'),
  METAD_FORM: z.enum(['nested'], { error: FLAT_FORM_REFUSAL }).optional(),
  METAD_HTTP_HOST: z.string().default('127.0.0.1'),
  METAD_HTTP_PORT: integer(0, 65_535).default(8080),
  METAD_PROBE_PORT: integer(0, 65_535).optional(),
  METAD_HTTP_CONNECTIONS_MAX: integer(4, 65_536).default(1_024),
  METAD_STOP_DELAY: z
    .string()
    .transform((text) => (text === '0' ? 0 : parseDuration(text)))
    .pipe(z.number(stopDelayRule).max(stopDelayMsMax, stopDelayRule))
    .default(0),
  METAD_HTTP_HOSTS: list.pipe(z.array(z.string().min(1)).max(32)).optional(),
  METAD_HTTP_ANONYMOUS: onOrOff.default('off'),
  METAD_HTTP_TOKENS_FILE: optional,
  METAD_HTTP_TLS_CERT: optional,
  METAD_HTTP_TLS_KEY: optional,
  METAD_HTTP_TLS_CA: optional,
  METAD_OIDC_ISSUER: z.string().refine(isHttpsOrLoopbackUrl, 'must be an https URL').optional(),
  METAD_OIDC_CLIENT_ID: z.string().max(256).optional(),
  METAD_OIDC_AUDIENCES: list
    .pipe(z.array(z.string().min(1, 'must not contain an empty audience').max(256)).max(32))
    .optional(),
  METAD_OIDC_GROUPS_CLAIM: z.string().max(256).default('groups'),
  METAD_OIDC_OFFLINE_ACCESS: onOrOff.default('off'),
  METAD_OIDC_DISCOVERY_TOKEN_FILE: optional,
  METAD_SUBJECT_PREFIX: z
    .string()
    .regex(
      /^[A-Za-z0-9_-]{1,32}(\.[A-Za-z0-9_-]{1,32}){0,3}$/,
      'must be a NATS subject of 1 to 4 dot-separated tokens',
    )
    .default('metad.v1'),
  METAD_INBOX_PREFIX: z
    .string()
    .regex(
      /^[A-Za-z0-9_-]{1,32}(\.[A-Za-z0-9_-]{1,32}){0,3}(\.\{namespace\})?$/,
      'must be a NATS subject of 1 to 4 dot-separated tokens, and may end with .{namespace}',
    )
    .optional(),
  METAD_NODE_SECRET: list
    .pipe(z.array(z.string().min(1, 'must not contain an empty secret')).max(2))
    .optional(),
  METAD_ALLOW_SAMPLE_SECRET: onOrOff.default('off'),
  METAD_FIELD_KEYS_FILE: optional,
  METAD_EVENT_FEED: onOrOff.default('on'),
  METAD_WATCH_KINDS: onOrOff.default('off'),
  METAD_LEADERS: z
    .enum(['together', 'apart'], { error: 'must be "together" or "apart"' })
    .default('together'),
  METAD_LEADER_ZONES: list.pipe(z.array(token).max(15)).optional(),
  METAD_AVOID_SLOW_NODE: onOrOff.default('on'),
  METAD_HEARTBEAT_MS: integer(10, 60_000).default(100),
  METAD_ELECTION_MS: integer(50, 600_000).default(1000),
  METAD_SNAPSHOT_ENTRIES: integer(1, 100_000_000).default(10_000),
  METAD_SEGMENT_BYTES: integer(4 * 1024 ** 2, 64 * 1024 ** 2).default(64 * 1024 ** 2),
  METAD_REPLAY_ENTRIES: integer(0, 100_000_000).default(50_000),
  METAD_ARCHIVE: archive.default('keep'),
  METAD_BACKUP_MAX_AGE: z
    .string()
    .transform((text) => (text === 'none' ? text : parseDuration(text)))
    .pipe(
      z.union([z.literal('none'), z.number().min(backupMaxAgeMsMin, backupAgeRule)], backupAgeRule),
    )
    .optional(),
  METAD_LEVEL: z.enum(['manual', 'auto'], { error: 'must be manual or auto' }).default('manual'),
  METAD_TRACING: onOrOff.optional(),
  METAD_TRACE_RATIO: z.coerce.number('must be a number').min(0).max(1).default(1),
  OTEL_EXPORTER_OTLP_ENDPOINT: z
    .url({ protocol: /^https?$/, error: 'must be an http URL' })
    .optional(),
  METAD_LOG_LEVEL: z.enum(LOG_LEVELS).default('info'),
  METAD_AUDIT_MAX: integer(100, 10_000_000).default(100_000),
  METAD_AUDIT_FEED: onOrOff.default('off'),
  METAD_MEMORY_MAX: z
    .string()
    .transform(parseByteSize)
    .pipe(z.number(memoryRule).min(memoryMin, memoryRule))
    .optional(),
  METAD_REQUEST_BYTES_MAX: integer(1_024, 1_000_000).default(DEFAULT_API_LIMITS.requestBytesMax),
  METAD_PARTITION_IN_FLIGHT_MAX: integer(1, 65_536).default(
    DEFAULT_API_LIMITS.inFlightPerPartitionMax,
  ),
  METAD_NODE_IN_FLIGHT_MAX: integer(1, 262_144).default(DEFAULT_API_LIMITS.inFlightPerNodeMax),
  METAD_FAIR_WINDOW: integer(0, 65_536).default(32),
  ...secretFiles,
});

export type EnvironmentVariable = keyof typeof environmentSchema.shape;

export interface ConfigurationProblem {
  readonly variable: string;
  readonly reason: string;
}

/** An error that lists all problems of a configuration, each with its variable. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError';
  constructor(readonly faults: readonly ConfigurationProblem[]) {
    super(faults.map((fault) => `${fault.variable}: ${fault.reason}`).join('; '));
  }
}

/**
 * Reads and validates the environment. Throws one ConfigurationError that lists all invalid values,
 * conflicting variables and misspelt variable names.
 */
export function readConfiguration(environment: NodeJS.ProcessEnv): Configuration {
  const { values, faults } = parseEnvironmentVariables(environment);
  const all = [
    ...faults,
    ...findConflicts(values),
    ...misspeltVariables(environment, Object.keys(environmentSchema.shape)),
  ];
  if (all.length > 0) throw new ConfigurationError(all);
  return toConfiguration(values as Environment);
}

/**
 * Reads only the cluster name, node name, members and data directory, for commands that work on a
 * stopped node.
 */
export function readNodeIdentityAndDataDirectory(
  environment: NodeJS.ProcessEnv,
): NodeIdentityAndDataDirectory {
  const { values, faults } = parseEnvironmentVariables(environment);
  const concerned = [...faults, ...findConflicts(values)].filter(({ variable }) =>
    LOCATION_VARIABLES.includes(variable),
  );
  if (concerned.length > 0) throw new ConfigurationError(concerned);
  return locationOf(values as Environment);
}

type Environment = z.infer<typeof environmentSchema>;

/**
 * Returns a variable's value, or undefined if it is unset or blank. Compose files and Helm charts
 * often leave variables empty.
 */
export function readNonEmptyEnvVariable(
  environment: NodeJS.ProcessEnv,
  variable: string,
): string | undefined {
  const text = environment[variable];
  return text === undefined || text.trim() === '' ? undefined : text;
}

/** Validates each variable separately, so that one error does not hide another. */
export function parseEnvironmentVariables(environment: NodeJS.ProcessEnv): {
  readonly values: Partial<Environment>;
  readonly faults: readonly ConfigurationProblem[];
} {
  const values: Record<string, unknown> = {};
  const faults: ConfigurationProblem[] = [];
  for (const [variable, schema] of Object.entries(environmentSchema.shape)) {
    const given = readNonEmptyEnvVariable(environment, variable);
    const parsed = schema.safeParse(given);
    if (parsed.success) values[variable] = parsed.data;
    else {
      const { issues } = parsed.error;
      const reasons = issues.map(({ message }) => (given === undefined ? 'is required' : message));
      for (const reason of new Set(reasons)) faults.push({ variable, reason });
    }
  }
  return { values: values, faults };
}

const problemOf = (variable: EnvironmentVariable, reason: string): ConfigurationProblem => ({
  variable,
  reason,
});

/**
 * Finds environment variables whose values conflict with each other. Variables that have already
 * failed their own validation are skipped.
 */
function* findConflicts(env: Partial<Environment>): Generator<ConfigurationProblem> {
  const { METAD_ELECTION_MS: election, METAD_HEARTBEAT_MS: heartbeat } = env;
  const members = env.METAD_MEMBERS ?? [];
  if (new Set(members).size !== members.length) {
    yield problemOf('METAD_MEMBERS', 'must not name a node twice');
  }
  if (election !== undefined && heartbeat !== undefined && election < heartbeat * 3) {
    const reason = `must be at least three heartbeats (METAD_HEARTBEAT_MS is ${heartbeat})`;
    yield problemOf('METAD_ELECTION_MS', reason);
  }
  if (typeof env.METAD_REPLICAS === 'number' && env.METAD_TABLES === 'own') {
    const reason =
      "needs METAD_TABLES=shared, because a node's own tables would lack the partitions that " +
      'the node does not hold (replicas-need-shared-tables)';
    yield problemOf('METAD_REPLICAS', reason);
  }
  for (const prefix of ['NATS_TLS', 'METAD_HTTP_TLS'] as const) {
    if ((env[`${prefix}_CERT`] === undefined) === (env[`${prefix}_KEY`] === undefined)) continue;
    yield problemOf(`${prefix}_CERT`, `must be given together with ${prefix}_KEY`);
  }
  const { METAD_INBOX_PREFIX, METAD_SUBJECT_PREFIX: own = '' } = env;
  const inboxes = METAD_INBOX_PREFIX && replyInboxPrefixForNamespace(METAD_INBOX_PREFIX, null);
  if (inboxes !== undefined && (isUnder(inboxes, own) || isUnder(own, inboxes))) {
    yield problemOf('METAD_INBOX_PREFIX', `must not overlap with METAD_SUBJECT_PREFIX (${own})`);
  }
  if (env.NATS_CREDS !== undefined && env.NATS_NKEY !== undefined) {
    yield problemOf('NATS_CREDS', 'cannot be used together with NATS_NKEY');
  }
  if (env.METAD_PROBE_PORT !== 0 && env.METAD_PROBE_PORT === env.METAD_HTTP_PORT) {
    yield problemOf('METAD_PROBE_PORT', 'must differ from METAD_HTTP_PORT');
  }
  // HTTP may listen only on a loopback address, unless callers must authenticate.
  const { METAD_HTTP_HOST: host = '127.0.0.1', METAD_HTTP_TLS_CA: ca } = env;
  if (ca !== undefined && env.METAD_HTTP_TLS_CERT === undefined) {
    yield problemOf('METAD_HTTP_TLS_CA', 'needs METAD_HTTP_TLS_CERT and METAD_HTTP_TLS_KEY');
  }
  const { METAD_OIDC_ISSUER: issuer, METAD_OIDC_CLIENT_ID: clientId } = env;
  if ('METAD_OIDC_ISSUER' in env && (issuer === undefined) !== (clientId === undefined)) {
    yield problemOf('METAD_OIDC_ISSUER', 'must be given together with METAD_OIDC_CLIENT_ID');
  }
  if (issuer !== undefined && env.METAD_HTTP_TOKENS_FILE === undefined) {
    yield problemOf(
      'METAD_OIDC_ISSUER',
      'needs METAD_HTTP_TOKENS_FILE, which assigns the roles of users',
    );
  }
  if (!isLoopback(host) && env.METAD_HTTP_TOKENS_FILE === undefined && ca === undefined) {
    const reason =
      `${host} can be reached from other machines: set METAD_HTTP_TOKENS_FILE, or ` +
      'METAD_HTTP_TLS_CERT, _KEY and _CA to require client certificates';
    yield problemOf('METAD_HTTP_HOST', reason);
  }
}

const isUnder = (subject: string, prefix: string): boolean =>
  `${subject}.`.startsWith(`${prefix}.`);

/**
 * Returns the default PostgreSQL schema: one for the whole cluster if tables are shared, or else
 * one per node.
 */
export const defaultDatabaseSchema = (tables: 'own' | 'shared', node: string): string =>
  tables === 'shared' ? 'metad' : `metad_${node.toLowerCase().replaceAll('-', '_')}`;

export const defaultDataDirectory = (node: string): string => `./data/${node}`;

const LOCATION_VARIABLES = ['METAD_CLUSTER', 'METAD_NODE', 'METAD_MEMBERS', 'METAD_DATA_DIR'];
export type NodeIdentityAndDataDirectory = Readonly<ReturnType<typeof locationOf>>;

const locationOf = (env: Environment) => ({
  cluster: env.METAD_CLUSTER,
  node: asNodeName(env.METAD_NODE),
  members: (env.METAD_MEMBERS ?? [env.METAD_NODE]).map(asNodeName).sort(),
  dataDir: env.METAD_DATA_DIR ?? defaultDataDirectory(env.METAD_NODE),
});

function toConfiguration(env: Environment) {
  const place = locationOf(env);
  const schema = env.DATABASE_SCHEMA ?? defaultDatabaseSchema(env.METAD_TABLES, place.node);
  return {
    ...place,
    guardsFounding: env.METAD_FOUNDING_GUARD === 'on',
    /** The incarnation ids of the clusters whose tables the founding guard ignores. */
    removedClusters: env.METAD_REMOVED_CLUSTERS ?? [],
    ignoresRestore: env.METAD_IGNORE_RESTORE === 'on',
    zone: env.METAD_ZONE ?? null,
    partitions: env.METAD_PARTITIONS,
    /** The valid text of the setting for a new cluster, or null if it is not set. */
    gatheredNamespaces: env.METAD_GATHERED_NAMESPACES ?? null,
    /** The replication factor of a new cluster. An existing cluster stores its own factor. */
    replicas: env.METAD_REPLICAS,
    tables: env.METAD_TABLES,
    nats: natsSettings(env),
    buckets: { nats: bucketNatsSettings(env), domain: env.METAD_BUCKET_DOMAIN ?? null },
    database: databaseOf(env, schema),
    http: httpSettings(env),
    /** How long the node goes on serving after a stop signal, while it reports that it is not ready. */
    stopDelayMs: env.METAD_STOP_DELAY,
    subjectPrefix: env.METAD_SUBJECT_PREFIX,
    nodeSecrets: env.METAD_NODE_SECRET ?? [],
    nodeSecretFile: env.METAD_NODE_SECRET_FILE ?? null,
    allowsSampleSecret: env.METAD_ALLOW_SAMPLE_SECRET === 'on',
    fieldKeysFile: env.METAD_FIELD_KEYS_FILE ?? null,
    hasEventFeed: env.METAD_EVENT_FEED === 'on',
    servesKindWatches: env.METAD_WATCH_KINDS === 'on',
    leaders: env.METAD_LEADERS,
    /** The zones whose nodes lead while they can, or null if all nodes are equal. */
    leaderZones: env.METAD_LEADER_ZONES ?? null,
    avoidsSlowNode: env.METAD_AVOID_SLOW_NODE === 'on',
    hasWholeReads: env.METAD_WHOLE_READS === 'on',
    heartbeatMs: env.METAD_HEARTBEAT_MS,
    electionMs: env.METAD_ELECTION_MS,
    segmentBytes: env.METAD_SEGMENT_BYTES,
    snapshotEntries: env.METAD_SNAPSHOT_ENTRIES,
    /**
     * If at least this many log entries must be replayed at startup, a worker thread shares the
     * work. 0 disables the worker thread.
     */
    replayEntries: env.METAD_REPLAY_ENTRIES,
    /**
     * How long archived log entries are retained: `keep` (forever), `off`, or a number of
     * milliseconds.
     */
    archive: env.METAD_ARCHIVE,
    /** The age above which the latest backup is overdue, or null if backups are not expected. */
    backupMaxAgeMs: env.METAD_BACKUP_MAX_AGE ?? null,
    /** Whether the feature level is raised by an operator (`manual`) or automatically (`auto`). */
    levelRaise: env.METAD_LEVEL,
    logLevel: env.METAD_LOG_LEVEL,
    /**
     * The tracing settings, or null if tracing is off, in which case OpenTelemetry is not loaded.
     */
    tracing: tracingOf(env),
    audit: { rowsMax: env.METAD_AUDIT_MAX, isSentOn: env.METAD_AUDIT_FEED === 'on' },
    /** The memory limit in bytes, or null to use the limit of the container or the machine. */
    memoryMax: env.METAD_MEMORY_MAX ?? null,
    /**
     * Limits on the requests that this node accepts. Limits that affect the result of applying a
     * command are not configured here, because all replicas must use the same values.
     */
    fairWindow: env.METAD_FAIR_WINDOW,
    notAdmittedExitCode: env.METAD_NOT_ADMITTED_EXIT_CODE,
    limits: {
      requestBytesMax: env.METAD_REQUEST_BYTES_MAX,
      inFlightPerPartitionMax: env.METAD_PARTITION_IN_FLIGHT_MAX,
      inFlightPerNodeMax: env.METAD_NODE_IN_FLIGHT_MAX,
    },
  };
}

function natsSettings(env: Environment) {
  return {
    servers: env.NATS_URL,
    /**
     * A function that rereads NATS_URL_FILE, so that rotated credentials take effect. Null if
     * NATS_URL_FILE is not set.
     */
    latest: env.NATS_URL_FILE === undefined ? null : createSecretReader(env.NATS_URL_FILE),
    /**
     * An additional NATS subject prefix, besides `_INBOX`, under which clients may receive
     * replies. The prefix may end with the placeholder `{namespace}`. Null if none is configured.
     */
    inboxPrefix: env.METAD_INBOX_PREFIX ?? null,
    credsFile: env.NATS_CREDS ?? null,
    nkeyFile: env.NATS_NKEY ?? null,
    tls: {
      ca: env.NATS_TLS_CA ?? null,
      cert: env.NATS_TLS_CERT ?? null,
      key: env.NATS_TLS_KEY ?? null,
      handshakeFirst: env.NATS_TLS_HANDSHAKE_FIRST === 'on',
      strictHost: env.NATS_TLS_STRICT_HOST === 'on',
    },
  };
}

/** The connection of the buckets has the node's settings, unless it has its own URL or credentials. */
function bucketNatsSettings(env: Environment): ReturnType<typeof natsSettings> {
  const { METAD_BUCKET_NATS_URL: url, METAD_BUCKET_NATS_CREDS: creds } = env;
  if (url === undefined && creds === undefined) return natsSettings(env);
  return natsSettings({
    ...env,
    ...(url && { NATS_URL: url, NATS_URL_FILE: env.METAD_BUCKET_NATS_URL_FILE }),
    NATS_CREDS: creds,
    NATS_NKEY: undefined,
  });
}

function databaseOf({ DATABASE_URL: url, DATABASE_URL_FILE: file }: Environment, schema: string) {
  if (url === undefined) return null;
  return { url: file === undefined ? url : createSecretReader(file), schema };
}

/**
 * Returns the tracing settings. Tracing is on if METAD_TRACING is on, or if it is unset and an OTLP
 * endpoint is configured.
 */
export interface TracingSettings {
  /** Base URL of the OTLP receiver, such as `http://collector:4318`. */
  readonly endpoint: string;
  /**
   * Fraction of commands that are sampled, from 0 to 1. A caller's own sampling decision takes
   * precedence.
   */
  readonly ratio: number;
}

function tracingOf(env: Environment): TracingSettings | null {
  const { METAD_TRACING: wish, OTEL_EXPORTER_OTLP_ENDPOINT: endpoint } = env;
  if (wish === 'off' || (wish === undefined && endpoint === undefined)) return null;
  return { endpoint: endpoint ?? 'http://127.0.0.1:4318', ratio: env.METAD_TRACE_RATIO };
}

function openIdSettings(env: Environment) {
  const { METAD_OIDC_ISSUER: issuer, METAD_OIDC_CLIENT_ID: clientId } = env;
  if (issuer === undefined || clientId === undefined) return null;
  return {
    issuer,
    clientId,
    audiences: env.METAD_OIDC_AUDIENCES ?? [],
    groupsClaim: env.METAD_OIDC_GROUPS_CLAIM,
    requestsOfflineAccess: env.METAD_OIDC_OFFLINE_ACCESS === 'on',
    discoveryTokenFile: env.METAD_OIDC_DISCOVERY_TOKEN_FILE ?? null,
  };
}

function httpSettings(env: Environment) {
  const { METAD_HTTP_TLS_CERT: cert, METAD_HTTP_TLS_KEY: key, METAD_HTTP_TLS_CA: ca } = env;
  const { METAD_HTTP_PORT: port } = env;
  return {
    host: env.METAD_HTTP_HOST,
    port,
    probePort: env.METAD_PROBE_PORT ?? (port === 0 || port > 64_535 ? 0 : port + 1_000),
    connectionsMax: env.METAD_HTTP_CONNECTIONS_MAX,
    /** Host names that requests may use in addition to the loopback names. */
    hosts: env.METAD_HTTP_HOSTS ?? [],
    allowsAnonymous: env.METAD_HTTP_ANONYMOUS === 'on',
    tokensFile: env.METAD_HTTP_TOKENS_FILE ?? null,
    /** The OpenID Connect provider that authenticates users, or null if there is none. */
    openId: openIdSettings(env),
    /**
     * Paths of the TLS files, or null for plain HTTP. If `ca` is set, clients must present a
     * certificate that it has signed.
     */
    tls: cert === undefined || key === undefined ? null : { cert, key, ca: ca ?? null },
  };
}
