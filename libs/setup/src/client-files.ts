/** The logins of the administrator, the applications and the readers of buckets. */
import { join } from 'node:path';
import { INBOX_PREFIX } from '@metad/contract';
import { requiresTls } from '@metad/foundation';
import { renderEnvironmentFile, type Settings } from './environment-file.js';
import { onOrOff, withOffValues } from './off-values.js';
import { loginsOf, type LoginName } from './secrets.js';
import { publicFile, secretFile, type SetupFile } from './setup-file.js';
import { authorityOf, type Setup } from './setup.js';

type Application = Setup['applications'][number];

/** During a rotation of the administrator's key, this context has the old key. */
export const PREVIOUS_CONTEXT_PATH = 'admin/previous/metad.json';

export const renderClientFiles = (setup: Setup): SetupFile[] => [
  ...renderAdminFiles(setup),
  ...setup.applications.map((application) => {
    const settings = {
      ...deriveApplicationSettings(setup, application),
      ...withOffValues(application.settings),
    };
    return secretFile(
      applicationPathOf(setup, application),
      renderEnvironmentFile("The login of the application's services.", settings),
    );
  }),
  ...setup.buckets.map((bucket) =>
    secretFile(
      `buckets/${bucket}.env`,
      renderEnvironmentFile(
        `The login of the readers of the bucket ${bucket}. Their inbox prefix must be _INBOX_${bucket}.`,
        { NATS_URL: renderBrokerUrl(setup, `bucket:${bucket}`) },
      ),
    ),
  ),
];

export const applicationPathOf = ({ applicationUser }: Setup, { name }: Application): string =>
  name === applicationUser ? 'application.env' : `applications/${name}.env`;

export const deriveApplicationSettings = (setup: Setup, application: Application): Settings => ({
  NATS_URL: renderBrokerUrl(setup, `application:${application.name}`),
  METAD_NAMESPACE: application.namespace,
  METAD_BROKER_ROLE: 'service',
  NATS_INBOX_PREFIX: application.allNamespaces ? `${INBOX_PREFIX}.${application.name}` : null,
  NATS_TLS_STRICT_HOST: requiresTls(setup.broker) ? onOrOff(setup.strictBrokerHost) : null,
});

function renderBrokerUrl(setup: Setup, name: LoginName): string {
  const [{ user, password }] = loginsOf(setup, name);
  const login = [user, password].map(encodeURIComponent).join(':');
  return setup.broker.map((url) => url.replace('//', `//${login}@`)).join(',');
}

function renderAdminFiles(setup: Setup): SetupFile[] {
  const { folder, namespace, broker, secrets } = setup;
  const authority = requiresTls(broker) ? authorityOf(setup, 'broker') : null;
  const brokerCa = authority && publicFile('admin/ca.pem', authority.pem);
  const [adminKey, previousKey] = secrets['admin-key'];
  const context = (path: string, keyName: string, seed: string): SetupFile[] => {
    const key = secretFile(`admin/${keyName}.nk`, `${seed}\n`);
    const fields = {
      url: broker.join(','),
      ...(brokerCa && { ca: join(folder, brokerCa.path) }),
      nkey: join(folder, key.path),
      namespace,
      ...(requiresTls(broker) && { tls_strict_host: setup.strictBrokerHost }),
    };
    return [key, secretFile(path, `${JSON.stringify(fields, null, 2)}\n`)];
  };
  return [
    ...(brokerCa === null ? [] : [brokerCa]),
    ...context('admin/metad.json', 'admin', adminKey),
    ...context('admin/metad-jobs.json', 'jobs', secrets['jobs-key'][0]),
    ...(previousKey === undefined ? [] : context(PREVIOUS_CONTEXT_PATH, 'previous', previousKey)),
    secretFile('admin/dashboard-token', `${secrets['admin-token'][0]}\n`),
  ];
}
