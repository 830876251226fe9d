import { beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient, TenantKind } from '@metad/client';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { describeManagedFields, KINDS } from '../../../contract/managed-fields.suite.js';
import { describeTransactions } from '../../../contract/transactions.suite.js';
import type { Bench } from '../checklist/bench.js';
import { httpWay, natsWay } from './way.js';

/** Applies more kinds, so it must follow the chapters that expect only the built-in ones. */
export function managedFieldsChapter(bench: () => Bench): void {
  describe('applied kinds', () => {
    beforeAll(async () => {
      const { cluster, wire } = bench();
      for (const written of KINDS) await wire.admin('n1', 'kind.apply', { written });
      await cluster.settled();
    });

    describeManagedFields('over NATS', () => natsWay(bench().cluster.broker, '@nats-io'));
    describeManagedFields('over HTTP', () => httpWay(bench().http[1], bench().ledger));
    describeTransactions('over NATS', () => natsWay(bench().cluster.broker, '@nats-io'));
    describeTransactions('over HTTP', () => httpWay(bench().http[1], bench().ledger));

    it("the client sends a transaction directly to its home's leader", async () => {
      const { url: servers, prefix: subjectPrefix } = bench().cluster.broker;
      let last;
      const onCall = (report) => (last = report);
      const metad = await MetadClient.connect({
        servers,
        subjectPrefix,
        namespace: 'routed',
        timeoutMs: patienceMs,
        onCall,
      });
      const steps = [...'abcdef'].map((id) => metad.kind(TenantKind).steps.get(id));
      try {
        await eventually('the leader answers', async () => {
          expect((await metad.transaction(steps)).reads).toEqual(steps.map(() => null));
          return last.partition !== null;
        });
      } finally {
        await metad.close();
      }
    });
  });
}
