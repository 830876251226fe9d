import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { samplePermissions } from '../../fixtures/secured/sample-configuration.js';

const ACCOUNTS = `accounts {
  METAD { users: [ { user: node, password: node, permissions: ${samplePermissions('nkey')} } ]
    exports: [ { service: "metad.v1.cmd.prod.*" }, { service: "metad.v1.query.prod.*" } ] }
  PROD { users: [ { user: prod, password: prod } ]
    imports: [ { service: { account: METAD, subject: "metad.v1.cmd.prod.*" } }
               { service: { account: METAD, subject: "metad.v1.query.prod.*" } } ] }
}`;

describeWith(missingNatsServer(), 'a caller of an account that imports the service', () => {
  it('gets replies to commands and queries although the broker rewrites the reply subject', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-accounts-'));
    const broker = await NatsServer.start({
      name: 'accounts',
      directory: folder,
      clientPort: await testPort(),
      settings: ACCOUNTS,
    });
    const node = await TestNode.start(folder, {
      NATS_URL: broker.url.replace('//', '//node:node@'),
    });
    const caller = await connectTo(broker.url, { user: 'prod', pass: 'prod' });
    const ask = async (subject: string, body: object): Promise<unknown> => {
      const options = { timeout: patienceMs };
      return (await caller.request(subject, JSON.stringify(body), options)).json();
    };
    const name = { tenantId: 'acme', resourceId: 'db-1' };
    const commandId = '01990000-0000-7000-8000-000000000001';
    const command = { commandId, data: { ...name, node: 'node-a' } };
    const placed = await ask('metad.v1.cmd.prod.AssignResource', command);
    expect(placed).toMatchObject({ outcome: 'applied' });
    const query = { params: name, consistency: 'linearizable' };
    const found = await ask('metad.v1.query.prod.GetResource', query);
    expect(found).toMatchObject({ item: { id: 'acme/db-1', data: { node: 'node-a' } } });
    await caller.close();
    await node.stop();
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  });
});
