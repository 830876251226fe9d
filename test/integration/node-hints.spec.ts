import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { createNatsSubjectBuilders } from '@metad/contract';
import type { NatsConnection } from '@nats-io/transport-node';
import { z } from 'zod';
import { BestEffortBroadcaster } from '../../src/transport/nats/best-effort-broadcaster.js';
import { connectTo, openTestBroker, type TestBroker } from '../fixtures/broker/test-broker.js';
import { eventually } from '../fixtures/eventually.js';

let broker: TestBroker;
let connections: NatsConnection[];

beforeAll(async () => {
  broker = await openTestBroker();
  connections = await Promise.all([connectTo(broker.url), connectTo(broker.url)]);
});
afterAll(async () => {
  await Promise.all(connections.map((connection) => connection.close()));
  await broker.close();
});

it('delivers a valid hint to the other nodes and drops malformed hints', async () => {
  const subject = createNatsSubjectBuilders(broker.prefix).hints(broker.cluster, 'metad');
  const schema = z.object({ partitions: z.array(z.int()).max(2) });
  const [one, other] = connections.map((each) => new BestEffortBroadcaster(each, subject, schema));
  const heard: unknown[] = [];
  const leave = other?.subscribe((hint) => heard.push(hint));
  await connections[1]?.flush();
  for (const forged of [
    '',
    'null',
    '{"partitions":',
    '{"partitions":["1"]}',
    '{"partitions":[1,2,3]}',
  ]) {
    connections[0]?.publish(subject, forged);
  }
  one?.publish({ partitions: [7] });
  await eventually('it is heard', () => heard.length > 0);
  expect(heard).toEqual([{ partitions: [7] }]);
  leave?.();
});
