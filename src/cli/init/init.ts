/**
 * `metad init` writes everything that a new cluster needs into one folder. The options and fresh secrets
 * make a `Setup`, from which each renderer in this folder returns its files as data. Only this module
 * writes, and only after every file has been rendered.
 */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requiresTls } from '@metad/foundation';
import { UsageError } from '../errors.js';
import { renderBrokerInclude } from './broker-file.js';
import { renderClientFiles } from './client-files.js';
import { renderDatabaseScript } from './database.js';
import { renderKubernetesFiles } from './kubernetes-files.js';
import { renderMonitoringFiles } from './monitoring-files.js';
import { INIT_USAGE, parseSetupOptions } from './options.js';
import { generateSecrets } from './secrets.js';
import { publicFile, secretFile, type Setup, type SetupFile } from './setup.js';
import { renderSystemdFiles } from './systemd-files.js';

/** The entries at the top of the folder, in the order in which the operator uses them. */
const CONTENTS = {
  'database.sql': "the nodes' role and database; run it with psql",
  'broker.conf': "users and permissions; include it in each broker's configuration",
  'nodes/': 'a folder for each node; run its install.sh on that machine',
  'kubernetes/': "the chart's values and the Secrets",
  'admin/': 'contexts for metactl, and a token for the dashboard',
  'monitoring/': 'the files for Prometheus and Grafana',
  'application.env': "the login of the application's services",
};

export interface InitResult {
  readonly isDone: boolean;
  /** Neither this text nor a warning contains a secret. */
  readonly text: string;
  readonly warnings: readonly string[];
}

export function runInit(args: readonly string[]): InitResult {
  if (args.includes('--help') || args.includes('-h'))
    return { isDone: true, text: INIT_USAGE, warnings: [] };
  try {
    const setup = { ...parseSetupOptions(args), secrets: generateSecrets() };
    const files = renderFiles(setup);
    writeFiles(setup.folder, files);
    return { isDone: true, text: describeFolder(setup, files), warnings: findWarnings(setup) };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return { isDone: false, text: `metad init: ${error.message}`, warnings: [] };
  }
}

function renderFiles(setup: Setup): SetupFile[] {
  const { namespace, clientAccount } = setup;
  const { nkeys, applicationPassword } = setup.secrets;
  const broker = renderBrokerInclude({
    namespace,
    clientAccount,
    nodeKey: nkeys.node.publicKey,
    adminKey: nkeys.admin.publicKey,
    jobsKey: nkeys.jobs.publicKey,
    applicationPassword,
  });
  return [
    publicFile('.gitignore', '# This folder contains secrets.\n*\n'),
    secretFile('database.sql', renderDatabaseScript(setup)),
    secretFile('broker.conf', broker),
    ...renderClientFiles(setup),
    ...(setup.target === 'kubernetes'
      ? renderKubernetesFiles(setup)
      : [...renderSystemdFiles(setup), ...renderMonitoringFiles(setup)]),
  ];
}

function writeFiles(folder: string, files: readonly SetupFile[]): void {
  const privateFolder = { recursive: true, mode: 0o700 };
  try {
    mkdirSync(folder, privateFolder);
    // Files of two runs must never mix, because each run has its own secrets.
    if (readdirSync(folder).length > 0) throw new Error('the folder is not empty');
    for (const { path, text, mode } of files) {
      mkdirSync(dirname(join(folder, path)), privateFolder);
      writeFileSync(join(folder, path), text, { mode, flag: 'wx' });
    }
  } catch (error) {
    throw new UsageError(`cannot write into ${folder}: ${(error as Error).message}`);
  }
}

function describeFolder({ folder, target }: Setup, files: readonly SetupFile[]): string {
  const lines = Object.entries(CONTENTS)
    .filter(([entry]) => files.some(({ path }) => path.startsWith(entry)))
    .map(([entry, purpose]) => `  ${entry.padEnd(16)} ${purpose}\n`);
  return `Wrote the set-up into ${folder}:

${lines.join('')}
Keep a copy of this folder in a safe place, apart from the backups. It has all
secrets, and a restore needs its field key. Continue with
docs/operations/${target === 'kubernetes' ? 'deploy' : 'production'}.md.`;
}

function findWarnings({ nodes, brokerUrls, target, https }: Setup): string[] {
  const warnings: string[] = [];
  if (nodes.length < 3)
    warnings.push('a cluster of fewer than three nodes stops when one node fails');
  if (!requiresTls(brokerUrls))
    warnings.push('--broker has no tls:// URL, so records and passwords may travel unencrypted');
  if (target === 'systemd' && https === null)
    warnings.push(
      "without --https-cert, only a node's own machine can reach its dashboard and metrics",
    );
  if (target === 'kubernetes' && https === null)
    warnings.push('without --https-cert, HTTP tokens and records travel unencrypted between pods');
  return warnings;
}
