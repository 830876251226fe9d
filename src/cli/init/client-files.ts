/** The logins of the administrator and of the application. */
import { join } from 'node:path';
import { requiresTls } from '@metad/foundation';
import { renderEnvironmentFile } from './environment-file.js';
import { publicFile, secretFile, type Setup, type SetupFile } from './setup.js';

export function renderClientFiles({
  folder,
  namespace,
  brokerUrls,
  ca,
  secrets,
}: Setup): SetupFile[] {
  const { applicationPassword: password, nkeys, tokens } = secrets;
  const brokerCa = ca !== null && requiresTls(brokerUrls) ? publicFile('admin/ca.pem', ca) : null;
  const context = (name: string, user: 'admin' | 'jobs'): SetupFile[] => {
    const key = secretFile(`admin/${user}.nk`, `${nkeys[user].seed}\n`);
    const tls = brokerCa && { ca: join(folder, brokerCa.path) };
    const fields = { url: brokerUrls.join(','), ...tls, nkey: join(folder, key.path), namespace };
    return [key, secretFile(`admin/${name}.json`, `${JSON.stringify(fields, null, 2)}\n`)];
  };
  const urls = brokerUrls.map((url) => url.replace('//', `//app:${password}@`));
  const application = { NATS_URL: urls.join(','), METAD_NAMESPACE: namespace };
  return [
    ...(brokerCa === null ? [] : [brokerCa]),
    ...context('metad', 'admin'),
    ...context('metad-jobs', 'jobs'),
    secretFile('admin/dashboard-token', `${tokens.admin}\n`),
    secretFile(
      'application.env',
      renderEnvironmentFile("The login of the application's services.", application),
    ),
  ];
}
