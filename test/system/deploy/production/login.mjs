// Logs in at the broker with a file of the set-up, which has a NATS_URL or the seed of an NKey, and prints the result.
import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { connect, nkeyAuthenticator } from '@nats-io/transport-node';

async function tryLogin(file) {
  const text = readFileSync(file, 'utf8');
  const url = file.endsWith('.env') ? new URL(parseEnv(text).NATS_URL) : null;
  const login = url
    ? { user: url.username, pass: url.password }
    : { authenticator: nkeyAuthenticator(Buffer.from(text.trim())) };
  try {
    const tls = { caFile: 'ca.pem' };
    await (await connect({ servers: 'nats.example.org', tls, timeout: 200_000, ...login })).close();
    return 'accepted';
  } catch (error) {
    if (error.name !== 'AuthorizationError') throw error;
    return 'rejected';
  }
}

for (const file of process.argv.slice(2)) console.log(await tryLogin(file));
