/** The folder of each node that runs under systemd, and the samples of those files in `deploy/systemd`. */
import { isIP } from 'node:net';
import { requiresTls } from '@metad/foundation';
import { isLoopback } from '../../config/loopback.js';
import { renderDatabaseUrl } from './database.js';
import { quoteValue, renderEnvironmentFile, type Settings } from './environment-file.js';
import { renderTokensFile } from './secrets.js';
import {
  LAYOUT,
  publicFile,
  secretFile,
  type NodeAddress,
  type Setup,
  type SetupFile,
} from './setup.js';
import { renderJobUnits, renderNodeUnit } from './systemd-units.js';

const REFERENCE = 'See docs/reference/configuration.md.';
const JOBS_COMMENT =
  'Settings of the scheduled backups and verifications. For S3, add the AWS_… variables.';

/** Every node gets the files of the jobs too, so that any machine can take them over. */
export const renderSystemdFiles = (setup: Setup): SetupFile[] =>
  setup.nodes.flatMap((node) =>
    inFolder(`nodes/${node.name}`, [
      publicFile('install.sh', renderInstallScript(setup, node)),
      ...inFolder('metad', renderSettingsFiles(setup, node)),
      ...inFolder('systemd', renderUnits(setup.root)),
    ]),
  );

const inFolder = (folder: string, files: readonly SetupFile[]): SetupFile[] =>
  files.map((file) => ({ ...file, path: `${folder}/${file.path}` }));

const renderUnits = (root: string): SetupFile[] => [
  publicFile('metad@.service', renderNodeUnit(root)),
  ...renderJobUnits(root).map(([name, text]) => publicFile(name, text)),
];

const clusterSettings = (members: readonly string[], brokerUrls: readonly string[]): Settings => ({
  METAD_CLUSTER: 'metad',
  METAD_MEMBERS: members.join(','),
  METAD_PARTITIONS: LAYOUT.partitions,
  METAD_GATHERED_NAMESPACES: LAYOUT.gatheredNamespaces,
  METAD_INBOX_PREFIX: '_INBOX.{namespace}',
  NATS_URL: brokerUrls.join(','),
});

/** Returns the files of `/etc/metad`. */
function renderSettingsFiles(setup: Setup, { name, host, httpPort }: NodeAddress): SetupFile[] {
  const { root, secrets, ca, https, nodes, brokerUrls, backupPlace } = setup;
  const files: SetupFile[] = [];
  /** Adds a file, and returns the path at which it will be installed. */
  const add = (file: string, text: string): string => {
    files.push(secretFile(file, `${text.trimEnd()}\n`));
    return `${root}/etc/metad/${file}`;
  };
  const caPath = ca && add('ca.pem', ca);
  const brokerCaPath = requiresTls(brokerUrls) ? caPath : null;
  // A machine often resolves its own name to a loopback address, so a node cannot listen on that name.
  const publicAddress = isIP(host) === 0 ? '0.0.0.0' : host;
  const nodeSettings = {
    METAD_NODE: name,
    METAD_DATA_DIR: `${root}/var/lib/metad/${name}`,
    ...clusterSettings(
      nodes.map((node) => node.name),
      brokerUrls,
    ),
    NATS_NKEY: add('node.nk', secrets.nkeys.node.seed),
    NATS_TLS_CA: brokerCaPath,
    DATABASE_URL_FILE: add('database-url', renderDatabaseUrl(setup, caPath)),
    METAD_NODE_SECRET_FILE: add('node-secret', secrets.nodeSecret),
    METAD_FIELD_KEYS_FILE: add('field-keys', secrets.fieldKey),
    METAD_HTTP_HOST: https === null ? '127.0.0.1' : publicAddress,
    METAD_HTTP_HOSTS: https === null || isLoopback(host) ? host : null,
    METAD_HTTP_PORT: httpPort,
    METAD_HTTP_TOKENS_FILE: add('tokens.yml', renderTokensFile(secrets)),
    METAD_HTTP_TLS_CERT: https && add('tls.crt', https.cert),
    METAD_HTTP_TLS_KEY: https && add('tls.key', https.key),
  };
  const jobSettings = {
    NATS_URL: brokerUrls.join(','),
    NATS_NKEY: add('jobs.nk', secrets.nkeys.jobs.seed),
    NATS_TLS_CA: brokerCaPath,
    METAD_BACKUP: backupPlace,
    METAD_BACKUP_STAGING: stagingDirectoryOf(setup),
  };
  add(`${name}.env`, renderEnvironmentFile(`Settings of node ${name}. ${REFERENCE}`, nodeSettings));
  add('jobs.conf', renderEnvironmentFile(JOBS_COMMENT, jobSettings));
  return files;
}

