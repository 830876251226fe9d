/** The values of the chart in `deploy/helm/metad`, and the Secrets that they name. */
import { posix } from 'node:path';
import { requiresTls } from '@metad/foundation';
import { formatYaml } from '../../files/yaml-text.js';
import { UsageError } from '../errors.js';
import { renderDatabaseUrl } from './database.js';
import { renderTokensFile } from './secrets.js';
import { LAYOUT, publicFile, secretFile, type Setup, type SetupFile } from './setup.js';

/** The Service of the release `metad`. Prometheus verifies the nodes' certificate against this name. */
export const HTTP_SERVICE = 'metad-http';
/** The path at which the chart mounts `extraCa` in every pod. */
const CA_PATH = '/etc/metad-extra-ca/ca.crt';

const VALUES_COMMENT = `# helm install metad <chart> --namespace metad --values values.yaml --set image.repository=…
# Without the Prometheus operator, set monitors.enabled to false. For a backup to S3, add
# backup.serviceAccount, and AWS_REGION in backup.settings.`;
const SECRETS_COMMENT = `# kubectl create --namespace metad --filename secrets.yaml
# Do not use \`kubectl apply\`, which would replace the keys of an existing cluster.`;

/** Throws `UsageError` if the backup job could not use the backup's place. */
export function renderKubernetesFiles(setup: Setup): SetupFile[] {
  const { nodes, brokerUrls, secrets, ca, https } = setup;
  const documents: string[] = [];
  /** Adds a Secret, and returns its name. */
  const addSecret = (name: string, stringData: Record<string, string>): string => {
    documents.push(
      formatYaml({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData }),
    );
    return name;
  };
  const brokerCa = ca !== null && requiresTls(brokerUrls) && { settings: { NATS_TLS_CA: CA_PATH } };
  const values = {
    replicas: nodes.length,
    initialMembers: nodes.length,
    partitions: LAYOUT.partitions,
    gatheredNamespaces: [LAYOUT.gatheredNamespaces],
    nats: { url: brokerUrls.join(','), login: 'nkey' },
    secrets: {
      node: addSecret('metad', {
        'node-secret': secrets.nodeSecret,
        'database-url': renderDatabaseUrl(setup, ca && CA_PATH),
        'nats.nk': secrets.nkeys.node.seed,
        'tokens.yml': renderTokensFile(secrets),
      }),
      fieldKeys: addSecret('metad-field-keys', { 'field-keys': `${secrets.fieldKey}\n` }),
      tls: https ? addSecret('metad-tls', { 'tls.crt': https.cert, 'tls.key': https.key }) : '',
      tlsWithoutCa: true,
    },
    ...(ca !== null && { extraCa: { secret: addSecret('metad-ca', { 'ca.crt': ca }) } }),
    ...brokerCa,
    backup: {
      enabled: true,
      place: checkBackupPlace(setup.backupPlace),
      secret: addSecret('metad-operator', { 'operator.nk': secrets.nkeys.jobs.seed }),
      ...brokerCa,
    },
    verification: { enabled: true, fullSchedule: '45 4 * * 0' },
    monitors: {
      enabled: true,
      tokenSecret: addSecret('metad-reader', { token: secrets.tokens.prometheus }),
    },
  };
  return [
    publicFile('kubernetes/values.yaml', `${VALUES_COMMENT}\n${formatYaml(values)}\n`),
    secretFile('kubernetes/secrets.yaml', `${SECRETS_COMMENT}\n${documents.join('\n---\n')}\n`),
  ];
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
