import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { connectTo, openTestBroker, type TestBroker } from '../fixtures/broker/test-broker.js';
import { patienceMs } from '../fixtures/eventually.js';
import { OneNode } from '../fixtures/secured/one-node.js';

// Tests the extremes that the settings allow: more nodes than voters, the maximum number of
// partitions and the longest node names, so that every message has its maximum size.

const partitions = 4_096;
const members = Array.from({ length: 6 }, (_, at) => `${at + 1}`.padEnd(64, 'n'));

let folder: string;
let broker: TestBroker;
let nats: NatsConnection;
let client: MetadClient;
let nodes: OneNode[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'metad-largest-'));
  broker = await openTestBroker();
  nats = await connectTo(broker.url);
  nodes = members.map((name) =>
    OneNode.launch(folder, {
      METAD_NODE: name,
      METAD_MEMBERS: members.join(','),
      METAD_PARTITIONS: String(partitions),
      METAD_DATA_DIR: join(folder, name),
      METAD_NODE_SECRET: 'a secret of this test',
      METAD_CLUSTER: broker.cluster,
      METAD_SUBJECT_PREFIX: broker.prefix,
      NATS_URL: broker.url,
    }),
  );
  await Promise.all(nodes.map((node) => node.says(/"msg":"ready"/)));
  const options = { namespace: 'prod', subjectPrefix: broker.prefix, timeoutMs: patienceMs };
  client = await MetadClient.over(nats, options);
});

afterAll(async () => {
  await client?.close();
  await nats?.close();
  await Promise.all(nodes.map((node) => node.stop()));
  await broker?.close();
  await rm(folder, { recursive: true, force: true });
});

describe('the largest cluster', () => {
  it('becomes ready, takes commands and answers on every node', async () => {
    const ids = Array.from({ length: 40 }, (_, at) => `t-${at}`);
    for (const tenantId of ids) await client.command('PlaceTenant', { tenantId, cell: 'eu-1' });
    const strictly = { consistency: 'linearizable' } as const;
    for (const tenantId of ids) {
      const { item } = await client.query('GetTenant', { tenantId }, strictly);
      expect(item.data.cell).toBe('eu-1');
    }
  });
});
