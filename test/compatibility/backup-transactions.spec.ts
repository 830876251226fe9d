import { beforeAll, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { TransactingCluster } from '@metad/backup/testing/transacting-cluster.js';
import { backUp, restoreBackup } from './golden-backup.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds all files of a backup, in base64. The backup has a finished, a decided and an
// undecided transaction, and one partition starts at a snapshot with an open part.

beforeAll(loadKeyHashFunction);

async function writeBackup() {
  const source = new TransactingCluster();
  const transact = (name: string, entries: number, fields = {}) => {
    const put = (more) => ({ command: 'PutNote', data: { name, ...more } });
    const transaction = source.transact({ 1: put(fields), 2: put({}) });
    for (let count = 0; count < entries; count += 1) transaction.next();
  };
  transact('finished', 7, { email: 'a@b' });
  transact('decided', 3);
  await source.trim(2);
  transact('undecided', 2);
  return backUp(source);
}

it('restores a backup with open transactions, as written at feature level 4', async () => {
  const { users } = await restoreBackup(
    await readGoldenJson('backup-transactions', 4, writeBackup),
  );
  const keysOf = (kind: string) =>
    users.map(({ records }) => [...records.records(kind)].map(({ key }) => key).sort());
  expect(keysOf('note')).toEqual([['decided', 'finished'], ['decided', 'finished'], []]);
  expect(keysOf('_unique').flat()).toHaveLength(1);
});
