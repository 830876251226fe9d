import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { NamedNodes } from '../fixtures/secured/named-nodes.js';

let nodes: NamedNodes;

beforeEach(async () => void (nodes = await NamedNodes.open('event-feed')));
afterEach(() => nodes.close());

describe('METAD_EVENT_FEED', () => {
  it.each([
    ['on', 2],
    ['off', 0],
  ])('%s: subscribers get %d of two events, and watches work', async (setting, count) => {
    const { nats, client, broker } = nodes;
    nodes.launch('n1', ['n1'], { METAD_EVENT_FEED: setting });
    await nodes.ready('n1');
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
