import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { isPortFree } from '../../../tools/dev-cluster/process/free-port.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { describeBroker } from '../../contract/broker.suite.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

describeWith(missingNatsServer(), 'a real broker', () => {
  let directory: string;
  const start = async (name: string): Promise<NatsServer> =>
    NatsServer.start({ name, directory, clientPort: await testPort() });

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'metad-broker-'));
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  describeBroker('nats-server', async () => {
    const server = await start('b1');
    return { url: server.url, port: server.port, close: () => server.stop() };
  });

  it('is gone when it is stopped, though restarts overlapped', async () => {
    const server = await start('b2');
    await Promise.all([server.restart(50), server.restart(10)]);
    await server.stop();
    expect(await isPortFree(server.port)).toBe(true);
  });
});
