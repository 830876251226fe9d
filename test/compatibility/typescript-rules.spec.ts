import { expect, it } from '@jest/globals';
import { accept } from '@metad/eventsourcing';
import { compileKinds } from '@metad/kinds/typescript';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const state = { type: 'enum', values: ['new', 'running', 'done'], optional: true };
const { registry, fingerprint } = compileKinds([
  { kind: 'queue', about: 'Queues', key: ['queue'] },
  {
    kind: 'job',
    about: 'Jobs',
    key: ['queue', 'job'],
    parent: { kind: 'queue', by: ['queue'], required: true },
    fields: { state: { ...state, initial: ['new'], moves: { new: ['running'] } } },
    rules: {
      version: 1,
      commands: { MoveJob: { state } },
      events: ['JobMoved'],
      decide: (_state, { name, data }) =>
        name === 'MoveJob' ? accept({ type: 'JobMoved', data }) : null,
    },
  },
]);

function rejectionsAt(level: number) {
  const log = Object.assign(new StateMachineHarness(registry), { level });
  log.send('PutQueue', { queue: 'q' });
  return [
    { job: 'a', state: 'done' },
    { job: 'b', state: 'new' },
    { job: 'b', state: 'done' },
    { job: 'b' },
    { job: 'c', state: 'new', queue: 'none' },
  ].map((data) => log.send('MoveJob', { queue: 'q', ...data }).outcome.rejection ?? null);
}

it('binds TypeScript rules by initial, moves and a required parent as level 11 does', async () => {
  const found = { fingerprint, rejections: rejectionsAt(11) };
  const rules = found.rejections.map((one) => one?.rule);
  expect(rules).toEqual(['moves', undefined, 'moves', 'moves', 'parent-exists']);
  expect(found).toEqual(await readGoldenJson('typescript-rules', 11, () => found));
});

it('does not bind the entries of earlier levels', () => {
  expect(rejectionsAt(10)).toEqual(Array(5).fill(null));
});
