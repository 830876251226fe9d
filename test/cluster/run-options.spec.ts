import { describe, expect, it } from '@jest/globals';
import { readRunOptions } from './run-options.js';

describe('readRunOptions', () => {
  it.each([
    ['--faults', 'kill,spilt', 'unknown fault "spilt"'],
    ['--faults', '', 'unknown fault ""'],
    ['--nodes', '2', '--nodes must be an integer of at least 3'],
    ['--nodes', '9', '--nodes must be at most 8'],
    ['--replicas', '2', '--replicas must be all, 3 or 5'],
    ['--seed', 'abc', '--seed must be an integer'],
    ['--partitions', '0', '--partitions must be an integer of at least 1'],
    ['--minutes', 'soon', '--minutes must be a positive number'],
  ])('rejects %s "%s"', (option, value, message) => {
    expect(() => readRunOptions([option, value])).toThrow(message);
  });

  it('reads valid options', () => {
    const args = '--faults kill,reject-rows --nodes 5 --seed 0 --minutes 0.5'.split(' ');
    expect(readRunOptions(args)).toMatchObject({
      faults: ['kill', 'reject-rows'],
      nodes: 5,
      seed: 0,
      minutes: 0.5,
    });
  });

  it('injects database faults in the nightly profile but not by default', () => {
    expect(readRunOptions([]).faults).not.toContain('older-database');
    expect(readRunOptions(['--profile', 'nightly']).faults).toContain('older-database');
  });
});
