import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { FileDiskIdentity } from '@metad/raft';
import { LayoutFolders } from './layout-folders.js';

const BEFORE = ['n1/old-n1.txt', 'n2/old-n2.txt', 'n3/old-n3.txt', 'pglite/tables.txt'];
const AFTER = [
  ...BEFORE.slice(0, 3).map((file) => `former-layout-1/${file}`),
  'n1/new.txt',
  'pglite/tables.txt',
];

let data;
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'metad-layout-'));
  for (const file of BEFORE) write(join(data, file));
});
afterEach(() => rmSync(data, { recursive: true }));

function write(file) {
  mkdirSync(join(file, '..'), { recursive: true });
  writeFileSync(file, '');
}

const files = () =>
  readdirSync(data, { recursive: true })
    .filter((name) => name.endsWith('.txt'))
    .sort();

const interruptedAfter = (renames) =>
  new LayoutFolders(data, (from, to) =>
    renames-- > 0 ? rename(from, to) : Promise.reject(new Error('interrupted')),
  );

async function change(folders) {
  await folders.prepare();
  write(join(folders.backup, 'entries.txt'));
  write(join(folders.restored, 'new.txt'));
  await folders.commit();
  return folders.finish();
}

it('moves the former directories aside, and never over those of an earlier change', async () => {
  expect(await change(interruptedAfter(6))).toBe(join(data, 'former-layout-1'));
  expect(files()).toEqual(AFTER);
  await change(new LayoutFolders(data));
  expect(files()).toEqual([...AFTER, 'former-layout-2/n1/new.txt'].sort());
});

it('keeps the cluster, and remembers the pause, if it is interrupted before the first rename', async () => {
  await expect(change(interruptedAfter(0))).rejects.toThrow('interrupted');
  const next = new LayoutFolders(data);
  await next.completeExchange();
  expect([next.isPreparing, next.isExchanging]).toEqual([true, false]);
  await next.discard();
  expect([next.isPreparing, files()]).toEqual([false, BEFORE]);
});

it.each([1, 2, 3, 4, 5])(
  'completes an exchange that was interrupted after %d renames',
  async (count) => {
    await expect(change(interruptedAfter(count))).rejects.toThrow('interrupted');
    const next = new LayoutFolders(data);
    expect([next.isPreparing, next.isExchanging]).toEqual([false, true]);
    await next.completeExchange();
    write(join(data, 'n2/joined.txt'));
    await next.completeExchange();
    await next.finish();
    expect([next.isExchanging, files()]).toEqual([false, [...AFTER, 'n2/joined.txt'].sort()]);
  },
);

it('reads the newest list of members, also after their directories have moved', async () => {
  const folders = new LayoutFolders(data);
  expect(folders.readMembers()).toBeNull();
  for (const [node, asOf, members] of [
    ['n1', 4, ['n1', 'n2']],
    ['n2', 9, ['n10', 'n2']],
  ]) {
    const identity = await FileDiskIdentity.create(join(data, node), false);
    const disks = Object.fromEntries(members.map((name) => [name, identity.own]));
    await identity.remember({ disks, asOf, incarnation: 'a', former: [] });
  }
  expect(folders.readMembers()).toEqual(['n2', 'n10']);
  await expect(change(interruptedAfter(5))).rejects.toThrow('interrupted');
  expect(folders.readMembers()).toEqual(['n2', 'n10']);
});
