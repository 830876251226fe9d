/** Reads the set-up of a folder that `metad init` of release 0.8 wrote, which has only derived files. */
import { splitBrokerUrls } from '@metad/foundation';
import { z } from 'zod';
import { parseEnvironmentFile } from '@metad/settings/files/environment-file.js';
import { parseYamlDocument } from '@metad/settings/files/yaml-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { readSecretFiles } from './edits.js';
import type { SetupFolder } from './folder.js';
import { listSecretEntries, podNameOf, SECRETS_PATH, VALUES_PATH } from './kubernetes-files.js';
import { createSetup } from './new-setup.js';
import { parseNode } from './options.js';
import { deriveSetupId } from './secrets.js';
import { defaultHttpPort, probePortOffset, type Setup } from './setup.js';

/** What the files of one target say. `files` has those with secrets, by their paths. */
type TargetFiles = Pick<
  Setup,
  'target' | 'root' | 'nodes' | 'initialMembers' | 'broker' | 'backup'
> & {
  readonly files: Map<string, string>;
};

const NODE_FILES = [
  'node.nk',
  'jobs.nk',
  'node-secret',
  'field-keys',
  'database-url',
  'tokens.yml',
];

export function readSetupOfRelease08(folder: SetupFolder): Setup {
  const { files, ...found } = folder.has(VALUES_PATH)
    ? readKubernetesFiles(folder)
    : readSystemdFiles(folder);
  for (const path of ['admin/admin.nk', 'admin/jobs.nk', 'admin/dashboard-token'])
    files.set(path, readFile(folder, path, String));
  const { user, password, namespace } = readFile(folder, 'application.env', readApplication);
  const clientAccount = readFile(folder, 'broker.conf', (text) => findAccountOf(user, text));
  const setup: Setup = {
    ...createSetup({
      ...found,
      folder: folder.path,
      namespace,
      clientAccount,
      applicationUser: user,
    }),
    ...found,
    // Each of these can stop something that works today, so the operator turns it on.
    strictBrokerHost: false,
    backupMaxAge: null,
    foundingGuard: false,
  };
  setup.secrets['field-keys'] = [];
  setup.secrets.logins = { [`application:${user}`]: [{ user, password }] };
  readSecretFiles(setup, files);
  return { ...setup, id: deriveSetupId(setup.secrets) };
}

function readFile<Result>(
  folder: SetupFolder,
  path: string,
  parse: (text: string) => Result,
): Result {
  const text = folder.read(path);
  try {
    if (text === null) throw new Error('the file does not exist');
    return parse(text);
  } catch (error) {
    const issue = error instanceof z.ZodError ? error.issues[0] : undefined;
    const reason = issue ? `${issue.path.join('.')}: ${issue.message}` : (error as Error).message;
    throw new UsageError(`cannot adopt ${path} in ${folder.path}: ${reason}`);
  }
}

function readApplication(text: string) {
  const { NATS_URL: url = '', METAD_NAMESPACE: namespace } = parseEnvironmentFile(text);
  const [, user, password] = /\/\/([^:@/]+):([^@]+)@/.exec(url)?.map(decodeURIComponent) ?? [];
  if (user === undefined || password === undefined || namespace === undefined)
    throw new Error('it must have METAD_NAMESPACE, and a NATS_URL with a user and a password');
  return { user, password, namespace };
}

