import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

it('reports an erasure that concerns only read models, and does not remember it', async () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 10;
  const payload = { scope: { namespace: 'prod' }, now: false, onlyReadModels: true } as const;
  const entry = encodeJsonLogEntry('erase', log.stamp(), payload);
  const golden = await readGoldenJson('model-erasures', 10, () => ({
    entry: Buffer.from(entry).toString('base64'),
  }));
  log.commit(Buffer.from(golden.entry, 'base64'));
  expect(log.applied.at(-1)?.erased).toEqual({ namespace: 'prod', onlyReadModels: true });
  expect(log.machine.erasures().items).toEqual([]);
});
