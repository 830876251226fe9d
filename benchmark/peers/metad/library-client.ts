import { MetadClient } from '@metad/client';
import { parseKindDeclaration } from '@metad/kinds/rules';
import type { Done, PeerAddress, PeerClient } from '../peer.js';
import { nodeNameOfRecord, tenantOf } from './client.js';
import { benchRecords, declarations, namespace } from './records.js';

/** Connects to metad as a service would, through `@metad/client` with its retries and promises. */
export async function connectMetadLibrary(address: PeerAddress): Promise<PeerClient> {
  const kinds = [parseKindDeclaration(declarations.item, [])];
  const client = await MetadClient.connect({
    namespace: namespace,
    servers: address.endpoints,
    kinds,
  });
  const { item } = benchRecords;
  const put = (record: number, value: string, done: Done): void => {
    const data = item.data(tenantOf(record), `r${record}`, nodeNameOfRecord(record), value);
    settle(client.command(item.put, data), done);
  };
  return {
    insert: put,
    put,
    get: (record, done) => {
      const params = { tenantId: tenantOf(record), resourceId: `r${record}` };
      settle(client.query(item.get, params), done);
    },
    close: () => client.close(),
  };
}

function settle(answer: Promise<unknown>, done: Done): void {
  answer.then(
    () => done(null),
    (error: unknown) => done(error as Error),
  );
}
