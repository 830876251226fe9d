import type { NodeConnectionOptions } from '@nats-io/transport-node';
import { readPemFile } from '../files/text-file.js';

type TlsOptions = NonNullable<NodeConnectionOptions['tls']>;

/**
 * Returns the TLS options for the given file paths. The options are getters, which the NATS client
 * evaluates at every connection attempt, so that certificates can be rotated.
 */
export function brokerTlsOptions(
  paths: Readonly<Record<'ca' | 'cert' | 'key', string | null | undefined>>,
  handshakeFirst: boolean,
): TlsOptions {
  const options = { handshakeFirst };
  for (const name of ['ca', 'cert', 'key'] as const) {
    const path = paths[name];
    if (!path) continue;
    Object.defineProperty(options, name, { enumerable: true, get: () => readPemFile(path) });
  }
  return options;
}