const stagingDirectoryOf = ({ backupPlace, root }: Setup): string | null =>
  backupPlace.startsWith('s3://') ? `${root}/var/cache/metad` : null;

function renderInstallScript(setup: Setup, { name }: NodeAddress): string {
  const { root } = setup;
  const backupDirectory = quoteValue(stagingDirectoryOf(setup) ?? setup.backupPlace);
  return `#!/bin/sh
# Installs the settings and units of node ${name}. Run it as root on that node's machine.
# It starts nothing, and can be repeated.
set -eu
cd "$(dirname "$0")"
umask 022
settings=${root}/etc/metad
units=${root}/etc/systemd/system

# The files of another set-up may hold the only copy of a key.
refuse_to_replace() {
  for file in "$1"/*; do
    installed="$2/\${file##*/}"
    if [ -e "$installed" ] && ! cmp -s "$file" "$installed"; then
      echo "$installed exists and differs, so nothing was installed" >&2
      exit 1
    fi
  done
}
refuse_to_replace metad "$settings"
refuse_to_replace systemd "$units"

id metad >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin metad
mkdir -p "$settings" "$units"
install -m 644 systemd/* "$units"
for file in metad/*; do
  install -m 600 "$file" "$settings"
  chown metad:metad "$settings/\${file##*/}"
done
for directory in ${root}/var/lib/metad ${backupDirectory}; do
  # A directory with contents may belong to something else, so it keeps its owner.
  if [ -z "$(ls -A "$directory" 2>/dev/null | grep -vx 'lost+found')" ]; then
    install -d -m 700 "$directory"
    chown metad:metad "$directory"
  fi
done
echo "Installed the files of node ${name}. Start it with: systemctl enable --now metad@${name}"
`;
}

/** Returns the files of `deploy/systemd`, for operators who write the settings themselves. */
export function renderSystemdSamples(): SetupFile[] {
  const brokerUrls = [1, 2, 3].map((broker) => `nats://nats-${broker}:4222`);
  const comment = `/etc/metad/n1.env, with mode 600: settings of node n1. ${REFERENCE}\nMETAD_NODE and METAD_DATA_DIR come from the unit. \`metad init\` writes a complete set-up instead.`;
  const nodeSettings = {
    ...clusterSettings(['n1', 'n2', 'n3'], brokerUrls),
    NATS_NKEY: '/etc/metad/node.nk',
    DATABASE_URL: 'postgres://metad:change-me@db-1/metad',
    METAD_NODE_SECRET: 'change-me-to-32-random-bytes-or-more',
    METAD_HTTP_HOST: '127.0.0.1',
    METAD_HTTP_PORT: 8080,
  };
  const jobSettings = {
    NATS_URL: brokerUrls.map((url) => url.replace('//', '//ops:change-me@')).join(','),
    METAD_BACKUP: '/mnt/backups/metad',
  };
  return [
    ...renderUnits(''),
    publicFile('n1.env', renderEnvironmentFile(comment, nodeSettings)),
    publicFile('jobs.conf', renderEnvironmentFile(JOBS_COMMENT, jobSettings)),
  ];
}
