import { expect, it } from '@jest/globals';
import { encodeJsonLogEntry, FEATURE_LEVELS, SystemStateMachine } from '@metad/state-machine';
import { readGoldenJson } from './released-files.js';

const began = { disks: { n1: 'd1' }, partitions: 2 };
const PAUSED_AT_LEVEL_9 = [
  [9, { type: 'InitCluster', clusterId: 'metad', incarnation: 'aa', began, featureLevel: 9 }],
  [9, { type: 'SetPause', paused: true }],
  [9, { type: 'ConfirmPause', paused: true, revision: 1 }],
];
const raise = (level) => ({ type: 'RaiseFeatureLevel', level, knownBy: 'metad 0.11.0' });

/** Applies commands, each with the level of its entry, to a cluster that is paused at level 9. */
function apply(commands, levels = FEATURE_LEVELS) {
  const machine = new SystemStateMachine(() => undefined, levels);
  const entries = [...PAUSED_AT_LEVEL_9, ...commands].map(([level, command], at) => {
    const header = { time: 1_800_000_000_000, monotonic: 5, level };
    const data = encodeJsonLogEntry('system', header, command);
    machine.apply({ index: at + 1, term: 1, kind: 'command', data });
    return Buffer.from(data).toString('base64');
  });
  return { entries, state: machine.state(), digest: machine.digest() };
}

it('raises a paused cluster as level 11 does, and keeps the pause', async () => {
  const recorded = apply([[11, raise(11)]]);
  expect(recorded.state).toMatchObject({
    featureLevel: 11,
    pause: { revision: 1, stage: 'paused' },
  });
  expect(recorded).toEqual(await readGoldenJson('raise-during-pause', 11, () => recorded));
});

it.each([
  [9, 10],
  [9, 11],
  [10, 10],
  [11, 12],
])('refuses an entry of level %i that raises a paused cluster to level %i', (entry, target) => {
  expect(apply([[entry, raise(target)]]).state.featureLevel).toBe(9);
});

it('stops a release without the rule, instead of letting it refuse the raise', () => {
  expect(() => apply([[11, raise(11)]], FEATURE_LEVELS.slice(0, 10))).toThrow(
    /cannot read feature level 11 .* upgrade this node/,
  );
});
