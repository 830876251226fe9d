import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { LEVEL_OF } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { RecordRows } from '../records/record-rows.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';
import { CascadeSweeper } from './cascade-sweeper.js';

const folder = { kind: 'folder', about: 'A folder', key: ['folder'], cascade: true };
const parent = { kind: 'folder', by: ['folder'], required: true };
const file = { kind: 'file', about: 'A file', key: ['folder', 'file'], parent, owner: true };

let harness, now, sent, dryRuns;
const apply = (written) => harness.kinds({ type: 'ApplyKind', written });
const send = (command, data) =>
  expect(harness.send(command, data).outcome.rejection).toBe(undefined);
const count = (kind) => harness.machine.records.countOf(kind);
function fill(name, files) {
  send('PutFolder', { folder: name });
  for (let at = 0; at < files; at += 1) send('PutFile', { folder: name, file: `f${at}` });
}
function newSweeper() {
  const driver = {
    execute: async ({ command, request }) => (
      sent.push(request.data),
      harness.send(command, request.data)
    ),
    dryRun: async ({ namespace, command, request }) => {
      dryRuns += 1;
      return harness.machine.dryRun(namespace, command, request, harness.stamp());
    },
  };
  const ports = { driver, clock: { monotonic: () => now }, newCommandId: () => harness.freshId() };
  return new CascadeSweeper(ports, asPartitionId(1), harness.machine);
}
async function sweep(sweeper = newSweeper(), until = () => false) {
  for await (const _slice of sweeper.sweep()) if (until()) return;
}

beforeEach(() => {
  [harness, now, sent, dryRuns] = [new StateMachineHarness(BUILT_IN_KINDS), 0, [], 0];
  harness.level = LEVEL_OF.cascades;
  apply(folder);
  apply(file);
});
afterEach(() => void jest.restoreAllMocks());

describe('CascadeSweeper', () => {
  it('scans the partition once, and then visits only the children of a deleted record', async () => {
    fill('kept', 300);
    fill('first', 1);
    send('DeleteFolder', { folder: 'first' });
    await sweep();
    fill('second', 40);
    send('DeleteFolder', { folder: 'second' });
    const visit = jest.spyOn(RecordRows.prototype, 'isTaken');
    await sweep();
    expect([count('folder'), count('file'), sent.length]).toEqual([1, 300, 2 + 41]);
    expect(visit).toHaveBeenCalledTimes(40);
  });

  it('finishes a small cascade during a large one, which a snapshot then continues', async () => {
    fill('large', 1200);
    fill('small', 2);
    for (const name of ['large', 'small']) send('DeleteFolder', { folder: name });
    await sweep(
      newSweeper(),
      () => harness.machine.records.dependentsOf('folder', 'prod', 'small') === 0,
    );
    expect(count('file')).toBeGreaterThan(0);
    harness.machine = await harness.restored();
    await sweep();
    expect([count('folder'), count('file'), sent.length]).toEqual([0, 0, 1204]);
  });

  it('logs one entry for a blocked child, and then repeats a dry run with a backoff', async () => {
    const ownership = { folder: 'a', file: 'f0', owner: 'worker' };
    fill('a', 1);
    send('ClaimFile', ownership);
    send('DeleteFolder', { folder: 'a' });
    const sweeper = newSweeper();
    for (; now < 60_000; now += 250) await sweep(sweeper);
    expect([sent.length, dryRuns]).toEqual([1, 15]);
    send('ReleaseFile', ownership);
    now += 6_000;
    await sweep(sweeper);
    expect(count('folder')).toBe(0);
  });

  describe.each([
    ['exists', () => {}],
    [
      'is being deleted without a cascade',
      () => send('SetRecord', { kind: 'folder', id: 'a', data: null }),
    ],
  ])('when a recreated parent %s', (_state, prepare) => {
    async function childrenAfterLateCommands(alter) {
      apply({ ...folder, reconciled: true, finalizers: ['disk'] });
      harness.settleKinds();
      fill('a', 1);
      send('DeleteFolder', { folder: 'a' });
      await sweep();
      send('FinalizeFolder', { folder: 'a', finalizer: 'disk' });
      fill('a', 1);
      prepare();
      for (const { commands } of sent) harness.send('Batch', { commands: alter(commands) });
      await sweep();
      return count('file');
    }

    it('a late command leaves the recreated child', async () => {
      expect(await childrenAfterLateCommands((steps) => steps)).toBe(1);
    });

    it('the planted bug of a missing check deletes that child', async () => {
      expect(await childrenAfterLateCommands((steps) => steps.slice(1))).toBe(0);
    });
  });

  it('begins no cascade in a dry run, in SetRecord, or while the option is being removed', () => {
    fill('a', 1);
    const data = { folder: 'a' };
    harness.machine.dryRun(
      'prod',
      'DeleteFolder',
      { commandId: harness.freshId(), data },
      harness.stamp(),
    );
    const set = harness.send('SetRecord', { kind: 'folder', id: 'a', data: null });
    expect(set.outcome.rejection.rule).toBe('removed-without-dependents');
    apply({ ...folder, cascade: false });
    expect(harness.send('DeleteFolder', data).outcome.rejection.rule).toBe(
      'finalizer-being-removed',
    );
    expect(harness.machine.records.cascades.hasParents).toBe(false);
  });
});
