/**
 * A set-up is a description and its secrets, which its folder keeps in `setup.yaml` and `secrets.yaml`.
 * Every other file of the folder is derived from them. This module defines the format of both files.
 */
import { z } from 'zod';
import { BROKER_FORMS } from './broker-file.js';
import { ownBrokerEntriesSchema } from './broker-own-entries.js';

const loginsMax = 256;

/** Variables that the operator adds to an environment file. Null removes a derived one. */
const ownSettings = z
  .record(
    z.string().regex(/^[A-Za-z_]\w*$/, 'must be the name of a variable'),
    z.union([z.string(), z.number(), z.boolean()]).transform(String).nullable(),
  )
  // YAML reads a map whose last line was deleted as null.
  .nullish()
  .transform((settings) => settings ?? {});
const ownObject = z.record(z.string(), z.unknown());

const nodeSchema = z.strictObject({
  name: z.string(),
  /** The name or IP address of the node's machine. An IPv6 address has no brackets. */
  host: z.string(),
  httpPort: z.int(),
  /** Kubernetes ignores the `settings` and `jobSettings` of a single node. */
  settings: ownSettings,
  jobSettings: ownSettings,
});

const applicationSchema = z.strictObject({
  name: z.string(),
  namespace: z.string(),
  /** The application's NATS account, or null for that of the nodes. */
  account: z.string().nullable().default(null),
  /** Lets the application use all namespaces. `namespace` is then its home. */
  allNamespaces: z.boolean().optional(),
  settings: ownSettings,
});

/** PEM text, `public` for the public authorities, or null to use `ca`. */
const authority = z.string().nullable().default(null);

/** A field that a flag sets has that flag's name. */
export const descriptionSchema = z.strictObject({
  format: z.literal(1, 'must be 1; a later release of metad may have written this folder'),
  /** The install scripts refuse to replace files that have another id. */
  id: z.string().regex(/^[\da-f]{16}$/),
  target: z.enum(['systemd', 'kubernetes']),
  /** The prefix of all paths on the nodes' machines, without a final slash. It is usually empty. */
  root: z.string(),
  nodes: z.array(nodeSchema),
  /** The nodes that formed the cluster. METAD_MEMBERS must keep this value when nodes are added. */
  initialMembers: z.array(z.string()).min(1),
  /** The namespace of the contexts of `metactl`. */
  namespace: z.string(),
  /** Each URL has a scheme and no credentials. */
  broker: z.array(z.string()).min(1),
  brokerForm: z.enum(BROKER_FORMS),
  strictBrokerHost: z.boolean(),
  /** A URL without a password. */
  database: z.string(),
  /** The role with which the printed `psql` commands log in. */
  databaseAdmin: z.string().optional(),
  /** An absolute path, or a URL that begins with `s3://`. */
  backup: z.string(),
  /** The node whose machine runs the backups and verifications. Without it, the operator enables their timers. */
  jobsNode: z.string().optional(),
  backupMaxAge: z.string().nullable(),
  foundingGuard: z.boolean().default(false),
  /** The account of an application that is added without one. */
  clientAccount: z.string().nullable(),
  /** The application whose login is in `application.env`. */
  applicationUser: z.string(),
  applications: z.array(applicationSchema).max(loginsMax),
  buckets: z.array(z.string()).max(loginsMax),
  settings: ownSettings,
  jobSettings: ownSettings,
  /** The operator's own entries of the nodes' tokens file. */
  access: z
    .strictObject({ tokens: z.array(ownObject), groups: z.array(ownObject) })
    .partial()
    .default({}),
  brokerEntries: ownBrokerEntriesSchema.prefault({}),
  chartValues: ownObject.default({}),
  ca: z.string().nullable(),
  brokerCa: authority,
  databaseCa: authority,
  httpsCa: authority,
});

/** The first value is in use. A second one is valid too, while the secret is rotated. */
const inRotation = <Value extends z.ZodType>(value: Value) => z.tuple([value], value);
const secret = z.string().regex(/^\P{Cc}+$/u, 'must be one line of text');
const seed = z.string().regex(/^SU[A-Z2-7]{56}$/, 'must be the seed of a user NKey');
const logins = z.record(z.string(), inRotation(z.strictObject({ user: secret, password: secret })));

export const secretsSchema = z.strictObject({
  'node-secret': inRotation(secret),
  'node-key': inRotation(seed),
  'admin-key': inRotation(seed),
  'jobs-key': inRotation(seed),
  'admin-token': inRotation(secret),
  'prometheus-token': inRotation(secret),
  'database-password': secret,
  /** The oldest key comes first. */
  'field-keys': z.array(secret).min(1),
  /** The logins at the broker, by names such as `application:billing` and `bucket:sites`. */
  logins,
  /** The last step of each unfinished rotation. */
  rotations: z.record(z.string(), z.int()),
  /** The PEM texts with which all nodes serve HTTPS. */
  https: z.strictObject({ cert: z.string(), key: z.string() }).nullable(),
});

export type Description = z.infer<typeof descriptionSchema>;
export type SetupSecrets = z.infer<typeof secretsSchema>;
export type SetupNode = Description['nodes'][number];
export type OwnSettings = Description['settings'];

export interface Setup extends Description {
  /** The absolute path of the folder. */
  folder: string;
  secrets: SetupSecrets;
}

export const SERVERS = ['broker', 'database', 'https'] as const;
export const PUBLIC_AUTHORITIES = 'public';

/** Returns the private authorities of a server's certificate, with the name of their file on the nodes. */
export function authorityOf(
  description: Description,
  server: (typeof SERVERS)[number],
): { readonly file: string; readonly pem: string } | null {
  const own = description[`${server}Ca`];
  if (own === PUBLIC_AUTHORITIES) return null;
  if (own !== null) return { file: `${server}-ca.pem`, pem: own };
  return description.ca === null ? null : { file: 'ca.pem', pem: description.ca };
}

/** The layout of a new cluster. It has several partitions for each node that the cluster may get. */
export const LAYOUT = { partitions: 30, gatheredNamespaces: '*' } as const;

/** A node serves its probes and metrics this far above its HTTP port. */
export const probePortOffset = 1_000;
export const defaultHttpPort = 8_080;
