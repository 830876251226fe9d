import { beforeAll, describe } from '@jest/globals';
import { describeManagedFields, KINDS } from '../../../contract/managed-fields.suite.js';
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
    describeManagedFields('over HTTP', () => httpWay(bench().http[1]));
  });
}
