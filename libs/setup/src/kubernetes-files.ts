/** The values of the chart in `deploy/helm/metad`, and the Secrets that they name. */
import { posix } from 'node:path';
import { isObject, requiresTls } from '@metad/foundation';
import { parseYamlDocuments } from '@metad/settings/files/yaml-file.js';
import { formatYaml } from '@metad/settings/files/yaml-text.js';
import { UsageError } from '@metad/terminal/errors.js';
import { parseDatabaseUrl, renderDatabaseUrl } from './database.js';
import { onOrOff, withOffValues } from './off-values.js';
import { renderTokensFile } from './secrets.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { authorityOf, LAYOUT, SERVERS, type Setup } from './setup.js';

/** The Service of the release `metad`. Prometheus verifies the nodes' certificate against this name. */
export const HTTP_SERVICE = 'metad-http';
export const podNameOf = (ordinal: number): string => `metad-${ordinal}`;
/** The path at which the chart mounts `extraCa` in every pod. */
export const CA_PATH = '/etc/metad-extra-ca/ca.crt';

/** The four attempts of a nightly job that hangs then end before the next night. */
const JOB_DEADLINE_SECONDS = 4 * 60 * 60;

const VALUES_COMMENT = `# helm install metad <chart> --namespace metad --values values.yaml --set image.repository=…
# Without the Prometheus operator, set monitors.enabled to false in this file. For a backup to S3,
# add backup.serviceAccount, and AWS_REGION in backup.settings.`;
const SECRETS_COMMENT = `# kubectl create --namespace metad --filename secrets.yaml
# Do not use \`kubectl apply\`, which would replace the keys of an existing cluster.`;

export const VALUES_PATH = 'kubernetes/values.yaml';
export const SECRETS_PATH = 'kubernetes/secrets.yaml';

export type Values = Readonly<Record<string, unknown>>;

/** Throws `UsageError` if the backup job could not use the backup's place. */
export function renderKubernetesFiles(setup: Setup): SetupFile[] {
  const { documents } = deriveChartValues(setup);
  return [
    publicFile(VALUES_PATH, `${VALUES_COMMENT}\n${formatYaml(chartValuesOf(setup))}\n`),
    secretFile(SECRETS_PATH, `${SECRETS_COMMENT}\n${documents.join('\n---\n')}\n`),
  ];
}

export const chartValuesOf = (setup: Setup): Values =>
  mergeValues(deriveChartValues(setup).values, setup.chartValues);

/** Merges as Helm does, except that a null in `own` omits the value, which leaves the chart's default. */
function mergeValues(values: Values, own: Values): Values {
  const merged = Object.entries({ ...values, ...withOffValues(own) }).flatMap(([name, value]) => {
    const derived = values[name];
    if (value === null) return [];
    return [[name, isObject(derived) && isObject(value) ? mergeValues(derived, value) : value]];
  });
  return Object.fromEntries(merged) as Values;
}

/** Returns the values without the operator's own, and the YAML text of each Secret that they name. */
export function deriveChartValues(setup: Setup): { values: Values; documents: string[] } {
  const { nodes, broker, secrets } = setup;
  const { https } = secrets;
  const documents: string[] = [];
  /** Adds a Secret, and returns its name. */
  const addSecret = (name: string, stringData: Record<string, string>): string => {
    documents.push(
      formatYaml({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData }),
    );
    return name;
  };
  const ca = [...new Set(SERVERS.map((server) => authorityOf(setup, server)?.pem))].join('');
  const brokerTls = requiresTls(broker) && {
    ...(authorityOf(setup, 'broker') && { NATS_TLS_CA: CA_PATH }),
    NATS_TLS_STRICT_HOST: onOrOff(setup.strictBrokerHost),
  };
  const values = {
    replicas: nodes.length,
    initialMembers: setup.initialMembers.length,
    partitions: LAYOUT.partitions,
    gatheredNamespaces: [LAYOUT.gatheredNamespaces],
    upgradeGuard: true,
    nats: { url: broker.join(','), login: 'nkey' },
    secrets: {
      node: addSecret('metad', {
        'node-secret': secrets['node-secret'].join(','),
        'database-url': renderDatabaseUrl(
          parseDatabaseUrl(setup.database),
          secrets['database-password'],
          authorityOf(setup, 'database') && CA_PATH,
        ),
        'nats.nk': secrets['node-key'][0],
        'tokens.yml': renderTokensFile(setup),
      }),
      asFiles: true,
      fieldKeys: addSecret('metad-field-keys', {
        'field-keys': `${secrets['field-keys'].join('\n')}\n`,
      }),
      tls: https ? addSecret('metad-tls', { 'tls.crt': https.cert, 'tls.key': https.key }) : '',
      tlsWithoutCa: true,
    },
    ...(ca !== '' && { extraCa: { secret: addSecret('metad-ca', { 'ca.crt': ca }) } }),
    settings: {
      ...brokerTls,
      METAD_FOUNDING_GUARD: onOrOff(setup.foundingGuard),
      METAD_BACKUP_MAX_AGE: setup.backupMaxAge ?? 'none',
      ...withOffValues(setup.settings),
    },
    backup: {
      enabled: true,
      place: checkBackupPlace(setup.backup),
      deadlineSeconds: JOB_DEADLINE_SECONDS,
      secret: addSecret('metad-operator', { 'operator.nk': secrets['jobs-key'][0] }),
      settings: { ...brokerTls, ...withOffValues(setup.jobSettings) },
    },
    verification: { enabled: true, fullSchedule: '45 4 * * 0', quiet: true },
    monitors: {
      enabled: true,
      tokenSecret: addSecret('metad-reader', { token: secrets['prometheus-token'][0] }),
    },
  };
  return { values, documents };
}

/** Returns the entries of the Secrets as files, such as `kubernetes/secrets.yaml/node-secret`. */
export function listSecretEntries(text: string): Map<string, string> {
  const entries = parseYamlDocuments(text, { isSensitive: true }).flatMap(({ value }) =>
    isObject(value) && isObject(value['stringData']) ? Object.entries(value['stringData']) : [],
  );
  return new Map(entries.map(([name, entry]) => [`${SECRETS_PATH}/${name}`, String(entry)]));
}

/** Returns the entries that the nodes get from the set-up's Secrets. The operator's values may name other Secrets. */
export function listNodeSecretEntries(setup: Setup): Map<string, string> {
  const { secrets, extraCa } = chartValuesOf(setup);
  const used = [secrets, extraCa].filter(isObject).flatMap((names) => Object.values(names));
  const documents = deriveChartValues(setup).documents.filter((document) =>
    used.includes(/^ +name: (.*)/m.exec(document)?.[1]),
  );
  const entries = [...listSecretEntries(documents.join('\n---\n'))];
  return new Map(entries.map(([path, text]) => [posix.basename(path), text]));
}

function checkBackupPlace(place: string): string {
  // The chart rejects spaces, and Kubernetes would expand `$(NAME)` and `$$`.
  if (/[\s$]/.test(place))
    throw new UsageError('with --kubernetes, --backup must have no space or dollar sign');
  if (place.startsWith('s3://')) return place;
  const path = posix.normalize(place);
  if (/^\/backup\/./.test(path)) return path;
  throw new UsageError(
    "with --kubernetes, --backup must be a folder of the job's volume, such as /backup/prod, or s3://bucket/prefix",
  );
}
