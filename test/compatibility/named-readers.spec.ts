import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const at = (id, version?) => ({ kind: 'tenant', id, version });
const reader = (id) => ({
  kind: 'tenant',
  id,
  name: 'billing',
  instance: 'pod',
  maxStaleMs: 3_000,
});

it('keeps the entries and the snapshot of named readers, and drops them in a restore', async () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 8;
  const entries = [
    { register: ['a', 'b', 'c'].map(reader) },
    { lapse: [at('a'), at('b', 1), at('c', 9)] },
    { register: [reader('b')] },
    { remove: [at('b', 2), at('c')] },
  ].map((change) => encodeJsonLogEntry('readers', log.stamp(), { namespace: 'prod', ...change }));
  for (const entry of entries) log.commit(entry);
  expect(log.applied.flatMap(({ changes }) => changes)).toEqual([]);

  const chunks = [];
  for await (const chunk of log.machine.capture().chunks()) chunks.push(Buffer.from(chunk));
  const stored = {
    entries: entries.map((entry) => Buffer.from(entry).toString('base64')),
    snapshot: Buffer.concat(chunks).toString(),
  };
  expect(stored).toEqual(await readGoldenJson('named-readers', 8, () => stored));

  const { machine } = new StateMachineHarness(BUILT_IN_KINDS);
  await machine.restore({ index: 4, term: log.term }, log.machine.capture().chunks());
  expect(machine.readers.list('prod')).toEqual([
    { ...reader('a'), version: 2, isLapsed: true },
    { ...reader('b'), version: 3 },
  ]);
  log.commit(encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 1 }));
  expect(log.machine.readers.namespaces()).toEqual([]);
});
