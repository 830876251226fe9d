import { randomBytes } from 'node:crypto';
import { nkeys } from '@nats-io/transport-node';
import { generateApiToken, hashToken } from '../../auth/tokens/tokens-file.js';
import { formatYaml } from '../../files/yaml-text.js';
import type { Nkey, SetupSecrets } from './setup.js';

const generateKey = (): string => randomBytes(32).toString('base64');
/** A password has only letters and digits, so that no URL needs to escape it. */
const generatePassword = (): string => randomBytes(24).toString('hex');

function generateNkey(): Nkey {
  const pair = nkeys.createUser();
  return { publicKey: pair.getPublicKey(), seed: Buffer.from(pair.getSeed()).toString() };
}

export const generateSecrets = (): SetupSecrets => ({
  nodeSecret: generateKey(),
  fieldKey: generateKey(),
  databasePassword: generatePassword(),
  applicationPassword: generatePassword(),
  nkeys: { node: generateNkey(), admin: generateNkey(), jobs: generateNkey() },
  tokens: { admin: generateApiToken(), prometheus: generateApiToken() },
});

/** Returns the nodes' tokens file. Prometheus reads an unused namespace, and therefore only the metrics. */
export function renderTokensFile({ tokens: { admin, prometheus } }: SetupSecrets): string {
  const sha256 = (token: string): string => hashToken(token).toString('hex');
  const tokens = [
    { name: 'admin', role: 'operator', sha256: sha256(admin) },
    { name: 'prometheus', role: 'reader', namespaces: ['none'], sha256: sha256(prometheus) },
  ];
  return `${formatYaml({ tokens })}\n`;
}
