import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { PartitionMap } from '@metad/contract';
import { BUILT_IN_COMPILED_KINDS as program } from '@metad/kinds/typescript';
import { migrate } from '@metad/backup/migrate/migrate.js';
import type { FirstReleaseSource } from '@metad/backup/migrate/source/index.js';
import type { PartitionHistory } from '@metad/backup/migrate/source/partition-history.js';
import { replayPartition } from '@metad/backup/migrate/source/replay-partition.js';
import { systemClock as clock } from '@metad/wire';
import { randomLog } from '../../../fixtures/first-release-log.js';
import { testSeed } from '../../../fixtures/share.js';

const dayMs = 24 * 3_600_000;

let directory: string;
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'metad-migrate-random-'))));
afterEach(() => rmSync(directory, { recursive: true }));

async function migrateRandomLog(lastIndex: number, pauseMs: number) {
  const history = {
    partition: 1,
    restoreSnapshot: () => null,
    entries: () => randomLog({ seed: testSeed, length: lastIndex, pauseMs }),
  } as unknown as PartitionHistory;
  const replay = () => replayPartition(history);
  const map = { ...PartitionMap.withEqualRanges(1).data, partitions: [] };
  const source: FirstReleaseSource = {
    cluster: {
      name: 'metad',
      clusterId: 'metad',
      incarnation: 'a1',
      featureLevel: 1,
      members: [],
      map,
    },
    directories: [],
    partitions: [{ partition: 1, node: 'n1', snapshotIndex: 0, lastIndex, lastTerm: 0, replay }],
    warnings: [],
    assertUnchanged() {},
    close() {},
  };
  const options = { directory, node: 'n1', expected: [], cluster: null, program, clock };
  const { partitions } = await migrate(source, { ...options, onProgress() {} });
  return partitions[0];
}

describe('a random log of release 0.1', () => {
  it.each([
    ['all command ids are remembered', 200],
    ['old command ids have expired', dayMs / 200],
  ])('passes the comparison when %s', async (_when, pauseMs) => {
    const compared = await migrateRandomLog(3_000, pauseMs);
    expect(compared?.changes).toBeGreaterThan(300);
    expect(compared?.commandIds).toBeGreaterThan(100);
  });
});
