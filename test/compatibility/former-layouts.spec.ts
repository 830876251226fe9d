import { expect, it } from '@jest/globals';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { readGoldenJson } from './released-files.js';

const layout = { partitions: 1, gathered: { prod: 1 } };
const end = {
  at: 9,
  restoredUntil: 7,
  lastIndexes: [2, 30],
  erasureIndexes: [0, 12],
  startIndexes: [0, 21],
};
const change = (keepsHistory) => ({ layout, layoutEnd: { ...end, keepsHistory } });
const plain = { lastIndexes: [1, 20] };

async function afterRestores(level, restores) {
  const disks = { n1: 'd1' };
  const commands = [
    { type: 'InitCluster', began: { disks, partitions: 1 } },
    ...restores.map((more, at) => ({
      type: 'BeginIncarnation',
      from: `i${at}`,
      disks,
      expected: [],
      ...more,
    })),
  ];
  const machine = new SystemStateMachine(() => undefined);
  const entries = commands.map((more, at) => {
    const command = { clusterId: 'metad', incarnation: `i${at}`, featureLevel: level, ...more };
    const data = encodeJsonLogEntry('system', { time: 9, monotonic: 0, level }, command);
    expect(machine.apply({ index: at + 1, term: 1, kind: 'command', data }).accepted).toBe(true);
    return Buffer.from(data).toString('base64');
  });
  let snapshot = '';
  for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
  return { entries, snapshot, digest: machine.digest() };
}

it('records the former layouts as level 8 does', async () => {
  const stored = await afterRestores(8, [plain, change(true), change(false), plain]);
  expect(JSON.parse(stored.snapshot).state.formerLayouts).toEqual([
    { ...end, keepsHistory: true, incarnation: 'i1', forks: [{ incarnation: 'i0', ...plain }] },
    { ...end, keepsHistory: false, incarnation: 'i2' },
  ]);
  const golden = await readGoldenJson('former-layouts', 8, () => stored);
  expect(stored).toEqual(golden);
  const restored = new SystemStateMachine(() => undefined);
  await restored.restore({ index: golden.entries.length }, [Buffer.from(golden.snapshot)]);
  expect(restored.digest()).toBe(golden.digest);
});

it('records the bounds for read models as level 10 does', async () => {
  const bounds = {
    transcript: { changeIndexes: [0, 28], historyIndexes: [0, 18] },
    namespaceErasures: { '0123456789abcdef01234567': [0, 12] },
  };
  const recovery = { ...plain, committedIndexes: [1, 17] };
  const layoutEnd = { ...end, keepsHistory: true, ...bounds };
  const stored = await afterRestores(10, [{ layout, layoutEnd }, recovery]);
  const { state } = JSON.parse(stored.snapshot);
  expect(state).toMatchObject({ formerLayouts: [bounds], forks: [recovery] });
  expect(stored).toEqual(await readGoldenJson('restore-bounds', 10, () => stored));
});

it.each([
  ['a change by release 0.7', 7, [{ layout }, plain]],
  ['a copy of the cluster', 8, [change(true), { clusterId: 'drill' }]],
  ['a forgotten incarnation', 8, [change(true), ...Array(64).fill(plain)]],
])('records none for %s', async (_, level, restores) => {
  expect((await afterRestores(level, restores)).snapshot).not.toContain('formerLayouts');
});
