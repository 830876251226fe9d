import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const stamp = { time: 1_800_000_000_000, monotonic: 5, level: 8 };
const disks = { n1: 'd1' };
const cluster = { clusterId: 'metad', featureLevel: 8 };
const setQuota = { type: 'SetQuota', namespace: 'prod', quota: { records: 10 } };
const userEntries = [true, false].map((paused) => encodeJsonLogEntry('pause', stamp, { paused }));
const systemEntries = [
  { type: 'InitCluster', ...cluster, incarnation: 'aa', began: { disks, partitions: 2 } },
  { type: 'SetPause', paused: true },
  { type: 'ConfirmPause', paused: true, revision: 1 },
  setQuota,
  { type: 'NoteBackup', until: 7 },
  { type: 'SetPause', paused: false },
  { type: 'SetPause', paused: true },
  { type: 'ConfirmPause', paused: true, revision: 1 },
  { type: 'BeginIncarnation', ...cluster, from: 'aa', incarnation: 'bb', disks, expected: [] },
  setQuota,
].map((command) => encodeJsonLogEntry('system', stamp, command));

async function record(machine, entries) {
  const steps = [];
  for (const data of entries) {
    const result = machine.apply({ index: steps.length + 1, term: 1, kind: 'command', data });
    let snapshot = '';
    for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
    steps.push({ entry: Buffer.from(data).toString('base64'), rule: result?.rule, snapshot });
  }
  return steps;
}

it('keeps the entries and the snapshots of a pause', async () => {
  const { machine } = new StateMachineHarness(BUILT_IN_KINDS);
  const user = await record(machine, userEntries);
  const system = await record(new SystemStateMachine(() => undefined), systemEntries);
  expect(system.flatMap(({ rule }) => rule ?? [])).toEqual(['writes-paused', 'pause-superseded']);
  expect(user[1].snapshot).not.toContain('isPaused');
  const golden = await readGoldenJson('paused-writes', 8, () => ({ user, system }));
  expect({ user, system }).toEqual(golden);

  async function* chunks() {
    yield Buffer.from(golden.user[0].snapshot);
  }
  await machine.restore({ index: 1, term: 1 }, chunks());
  expect(machine.isPaused).toBe(true);
});
