import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const model = {
  kind: '@model',
  id: '1'.repeat(32),
  name: 'bill',
  instance: 'bill_v1',
  modelVersion: 1,
  over: '_all',
} as const;

it('keeps the entry and the snapshot of a read model over all namespaces', async () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 10;
  const entry = encodeJsonLogEntry('readers', log.stamp(), {
    namespace: 'fleet',
    register: [model],
  });
  expect(log.machine.readers.models.hasModelOverAll()).toBe(false);
  log.commit(entry);

  const chunks = [];
  for await (const chunk of log.machine.capture().chunks()) chunks.push(Buffer.from(chunk));
  const stored = {
    entry: Buffer.from(entry).toString('base64'),
    snapshot: Buffer.concat(chunks).toString(),
  };
  expect(stored).toEqual(await readGoldenJson('models-over-all', 10, () => stored));

  const { machine } = new StateMachineHarness(BUILT_IN_KINDS);
  await machine.restore({ index: 1, term: log.term }, log.machine.capture().chunks());
  expect(machine.readers.models.list('fleet')).toEqual([{ ...model, version: 1 }]);
  expect(machine.readers.models.hasModelOverAll()).toBe(true);
});
