/** The logins of the administrator and of the application. */
import { join } from 'node:path';
import { requiresTls } from '@metad/foundation';
import { renderEnvironmentFile } from './environment-file.js';
import { publicFile, secretFile, type Setup, type SetupFile } from './setup.js';

const APPLICATION_USER = 'app';

export function renderClientFiles({
  folder,
  namespace,
  brokerUrls,
  ca,
  secrets,
}: Setup): SetupFile[] {
  const { applicationPassword: password, nkeys, tokens } = secrets;
  const adminKey = secretFile('admin/admin.nk', `${nkeys.admin.seed}\n`);
  const brokerCa = ca !== null && requiresTls(brokerUrls) ? publicFile('admin/ca.pem', ca) : null;
  const context = (name: string, login: object): SetupFile => {
    const tls = brokerCa && { ca: join(folder, brokerCa.path) };
    const fields = { url: brokerUrls.join(','), ...tls, ...login, namespace };
    return secretFile(`admin/${name}.json`, `${JSON.stringify(fields, null, 2)}\n`);
  };
  const urls = brokerUrls.map((url) => url.replace('//', `//${APPLICATION_USER}:${password}@`));
  const application = { NATS_URL: urls.join(','), METAD_NAMESPACE: namespace };
  return [
    adminKey,
    ...(brokerCa === null ? [] : [brokerCa]),
    context('metad', { nkey: join(folder, adminKey.path) }),
    context('metad-app', { user: APPLICATION_USER, password }),
    secretFile('admin/dashboard-token', `${tokens.admin}\n`),
    secretFile(
      'application.env',
      renderEnvironmentFile("The login of the application's services.", application),
    ),
  ];
}
