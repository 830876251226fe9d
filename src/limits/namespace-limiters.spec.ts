import { expect, it } from '@jest/globals';
import type { NamespaceQuota } from '@metad/state-machine';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { NamespaceLimiters } from './namespace-limiters.js';
import { NodeLoad } from './node-load.js';

it('counts only the refusals of concurrency limits in metad_namespace_refused_total', () => {
  const clock = new ManualClock();
  const load = new NodeLoad(clock);
  const quotas = { of: () => ({ commands: 1 }) as NamespaceQuota };
  const limiters = new NamespaceLimiters(quotas, clock, load);
  const slots = limiters.open('commands', 'commands', Infinity);
  const rowsOf = (metric: string) => limiters.metrics[metric]![1]();

  slots.take('prod');
  expect(() => slots.take('prod')).toThrow(/limit of 1 concurrent commands/);
  const waited = { message: 'the command waited too long', limit: 'workWaitMsMax', max: 1 };
  load.on('commands').of('prod').refuse('prod', waited);

  expect(rowsOf('metad_namespace_refused_total{share,namespace}')).toEqual([
    ['commands', 'prod', 1],
  ]);
  expect(rowsOf('metad_refusals_total{share,namespace,limit}')).toEqual([
    ['commands', 'prod', 'commands', 1],
    ['commands', 'prod', 'workWaitMsMax', 1],
  ]);
});
