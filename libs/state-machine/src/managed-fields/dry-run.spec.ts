import { expect, it } from '@jest/globals';
import { partitionWith } from '../testing/index.js';
import { managedGrowthOf } from './dry-run.js';

it('exempts a generation from quotas, but not the text of an error', () => {
  const job = { kind: 'job', about: 'Jobs', key: ['job'], reconciled: true, lastError: true };
  const { registry } = partitionWith(job).machine.kinds;
  const before = { value: { job: 'a', generation: 9 } };
  const after = { value: { job: 'a', generation: 10, lastError: { message: 'refusé' } } };
  expect(managedGrowthOf(registry, [{ kind: 'job', before, after }] as never)).toBe(1);
});
