// Calls thousands of namespaces at once on a real node, which requires an inbox in each.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;

beforeAll(async () => {
  const env = {
    METAD_GATHERED_NAMESPACES: '*',
    METAD_INBOX_PREFIX: '_INBOX.{namespace}',
  };
  cluster = await TestCluster.start({ env });
});
afterAll(() => cluster.close());

it.each([
  ['_INBOX.{namespace}', 'first'],
  ['_INBOX.{namespace}.backend', 'second'],
])(
  'answers 10,000 calls to as many namespaces, below %s',
  async (inboxPrefix, resourceId) => {
    const client = await MetadClient.over(cluster.nats, {
      namespace: 'fleet',
      subjectPrefix: cluster.broker.prefix,
      routing: 'any',
      inboxPrefix,
      // No attempt is repeated, so one lost reply would fail its call.
      timeoutMs: 50_000,
      attemptTimeoutMs: 50_000,
    });
    try {
      const data = { tenantId: 't', resourceId, node: 'n1' };
      const replies = await Promise.all(
        Array.from({ length: 10_000 }, (_, at) =>
          client.in(`c${at}`).command('AssignResource', data, { brief: true }),
        ),
      );
      expect(new Set(replies.map(({ outcome }) => outcome))).toEqual(new Set(['applied']));
      for await (const first of client
        .in('_all')
        .watch({ kind: 'resource' }, { from: 'snapshot' })) {
        expect(first).toMatchObject({ record: { namespace: expect.stringMatching(/^c\d+$/) } });
        break;
      }
    } finally {
      await client.close();
    }
  },
  60_000,
);