/** Returns null for the nodes' account. */
function findAccountOf(user: string, brokerFile: string): string | null {
  const at = brokerFile.indexOf(`user: "${user}"`);
  const account = brokerFile
    .slice(0, at)
    .match(/(?<=^ {2}")[\w-]+(?=": \{)/gm)
    ?.at(-1);
  if (at < 0 || account === undefined) throw new Error(`it has no account with the user ${user}`);
  return account === 'METAD' ? null : account;
}

const nodeSettingsSchema = z.looseObject({ METAD_MEMBERS: z.string(), NATS_URL: z.string() });

function readSystemdFiles(folder: SetupFolder): TargetFiles {
  const names = folder.has('nodes')
    ? folder.list('nodes').filter((name) => !name.startsWith('.'))
    : [];
  if (names.length === 0) throw new UsageError(`metad init has not written ${folder.path}`);
  const settingsOf = (name: string) =>
    readFile(folder, `nodes/${name}/metad/${name}.env`, (text) =>
      nodeSettingsSchema.parse(parseEnvironmentFile(text)),
    );
  const [first = ''] = names;
  const { METAD_MEMBERS: members, NATS_URL: urls } = settingsOf(first);
  const initialMembers = members.split(',');
  const ordered = [
    ...new Set([...initialMembers.filter((name) => names.includes(name)), ...names]),
  ];
  // Only the targets of Prometheus have the name of a machine whose node listens on all addresses.
  const targets = readFile(folder, 'monitoring/prometheus.yml', readTargets);
  const nodes = ordered.map((name, at) => {
    const { METAD_HTTP_HOSTS: hosts, METAD_HTTP_PORT: port = defaultHttpPort } = settingsOf(name);
    const httpPort = Number(port);
    if (typeof hosts === 'string')
      return { ...parseNode(name), host: hosts.replace(/,.*/, ''), httpPort };
    const target = targets.length === ordered.length ? parseNode(`${name}=${targets[at]}`) : null;
    if (target?.httpPort === httpPort + probePortOffset) return { ...target, httpPort };
    throw new UsageError(
      `cannot find the machine of ${name}; give monitoring/prometheus.yml one target for each node, in the order ${ordered.join(', ')}`,
    );
  });
  const paths = names.flatMap((name) => {
    const optional = ['ca.pem', 'tls.crt', 'tls.key'].map((file) => `nodes/${name}/metad/${file}`);
    return [
      ...NODE_FILES.map((file) => `nodes/${name}/metad/${file}`),
      ...optional.filter((path) => folder.has(path)),
    ];
  });
  return {
    target: 'systemd',
    root: readFile(
      folder,
      `nodes/${first}/install.sh`,
      (text) => /^settings=(.*)\/etc\/metad$/m.exec(text)?.[1] ?? '',
    ),
    nodes,
    initialMembers,
    broker: splitBrokerUrls(urls),
    backup: readFile(
      folder,
      `nodes/${first}/metad/jobs.conf`,
      (text) => parseEnvironmentFile(text)['METAD_BACKUP'] ?? '',
    ),
    files: new Map(
      [...paths, 'monitoring/metad-token'].map((path) => [path, readFile(folder, path, String)]),
    ),
  };
}

function readTargets(text: string): string[] {
  const job = z.object({ static_configs: z.array(z.object({ targets: z.array(z.string()) })) });
  const schema = z.object({ scrape_configs: z.tuple([job], z.unknown()) });
  const [{ static_configs }] = schema.parse(parseYamlDocument(text).value).scrape_configs;
  return static_configs.flatMap(({ targets }) => targets);
}

const valuesSchema = z.object({
  replicas: z.int().max(1_000),
  initialMembers: z.int().max(1_000),
  nats: z.object({ url: z.string() }),
  backup: z.object({ place: z.string() }),
});
const SECRET_ENTRIES = ['nats.nk', 'node-secret', 'field-keys', 'database-url', 'token'];

function readKubernetesFiles(folder: SetupFolder): TargetFiles {
  const values = readFile(folder, VALUES_PATH, (text) =>
    valuesSchema.parse(parseYamlDocument(text).value),
  );
  const namesOf = (length: number): string[] => Array.from({ length }, (_, at) => podNameOf(at));
  const files = readFile(folder, SECRETS_PATH, (text) => {
    const entries = listSecretEntries(text);
    const missing = SECRET_ENTRIES.find((name) => !entries.has(`${SECRETS_PATH}/${name}`));
    if (missing !== undefined) throw new Error(`no Secret has ${missing} in its stringData`);
    return entries;
  });
  return {
    target: 'kubernetes',
    root: '',
    nodes: namesOf(values.replicas).map(parseNode),
    initialMembers: namesOf(values.initialMembers),
    broker: splitBrokerUrls(values.nats.url),
    backup: values.backup.place,
    files,
  };
}
