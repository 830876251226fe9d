/** Renders every file that is derived from a set-up. The same set-up always gives the same files. */
import { renderBrokerFiles, type BrokerOptions } from './broker-file.js';
import { renderClientFiles } from './client-files.js';
import { renderDatabaseScript } from './database-script.js';
import { parseDatabaseUrl } from './database.js';
import { renderKubernetesFiles } from './kubernetes-files.js';
import { renderMonitoringFiles } from './monitoring-files.js';
import { loginsOf, publicKeyOf } from './secrets.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import type { Setup } from './setup.js';
import { renderSystemdFiles } from './systemd-files.js';

export function renderDerivedFiles(setup: Setup): SetupFile[] {
  const database = parseDatabaseUrl(setup.database);
  const script = renderDatabaseScript(database, setup.secrets['database-password'], setup.id);
  return [
    publicFile('.gitignore', '# This folder contains secrets.\n*\n'),
    secretFile('database.sql', script),
    ...renderBrokerFiles(brokerOptionsOf(setup)),
    ...renderClientFiles(setup),
    ...(setup.target === 'kubernetes'
      ? renderKubernetesFiles(setup)
      : [...renderSystemdFiles(setup), ...renderMonitoringFiles(setup)]),
  ];
}

export function brokerOptionsOf(setup: Setup): BrokerOptions {
  const keysOf = (user: 'node' | 'admin' | 'jobs'): string[] =>
    setup.secrets[`${user}-key`].map(publicKeyOf);
  return {
    setupId: setup.id,
    form: setup.brokerForm,
    root: setup.root,
    keys: { node: keysOf('node'), admin: keysOf('admin'), jobs: keysOf('jobs') },
    applications: setup.applications.map(({ name, namespace, account, allNamespaces }) => ({
      namespace,
      account,
      ...(allNamespaces === true && { inboxName: name }),
      logins: loginsOf(setup, `application:${name}`),
    })),
    bucketReaders: setup.buckets.map((bucket) => ({
      bucket,
      logins: loginsOf(setup, `bucket:${bucket}`),
    })),
    ownEntries: setup.brokerEntries,
  };
}
