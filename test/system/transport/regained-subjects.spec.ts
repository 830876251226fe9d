import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';

// The broker may deny a node's subscriptions for a while, for example after a configuration
// mistake. This test needs nats-server, because the embedded broker has no permissions.

const configuration = (denied: string): string => `authorization { users: [
  { user: node, password: node, permissions: { subscribe: { deny: [${denied}] } } }
  { user: caller, password: caller }
] }`;

describeWith(missingNatsServer(), 'a node whose subscriptions were denied', () => {
  it('receives commands again once the broker allows it', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'metad-regained-'));
    const clientPort = await testPort();
    const start = (denied: string): Promise<NatsServer> =>
      NatsServer.start({
        name: 'strict',
        directory,
        clientPort,
        settings: configuration(denied),
      });
    let broker = await start('"metad.v1.cmd.>"');
    const node = await TestNode.start(directory, {
      NATS_URL: broker.url.replace('//', '//node:node@'),
    });
    try {
      await node.says(/subscription failed/);
      await broker.stop();
      broker = await start('');
      const caller = await connect({ servers: broker.url, user: 'caller', pass: 'caller' });
      const data = { tenantId: 'acme', cell: 'c1' };
      const command = { commandId: '01990000-0000-4000-8000-000000000001', data };
      const reply = await eventually('a command is answered', () =>
        caller.request('metad.v1.cmd.prod.PlaceTenant', JSON.stringify(command)),
      );
      expect(reply.json()).toMatchObject({ events: [{ type: 'TenantPlaced' }] });
      await caller.close();
    } finally {
      await node.stop();
      await broker.stop();
      rmSync(directory, { recursive: true, force: true });
    }
  });
});
