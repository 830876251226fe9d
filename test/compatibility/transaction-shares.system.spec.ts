import { expect, it } from '@jest/globals';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { partitionWith } from '@metad/state-machine/testing';
import { HOME } from '../fixtures/open-parts.js';
import { readGoldenJson } from './released-files.js';

// Every replica must refuse the same `prepare` of a full partition. Such a log has thousands of
// entries, so the golden file holds only the number of parts that each namespace could open.

function fillPartition(level: number) {
  const log = partitionWith();
  const prepare = (namespace: string) => {
    const index = log.entries.length;
    const commands = [{ command: 'PlaceTenant', data: { tenantId: `t${index}`, cell: 'eu' } }];
    const envelope = { namespace, commandId: log.freshId(), command: 'Transaction' };
    const payload = { ...envelope, home: { ...HOME, index }, commands, positions: [0] };
    return log.commit(encodeJsonLogEntry('prepare', log.stamp(level), payload)).status;
  };
  const counts = [];
  while (counts.at(-1) !== 0) {
    let count = 0;
    while (prepare(`n${counts.length}`) === 'prepared') count += 1;
    counts.push(count);
  }
  return counts;
}

it('gives each namespace its share of a full partition, from feature level 5 on', async () => {
  const counts = { level4: fillPartition(4), level5: fillPartition(5) };
  expect(counts).toEqual(await readGoldenJson('transaction-shares', 5, () => counts));
});
