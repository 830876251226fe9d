/** The folder of each node that runs under systemd, and the samples of those files in `deploy/systemd`. */
import { isIP } from 'node:net';
import { isAbsolute } from 'node:path';
import { requiresTls } from '@metad/foundation';
import { MANIFEST_FILE_NAME } from '@metad/backup/manifest.js';
import { isLoopback } from '@metad/settings/loopback.js';
import { parseDatabaseUrl, renderDatabaseUrl } from './database.js';
import { renderEnvironmentFile, type Settings } from './environment-file.js';
import { onOrOff, withOffValues } from './off-values.js';
import { renderTokensFile } from './secrets.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { authorityOf, LAYOUT, type Setup, type SetupNode } from './setup.js';
import { renderShellScript } from './shell-script.js';
import { renderJobUnits, renderNodeUnit } from './systemd-units.js';

const REFERENCE = 'See docs/reference/configuration.md.';
const JOBS_COMMENT =
  'Settings of the scheduled backups and verifications. For S3, add the AWS_… variables.';

/** Every node gets the files of the jobs too, so that any machine can take them over. */
export const renderSystemdFiles = (setup: Setup): SetupFile[] =>
  setup.nodes.flatMap((node) => {
    const { id, root } = setup;
    const derived = deriveNodeFiles(setup, node);
    const jobSettings = {
      ...derived.jobSettings,
      ...withOffValues({ ...setup.jobSettings, ...node.jobSettings }),
    };
    const backupDirectory = String(
      jobSettings['METAD_BACKUP_STAGING'] ?? jobSettings['METAD_BACKUP'],
    );
    return inFolder(`nodes/${node.name}`, [
      publicFile(
        'install.sh',
        renderShellScript('install.sh', {
          NODE: node.name,
          SETUP: id,
          SETTINGS: `${root}/etc/metad`,
          UNITS: `${root}/etc/systemd/system`,
          SYSTEMD_RUNTIME: `${root}/run/systemd/system`,
          DATA: `${root}/var/lib/metad`,
          BACKUPS: isAbsolute(backupDirectory) ? backupDirectory : '',
          MANIFEST: MANIFEST_FILE_NAME,
          JOBS: placeOfJobs(setup, node),
        }),
      ),
      ...inFolder('metad', [
        ...derived.files,
        secretFile(`${node.name}.env`, renderNodeSettings(setup, node)),
        secretFile('jobs.conf', renderEnvironmentFile(JOBS_COMMENT, jobSettings)),
      ]),
      ...inFolder('systemd', renderUnits(root)),
    ]);
  });

export const renderNodeSettings = (setup: Setup, node: SetupNode): string =>
  renderEnvironmentFile(`Settings of node ${node.name}. ${REFERENCE}`, {
    ...deriveNodeFiles(setup, node).settings,
    ...withOffValues({ ...setup.settings, ...node.settings }),
  });

/** The nodes of one machine share the timers, so their scripts must agree. */
function placeOfJobs({ nodes, jobsNode }: Setup, { host }: SetupNode): string {
  if (jobsNode === undefined) return 'unknown';
  return nodes.some((node) => node.name === jobsNode && node.host === host) ? 'here' : 'elsewhere';
}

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

interface NodeFiles {
  /** The settings of the node and of the jobs, without the operator's own. */
  readonly settings: Settings;
  readonly jobSettings: Settings;
  /** The files of `/etc/metad` that those settings name. */
  readonly files: readonly SetupFile[];
}

export function deriveNodeFiles(setup: Setup, { name, host, httpPort }: SetupNode): NodeFiles {
  const { root, secrets, broker, backup } = setup;
  const { https } = secrets;
  const files = new Map<string, SetupFile>();
  /** Adds a file, and returns the path at which it will be installed. */
  const add = (file: string, text: string): string => {
    files.set(file, secretFile(file, `${text.trimEnd()}\n`));
    return `${root}/etc/metad/${file}`;
  };
  const addAuthority = (server: 'broker' | 'database'): string | null => {
    const authority = authorityOf(setup, server);
    return authority && add(authority.file, authority.pem);
  };
  const brokerTls = requiresTls(broker) && {
    NATS_TLS_CA: addAuthority('broker'),
    NATS_TLS_STRICT_HOST: onOrOff(setup.strictBrokerHost),
  };
  const databaseUrl = renderDatabaseUrl(
    parseDatabaseUrl(setup.database),
    secrets['database-password'],
    addAuthority('database'),
  );
  // A machine often resolves its own name to a loopback address, so a node cannot listen on that name.
  const publicAddress = isIP(host) === 0 ? '::' : host;
  const settings = {
    METAD_NODE: name,
    METAD_DATA_DIR: `${root}/var/lib/metad/${name}`,
    ...clusterSettings(setup.initialMembers, broker),
    NATS_NKEY: add('node.nk', secrets['node-key'][0]),
    ...brokerTls,
    DATABASE_URL_FILE: add('database-url', databaseUrl),
    METAD_FOUNDING_GUARD: onOrOff(setup.foundingGuard),
    METAD_NODE_SECRET_FILE: add('node-secret', secrets['node-secret'].join(',')),
    METAD_FIELD_KEYS_FILE: add('field-keys', secrets['field-keys'].join('\n')),
    METAD_HTTP_HOST: https === null ? '127.0.0.1' : publicAddress,
    METAD_HTTP_HOSTS: https === null || isLoopback(host) ? host : null,
    METAD_HTTP_PORT: httpPort,
    METAD_HTTP_TOKENS_FILE: add('tokens.yml', renderTokensFile(setup)),
    METAD_HTTP_TLS_CERT: https && add('tls.crt', https.cert),
    METAD_HTTP_TLS_KEY: https && add('tls.key', https.key),
    METAD_BACKUP_MAX_AGE: setup.backupMaxAge ?? 'none',
  };
  const jobSettings = {
    NATS_URL: broker.join(','),
    NATS_NKEY: add('jobs.nk', secrets['jobs-key'][0]),
    ...brokerTls,
    METAD_BACKUP: backup,
    METAD_BACKUP_STAGING: backup.startsWith('s3://') ? `${root}/var/cache/metad` : null,
  };
  return { settings, jobSettings, files: [...files.values()] };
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
