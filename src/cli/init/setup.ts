/** The types that the parts of `metad init` share. */

export interface NodeAddress {
  readonly name: string;
  /** The name or IP address of the node's machine. An IPv6 address has no brackets. */
  readonly host: string;
  readonly httpPort: number;
}

export interface Database {
  readonly role: string;
  readonly name: string;
  /** The hosts and the query parameters, as they are written in the URL. */
  readonly hosts: string;
  readonly parameters: readonly string[];
}

/** What the operator has asked for. */
export interface SetupOptions {
  /** The absolute path of the folder that receives the files. */
  readonly folder: string;
  readonly target: 'systemd' | 'kubernetes';
  readonly nodes: readonly NodeAddress[];
  readonly namespace: string;
  /** Each URL has a scheme and no credentials. */
  readonly brokerUrls: readonly string[];
  readonly database: Database;
  /** An absolute path, or a URL that begins with `s3://`. */
  readonly backupPlace: string;
  readonly clientAccount: string | null;
  /** The PEM text of the authorities that have signed the certificates of the broker, the database and the nodes. */
  readonly ca: string | null;
  /** The PEM texts with which all nodes serve HTTPS. */
  readonly https: { readonly cert: string; readonly key: string } | null;
  /** The prefix of all paths on the nodes' machines, without a final slash. It is usually empty. */
  readonly root: string;
}

export interface Nkey {
  readonly publicKey: string;
  readonly seed: string;
}

export interface SetupSecrets {
  readonly nodeSecret: string;
  readonly fieldKey: string;
  readonly databasePassword: string;
  readonly applicationPassword: string;
  readonly nkeys: Readonly<Record<'node' | 'admin' | 'jobs', Nkey>>;
  readonly tokens: Readonly<Record<'admin' | 'prometheus', string>>;
}

export interface Setup extends SetupOptions {
  readonly secrets: SetupSecrets;
}

export interface SetupFile {
  /** The path below the folder of the set-up. */
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

export const publicFile = (path: string, text: string): SetupFile => ({ path, text, mode: 0o644 });
export const secretFile = (path: string, text: string): SetupFile => ({ path, text, mode: 0o600 });

/** The layout of a new cluster. It has several partitions for each node that the cluster may get. */
export const LAYOUT = { partitions: 30, gatheredNamespaces: '*' } as const;
