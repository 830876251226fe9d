import { expect, it } from '@jest/globals';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { readGoldenJson } from './released-files.js';

const run = (place, step, error) => ({ type: 'NoteBackupRun', place, step, at: 7, error });
const verification = (place, result = { fault: null, replayed: false, at: 7 }) => ({
  type: 'NoteBackupVerification',
  place,
  result,
});

async function apply(level, notes) {
  const began = { disks: { n1: 'd1' }, partitions: 2 };
  const init = {
    type: 'InitCluster',
    clusterId: 'metad',
    incarnation: 'aa',
    began,
    featureLevel: level,
  };
  const machine = new SystemStateMachine(() => undefined);
  const header = { time: 1_800_000_000_000, monotonic: 5, level };
  const entries = [init, ...notes].map((command, at) => {
    const data = encodeJsonLogEntry('system', header, command);
    machine.apply({ index: at + 1, term: 1, kind: 'command', data });
    return Buffer.from(data).toString('base64');
  });
  let snapshot = '';
  for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
  const errors = machine.state().backupFailures?.map(({ error }) => error);
  return { entries, snapshot, digest: machine.digest(), errors };
}

it('records the failures of backups as level 10 does', async () => {
  const recorded = await apply(10, [
    verification('/other-job'),
    run('/other-job', 'create', 'replaced by a later error'),
    run('/other-job', 'create', 'outlasts a success elsewhere'),
    run('/mistyped', 'create', 'ends with a success elsewhere'),
    run('/repaired', 'create', 'ends with its own success'),
    run('/repaired', 'verify', 'outlasts the other step'),
    run('/repaired', 'create', null),
    run('/verified', 'create', 'outlasts a verification'),
    run('/verified', 'verify', 'ends with a result'),
    verification('/verified'),
    run('/forgotten', 'create', 'ends with its place'),
    verification('/forgotten', null),
  ]);
  expect(recorded.errors).toEqual([
    'outlasts a success elsewhere',
    'outlasts the other step',
    'outlasts a verification',
  ]);
  const golden = await readGoldenJson('backup-failures', 10, () => recorded);
  expect(recorded).toEqual(golden);
  const restored = new SystemStateMachine(() => undefined);
  await restored.restore({ index: golden.entries.length }, [Buffer.from(golden.snapshot)]);
  expect(restored.digest()).toBe(golden.digest);
});

it('keeps the latest 16 failures', async () => {
  const places = [...'abcdefghijklmnopq'];
  const notes = places.map((place) => run(place, 'create', place));
  expect((await apply(10, notes)).errors).toEqual(places.slice(1));
});

it('records none at level 9', async () => {
  expect((await apply(9, [run('/a', 'create', 'full')])).errors).toBeUndefined();
});
