import { MetadClient } from '@metad/client';
import type { MetadServers } from '../peers/metad/servers.js';

/** The inbox prefixes of a back end with and without the login for all namespaces, by their names in the results. */
export const INBOX_PREFIXES = {
  'one inbox': '_INBOX.{namespace}.backend',
  'an inbox for each namespace': '_INBOX.{namespace}',
};

/** Returns the options of a service's client, whose role may not call the partitions' leaders. */
export const backEndOptions = ({ natsUrl }: MetadServers, inboxPrefix: string) =>
  ({
    servers: natsUrl,
    namespace: 'fleet',
    routing: 'any',
    inboxPrefix,
    timeoutMs: 60_000,
  }) as const;

export const connectBackEnd = (servers: MetadServers, inboxPrefix: string): Promise<MetadClient> =>
  MetadClient.connect(backEndOptions(servers, inboxPrefix));

/** Creates a record with a value of 256 bytes. */
export async function createRecord(
  metad: MetadClient,
  command: 'PutItem' | 'PutWorkload',
  tenantId: string,
  resourceId: string,
): Promise<void> {
  const data = { tenantId, resourceId, node: 'n1', value: 'v'.repeat(256) };
  await metad.command(command, data, { expect: { absent: true } });
}
