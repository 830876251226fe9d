import { expect, it } from '@jest/globals';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { readGoldenJson } from './released-files.js';

const type = 'NoteBackupVerification';
const note = (place, fault, replayed = false) => ({
  type,
  place,
  result: { fault, replayed, at: 7 },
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
  const entries = [init, ...notes].map((command, at) => {
    const data = encodeJsonLogEntry(
      'system',
      { time: 1_800_000_000_000, monotonic: 5, level },
      command,
    );
    machine.apply({ index: at + 1, term: 1, kind: 'command', data });
    return Buffer.from(data).toString('base64');
  });
  let snapshot = '';
  for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
  const places = machine.state().backupVerifications?.map(({ place, fault }) => fault ?? place);
  return { entries, snapshot, digest: machine.digest(), places };
}

it('records the verifications of backups as level 8 does', async () => {
  const sound = [...'abcdefghijklmn'];
  const recorded = await apply(8, [
    note('/replayed', 'the states differ', true),
    note('/replayed', null),
    note('/oldest-success', null),
    note('/repaired', 'a checksum differs'),
    note('/repaired', null),
    note('/forgotten', 'a file is missing'),
    { type, place: '/forgotten', result: null },
    ...sound.map((place) => note(place, null)),
  ]);
  expect(recorded.places).toEqual(['the states differ', '/repaired', ...sound]);
  const golden = await readGoldenJson('backup-verifications', 8, () => recorded);
  expect(recorded).toEqual(golden);
  const restored = new SystemStateMachine(() => undefined);
  await restored.restore({ index: golden.entries.length }, [Buffer.from(golden.snapshot)]);
  expect(restored.digest()).toBe(golden.digest);
});

it('records none at level 7', async () => {
  expect((await apply(7, [note('/a', null)])).places).toBeUndefined();
});
