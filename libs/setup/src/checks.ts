/** Checks a set-up, whether flags or an edit of its files have made it. The messages name the flags. */
import { isAbsolute } from 'node:path';
import { INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { isBrokerUrl, requiresTls } from '@metad/foundation';
import { parseTokensFile } from '@metad/settings/tokens-file.js';
import { environmentSchema } from '@metad/settings/configuration.js';
import { parseKeyFile } from '@metad/settings/field-key-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { rejectForeignInboxes } from './broker-file.js';
import { checkHttpsFiles, findCertificateWarnings } from './certificates.js';
import { parseDatabaseUrl } from './database.js';
import { HTTP_SERVICE, podNameOf } from './kubernetes-files.js';
import { renderTokensFile } from './secrets.js';
import { authorityOf, probePortOffset, type Setup } from './setup.js';

const nodesMax = 15;

/** Throws `UsageError`. */
export function checkSetup(setup: Setup): void {
  const { nodes, applications, buckets, backup, backupMaxAge, secrets } = setup;
  checkNodes(setup);
  for (const { namespace } of [setup, ...applications]) checkName('--namespace', namespace);
  for (const account of [setup.clientAccount, ...applications.map((one) => one.account)])
    if (account !== null) checkName('--client-account', account);
  for (const { name } of applications) checkName(`the application's name "${name}"`, name);
  for (const bucket of buckets) checkName(`the bucket's name "${bucket}"`, bucket);
  rejectRepeated('the set-up has', [
    ...applications.map(({ name }) => `the application ${name}`),
    ...buckets.map((bucket) => `the bucket ${bucket}`),
  ]);
  checkInboxSettings(setup);
  checkBrokerUrls(setup.broker);
  parseDatabaseUrl(setup.database);
  if (setup.databaseAdmin !== undefined && !/^\P{Cc}+$/u.test(setup.databaseAdmin))
    throw new UsageError('--database-admin must be the name of a role');
  checkBackupLocation('--backup', backup);
  checkJobsNode(setup);
  if (
    backupMaxAge !== null &&
    !environmentSchema.shape.METAD_BACKUP_MAX_AGE.safeParse(backupMaxAge).success
  )
    throw new UsageError(
      '--backup-max-age must be a duration of at least 2m, such as 26h, or none',
    );
  // Some settings of a systemd unit cannot quote a path.
  if (!/^(\/[\w./-]*)?$/.test(setup.root))
    throw new UsageError('--root must be an absolute path of letters, digits and . _ - /');
  const hosts = setup.target === 'systemd' ? nodes.map(({ host }) => host) : [HTTP_SERVICE];
  if (secrets.https !== null) checkHttpsFiles(secrets.https, hosts);
  const [fault] = parseTokensFile(renderTokensFile(setup)).faults;
  if (fault !== undefined) throw new UsageError(`the tokens file would be invalid: ${fault}`);
  try {
    parseKeyFile(secrets['field-keys'].join('\n'), 'field-keys');
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

export function checkBackupLocation(flag: string, location: string): void {
  if (!(isAbsolute(location) || /^s3:\/\/[^/]/.test(location)) || /\p{Cc}/u.test(location))
    throw new UsageError(`${flag} must be an absolute path, or s3://bucket/prefix`);
}

function checkJobsNode({ jobsNode, nodes, target }: Setup): void {
  if (jobsNode === undefined) return;
  if (target === 'kubernetes')
    throw new UsageError('--jobs-node cannot be used on Kubernetes, where the chart runs the jobs');
  const names = nodes.map(({ name }) => name);
  if (!names.includes(jobsNode))
    throw new UsageError(
      `${jobsNode} cannot run the backups, because the set-up would not have that node; pass --jobs-node with one of ${names.join(', ')}`,
    );
}

function checkName(subject: string, name: string): void {
  if (!NAME_PATTERN.test(name)) throw new UsageError(`${subject} ${INVALID_NAME_MESSAGE}`);
  // Names such as `_all` and `_any` are reserved, and programs would take `-a` for a flag.
  if (/^[_-]/.test(name)) throw new UsageError(`${subject} must begin with a letter or digit`);
}

function rejectRepeated(prefix: string, items: readonly string[]): void {
  const repeated = items.find((item, at) => items.indexOf(item) !== at);
  if (repeated !== undefined) throw new UsageError(`${prefix} ${repeated} twice`);
}

/** An application or a job may have a longer inbox prefix among its own settings. */
function checkInboxSettings({ applications, nodes, jobSettings }: Setup): void {
  const valuesOf = (settings: Setup['settings']): string[] =>
    Object.values(settings).filter((value) => value !== null);
  const ofJobs = [jobSettings, ...nodes.map((node) => node.jobSettings)].flatMap(valuesOf);
  for (const { name } of applications.filter(({ allNamespaces }) => allNamespaces)) {
    rejectForeignInboxes(name, ofJobs, 'the settings of the jobs');
    for (const other of applications.filter((one) => one.name !== name)) {
      const place = `the settings of the application ${other.name}`;
      rejectForeignInboxes(name, valuesOf(other.settings), place);
    }
  }
}

function checkNodes({ nodes, initialMembers, target }: Setup): void {
  if (nodes.length === 0 || nodes.length > nodesMax)
    throw new UsageError(`--nodes must give 1 to ${nodesMax} nodes`);
  const portMax = 65_535 - probePortOffset;
  for (const { name, host, httpPort } of nodes) {
    checkName(`the name "${name}" in --nodes`, name);
    if (!/^[\w.:-]+$/.test(host) || httpPort < 1 || httpPort > portMax)
      throw new UsageError(`the node ${name} must have a host, and a port up to ${portMax}`);
  }
  for (const name of initialMembers) checkName(`the initial member "${name}"`, name);
  rejectRepeated(
    '--nodes uses',
    nodes.flatMap(({ name, host, httpPort }) => [
      `the name ${name}`,
      `port ${httpPort} of ${host}`,
    ]),
  );
  if (target === 'kubernetes' && nodes.some(({ name }, at) => name !== podNameOf(at)))
    throw new UsageError(
      `the chart names its nodes ${podNameOf(0)}, ${podNameOf(1)} and so on, so you can add only the next one and remove only the last`,
    );
}

function checkBrokerUrls(urls: readonly string[]): void {
  if (urls.some((url) => url.includes('@')))
    throw new UsageError('--broker must have no credentials, because metad init generates them');
  const isPlain = (url: string): boolean =>
    isBrokerUrl(url) && /^(tls|nats):\/\/[\w.:[\]-]+$/.test(url);
  if (urls.length === 0 || !urls.every(isPlain))
    throw new UsageError('--broker must be URLs such as tls://nats-1:4222, separated by commas');
}

export function findWarnings(setup: Setup): string[] {
  const { nodes, broker, target } = setup;
  const { https } = setup.secrets;
  const warnings: string[] = [];
  if (nodes.length < 3)
    warnings.push('a cluster of fewer than three nodes stops when one node fails');
  if (!requiresTls(broker))
    warnings.push('--broker has no tls:// URL, so records and passwords may travel unencrypted');
  if (target === 'systemd' && https === null)
    warnings.push(
      "without --https-cert, only a node's own machine can reach its dashboard and metrics",
    );
  if (target === 'kubernetes' && https === null)
    warnings.push('without --https-cert, HTTP tokens and records travel unencrypted between pods');
  const authorities = {
    broker: authorityOf(setup, 'broker')?.pem ?? null,
    database: authorityOf(setup, 'database')?.pem ?? null,
    https: authorityOf(setup, 'https')?.pem ?? null,
  };
  return [...warnings, ...findCertificateWarnings({ https, authorities }, Date.now())];
}
