import 'reflect-metadata';
import { Test, type TestingModule } from '@nestjs/testing';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import {
  METADATA_CLIENT,
  MetadataClientModule,
  type MetadataClientOptions,
} from '@metad/client/nest';
import { startBroker, type EmbeddedBroker } from '../../tools/dev-cluster/index.js';
import { patienceMs } from '../fixtures/eventually.js';
import { testPort } from '../fixtures/ports.js';

const tenantId = 'acme';
let port: number;
let broker: EmbeddedBroker | null;
let service: NatsConnection | null;
let application: TestingModule | null;

beforeEach(async () => {
  port = await testPort();
  [broker, service, application] = [null, null, null];
});
afterEach(async () => {
  await application?.close();
  await service?.close();
  await broker?.close();
});

async function start(options: Partial<MetadataClientOptions> = {}): Promise<MetadClient> {
  const servers = `nats://127.0.0.1:${port}`;
  const client = MetadataClientModule.forRoot({ servers, namespace: 'prod', ...options });
  application = await Test.createTestingModule({ imports: [client] }).compile();
  return application.get<MetadClient>(METADATA_CLIENT);
}

/** Starts a broker and a stub service that answers every query and sends each watch one record. */
async function startService(): Promise<void> {
  broker = await startBroker({ port });
  const connection = await connect({ servers: broker.url });
  service = connection;
  const standing = { position: 'm1.aa.1.1', lagMs: 0 };
  connection.subscribe('metad.v1.query.prod.*', {
    callback: (_error, message) =>
      void message.respond(JSON.stringify({ item: { id: tenantId }, ...standing })),
  });
  connection.subscribe('metad.v1.watch.prod', {
    callback: (_error, message) => {
      const { inbox } = message.json<{ inbox?: string }>();
      message.respond('{}');
      const record = { event: 'snapshot', record: { id: tenantId }, position: standing.position };
      if (inbox !== undefined) connection.publish(inbox, JSON.stringify(record));
    },
  });
  await connection.flush();
}

describe('an application whose broker is unreachable', () => {
  it('starts, reports why calls fail, and completes pending calls once the broker is up', async () => {
    const metad = await start();
    await expect(metad.query('GetTenant', { tenantId }, { timeoutMs: 1 })).rejects.toMatchObject({
      code: 'NO_LEADER',
      definite: true,
      message: expect.stringMatching(/^there is no connection to the broker: .*refused/i),
    });
    const waiting = metad.query('GetTenant', { tenantId }, { timeoutMs: patienceMs });
    const records = metad.watch({}, { from: 'snapshot' })[Symbol.asyncIterator]();
    const first = records.next();
    await startService();
    expect((await waiting).item.id).toBe(tenantId);
    expect((await first).value).toMatchObject({ record: { id: tenantId } });
    await records.return();
  });

  it('can be closed before it has ever connected', async () => {
    const metad = await start();
    const waiting = metad.query('GetTenant', { tenantId }, { timeoutMs: patienceMs });
    await application?.close();
    await expect(waiting).rejects.toMatchObject({ details: { reason: 'closed' } });
  });

  it('fails to start when waitForConnection is set', async () => {
    await expect(start({ waitForConnection: true })).rejects.toThrow(/refused/i);
  });
});
