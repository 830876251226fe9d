import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { describeZeroValues } from '../../../contract/zero-values.suite.js';
import { retryUntilFinalReply } from '../../../fixtures/cluster/replies.js';
import type { Bench } from './bench.js';
import { Ledger } from './ledger.js';
import { routeOf, Wire, type Fields } from './wire.js';

/** The OpenAPI document has no zero values, so these exchanges stay out of the bench's ledger. */
export function zeroValuesChapter(bench: () => Bench): void {
  const wire = (): Wire => new Wire(bench().wire.nats, bench().wire.prefix, new Ledger());

  describeZeroValues('over NATS', async (subject, body) => {
    const { reply, error } = await wire().ask(subject, body);
    return reply ?? { error };
  });

  describeZeroValues('over HTTP', (subject, body) => {
    const post = async (): Promise<Fields> => {
      const response = await fetch(`${bench().http[1]}/api/v1/${routeOf(subject)}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      });
      return (await response.json()) as Fields;
    };
    return retryUntilFinalReply(subject, post, body);
  });

  describe('zero values in requests that only a node answers', () => {
    const data = { kind: 'tenant', id: 'a', data: { tenantId: 'a', cell: 'a', labels: {} } };
    const setting = { commandId: randomUUID(), namespace: 'zero', data };

    it.each([
      ['admin.n1.partition.describe', null],
      ['admin.n1.partition.describe', { partition: null }],
      ['admin.n1.projection.list', { name: '' }],
      ['admin.n1.record.set', { ...setting, expect: null, meta: null, deadline: '' }],
      ['query.prod.CountBy', { params: { kind: 'tenant', field: 'cell', where: null } }],
      ['query.prod.Facets', { params: { kind: 'tenant', where: null } }],
      ['query.prod.Catchup', { params: { after: 'now', filter: null }, cursor: '' }],
    ])('are absent in %s (%#)', async (subject, body) => {
      expect((await wire().ask(subject, body)).error).toBeNull();
    });

    it.each([null, ''])(
      'do not turn the erasure of record %j into that of a namespace',
      async (id) => {
        const body = { namespace: 'unused', kind: id, id, dryRun: true };
        const { error } = await wire().ask('admin.n1.record.erase', body);
        expect(error?.details).toMatchObject({ faults: [{ field: 'kind' }, { field: 'id' }] });
      },
    );
  });
}
