/** `metad init` writes everything that a new cluster needs into one folder. `metad setup` changes it later. */
import { resolve } from 'node:path';
import { UsageError } from '@metad/terminal/errors.js';
import { describeBrokerInclude } from './broker-file.js';
import { checkSetup, findWarnings } from './checks.js';
import { runCommand, type CommandResult } from './command-result.js';
import { listDatabaseSteps } from './database-steps.js';
import { renderDerivedFiles } from './derived-files.js';
import { findFolderWarnings } from './folder-warnings.js';
import { SetupFolder } from './folder.js';
import { podNameOf } from './kubernetes-files.js';
import { createSetup } from './new-setup.js';
import { checkNodeSettings } from './node-settings-check.js';
import {
  applySettingFlags,
  parseFlags,
  parseNode,
  SETTING_FLAGS,
  SETTING_FLAGS_USAGE,
  TEXT_FLAG,
} from './options.js';
import { updateLogins } from './secrets.js';
import type { SetupFile } from './setup-file.js';
import type { Setup } from './setup.js';
import { formatSteps } from './steps.js';

const name = 'metad init';
const usage = `${name} <folder> --nodes … --namespace … --broker … --database … --backup …

Writes the settings, secrets and supporting files of a new cluster into a new
or empty folder. It contacts no server. See docs/operations/production.md.

  --nodes <nodes>          name=host or name=host:port for each node, separated
                           by commas, or a number of nodes for --kubernetes
  --namespace <name>       the namespace of the application's records
  --all-namespaces         let the application use all namespaces; --namespace
                           is then its home
  --client-account <name>  put the application into this NATS account, apart
                           from the nodes
  --application-user <name>
                           the application's user at the broker; app by default
${SETTING_FLAGS_USAGE}
  --kubernetes             write the chart's values and the Secrets instead of
                           the files for systemd
  --root <directory>       a prefix for /etc, /opt and /var on the nodes
`;

const FLAGS = {
  ...SETTING_FLAGS,
  nodes: TEXT_FLAG,
  namespace: TEXT_FLAG,
  'all-namespaces': { type: 'boolean' },
  'client-account': TEXT_FLAG,
  'application-user': TEXT_FLAG,
  kubernetes: { type: 'boolean' },
  root: TEXT_FLAG,
} as const;
const REQUIRED = ['nodes', 'namespace', 'broker', 'database', 'backup'] as const;

export const runInit = (args: readonly string[]): CommandResult =>
  runCommand({ name, usage }, args, () => {
    const setup = parseSetup(args);
    updateLogins(setup);
    checkSetup(setup);
    checkNodeSettings(setup, {});
    const files = renderDerivedFiles(setup);
    SetupFolder.create(setup, files);
    const ofFolder = findFolderWarnings(new SetupFolder(setup.folder), files);
    return { text: describeFolder(setup, files), warnings: [...findWarnings(setup), ...ofFolder] };
  });

function parseSetup(args: readonly string[]): Setup {
  const { flags, positionals } = parseFlags(name, args, FLAGS);
  const [folder = '', ...others] = positionals;
  if (folder === '' || others.length > 0)
    throw new UsageError(`name exactly one folder; see ${name} --help`);
  const missing = REQUIRED.filter((flag) => !flags[flag]).map((flag) => `--${flag}`);
  if (missing.length > 0)
    throw new UsageError(`missing: ${missing.join(', ')}; see ${name} --help`);
  const { nodes = '', namespace = '', kubernetes, root } = flags;
  const isCount = /^\d{1,4}$/.test(nodes);
  if (kubernetes && !isCount)
    throw new UsageError(
      'with --kubernetes, --nodes must be a number, because the chart names the nodes',
    );
  if (kubernetes && root !== undefined)
    throw new UsageError('--root cannot be used with --kubernetes');
  const entries = isCount
    ? Array.from({ length: Number(nodes) }, (_, at) => (kubernetes ? podNameOf(at) : `n${at + 1}`))
    : nodes.split(',');
  const setup = createSetup({
    folder: resolve(folder),
    target: kubernetes ? 'kubernetes' : 'systemd',
    root: root?.replace(/\/+$/, '') ?? '',
    nodes: entries.map(parseNode),
    namespace,
    clientAccount: flags['client-account'] ?? null,
    applicationUser: flags['application-user'] ?? 'app',
    allNamespaces: flags['all-namespaces'] ?? false,
  });
  applySettingFlags(setup, flags);
  return setup;
}

function describeFolder(setup: Setup, files: readonly SetupFile[]): string {
  const { folder, target, brokerForm } = setup;
  /** The entries at the top of the folder, in the order in which the operator uses them. */
  const contents = {
    'database.sql': "the nodes' role and database",
    'broker.conf': `users and permissions; ${describeBrokerInclude(brokerForm)}`,
    'nodes/': 'a folder for each node; run its install.sh on that machine',
    'kubernetes/': "the chart's values and the Secrets",
    'admin/': 'contexts for metactl, and a token for the dashboard',
    'monitoring/': 'the files for Prometheus and Grafana',
    'application.env': "the login of the application's services",
  };
  const lines = Object.entries(contents)
    .filter(([entry]) => files.some(({ path }) => path.startsWith(entry)))
    .map(([entry, purpose]) => `  ${entry.padEnd(16)} ${purpose}\n`);
  return `Wrote the set-up into ${folder}:

${lines.join('')}
These files are derived from setup.yaml and secrets.yaml; change them with
metad setup. Keep a copy of this folder in a safe place, apart from the backups.
It has all secrets, and a restore needs its field key. Continue with
docs/operations/${target === 'kubernetes' ? 'deploy' : 'production'}.md. Its next step creates the nodes' role and database.

${formatSteps(listDatabaseSteps(setup))}`;
}
