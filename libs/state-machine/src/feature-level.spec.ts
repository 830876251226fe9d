import { beforeEach, describe, expect, it } from '@jest/globals';
import type { CommandRequest } from '@metad/contract';
import { StateMachineHarness, EMPTY_RAFT_CONFIG } from './testing/index.js';
import {
  PREVIOUS_RELEASE_FEATURE_LEVELS,
  NEXT_RELEASE_KINDS,
  NEXT_RELEASE_FEATURE_LEVELS,
} from './testing/index.js';

const long = { id: 'too-long' };
const isLongRefused = 'RULE_VIOLATED';

let log: StateMachineHarness;
const rejected = (): (string | null)[] => log.applied.map((entry) => entry.rejected);

beforeEach(() => {
  log = new StateMachineHarness(NEXT_RELEASE_KINDS, NEXT_RELEASE_FEATURE_LEVELS);
});

describe('a rule that a feature level changed', () => {
  it('decides each entry by the level that the entry was written at', () => {
    log.send('TakeNote', { id: 'long-ago' }, { level: 1 });
    log.send('TakeNote', long, { level: 2 });
    log.send('TakeNote', { id: 'new' }, { level: 2 });
    expect(rejected()).toEqual([null, isLongRefused, null]);
    expect(log.replay().digest()).toBe(log.machine.digest());
  });

  it('stays active under a leader that does not yet know that the level was raised', async () => {
    log.send('TakeNote', { id: 'new' }, { level: 2 });
    const restored = await log.restored();
    log.send('TakeNote', long, { level: 1 });
    expect(rejected()).toEqual([null, isLongRefused]);
    restored.apply(log.entries[1] as never, undefined);
    expect([restored.records.size, log.machine.records.size]).toEqual([1, 1]);
  });

  it('does not apply to a dry run before its level is active', () => {
    const dryRun = (level: number): boolean => {
      const request: CommandRequest = { commandId: log.freshId(), data: long };
      return log.machine.dryRun('prod', 'TakeNote', request, log.stamp(level)).outcome.accepted;
    };
    expect([dryRun(1), dryRun(2)]).toEqual([true, false]);
  });
});

describe('a release that does not support the feature level', () => {
  const tooOld =
    /cannot read feature level 2 \(it supports levels up to 1\).*: upgrade this node to/;

  it('rejects an entry of that level, and applies entries of earlier levels', () => {
    log.send('TakeNote', { id: 'old' }, { level: 1 });
    log.send('TakeNote', { id: 'new' }, { level: 2 });
    const older = new StateMachineHarness(
      NEXT_RELEASE_KINDS,
      PREVIOUS_RELEASE_FEATURE_LEVELS,
    ).newMachine(() => undefined);
    const [first, second] = log.entries;
    older.apply(first as never, undefined);
    expect(() => older.apply(second as never, undefined)).toThrow(tooOld);
    expect([older.appliedIndex(), older.records.size]).toEqual([1, 1]);
  });

  it('reads snapshots from a newer release until the level is raised', async () => {
    const restoredByOlder = async (): Promise<string> => {
      const older = new StateMachineHarness(
        NEXT_RELEASE_KINDS,
        PREVIOUS_RELEASE_FEATURE_LEVELS,
      ).newMachine(() => undefined);
      const image = log.machine.capture();
      const meta = { index: image.index, term: log.term, conf: EMPTY_RAFT_CONFIG };
      await older.restore(meta, image.chunks());
      return older.digest();
    };
    log.send('TakeNote', { id: 'old' }, { level: 1 });
    expect(await restoredByOlder()).toBe(log.machine.digest());
    log.send('TakeNote', { id: 'new' }, { level: 2 });
    await expect(restoredByOlder()).rejects.toThrow(tooOld);
  });
});
