import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;

beforeEach(async () => void (cluster = await TestCluster.open()));
afterEach(() => cluster.close());

describe('METAD_EVENT_FEED', () => {
  it.each([
    ['on', 2],
    ['off', 0],
  ])('%s: subscribers get %d of two events, and watches work', async (setting, count) => {
    const { nats, client, broker } = cluster;
    cluster.launch('n1', { env: { METAD_EVENT_FEED: setting } });
    await cluster.ready('n1');
    // Subscribe on the client's connection, where an event arrives before its command's reply.
    const feed = nats.subscribe(`${broker.prefix}.evt.>`);
    const { position } = await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await client.command('AssignResource', { tenantId: 'acme', resourceId: 'db', node: 'a' });
    expect(feed.getReceived()).toBe(count);
    const watched: unknown[] = [];
    for await (const event of client.watch({ kind: 'resource' }, { from: position })) {
      watched.push(event);
      break;
    }
    expect(watched).toMatchObject([{ type: 'ResourceAssigned' }]);
  });
});
