import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import {
  digestOf,
  ownerLabelOf,
  refusalKeyOf,
} from '../../libs/client/src/coordination/shard-locks.js';
import {
  createLoadingMarker,
  createRebuildMarker,
  formatCheckpoint,
  parseCheckpoint,
} from '../../libs/client/src/cqrs/checkpoint.js';
import { CacheFile } from '../../libs/client/src/watch/cache-file.js';
import { readGoldenJson } from './released-files.js';

// Clients store these values, and clients of later releases read them.

it('reads the checkpoints of a subscription of release 0.4', async () => {
  const checkpoints = await readGoldenJson('checkpoints', 4, () =>
    [
      formatCheckpoint('m1.aa.1.3,2.4', null),
      formatCheckpoint('m1.aa.1.3,2.4', 'm1.aa.1.8,2.9'),
      createLoadingMarker(),
      createRebuildMarker(parseCheckpoint(null)),
      createRebuildMarker(parseCheckpoint('m1.aa.1.8,2.9')),
    ].map((text) => ({ text, parsed: parseCheckpoint(text) })),
  );
  for (const { text, parsed } of checkpoints) expect(parseCheckpoint(text)).toMatchObject(parsed);
});

it('names the lock with which a worker refuses a shard as release 0.4 does', async () => {
  const lock = { ...refusalKeyOf('map', 'w1', 's1'), label: ownerLabelOf('w1', digestOf('s1')) };
  expect(lock).toEqual(await readGoldenJson('shard-refusal', 4, () => lock));
});

it('reads the replay end in a loading marker of release 0.5', async () => {
  const replayEnd = 'm1.aa.1.8,2.9';
  const text = await readGoldenJson('checkpoints', 5, () => createLoadingMarker(replayEnd));
  expect(parseCheckpoint(text)).toEqual({ state: 'loading', position: null, replayEnd });
});

it.each([
  [6, {}],
  [7, { defaultsHash: '44136fa355b3678a' }],
])('reads the file of a cache of level %i', async (level, added) => {
  const folder = mkdtempSync(join(tmpdir(), 'metad-cache-file-'));
  const identity = {
    subjectPrefix: 'metad.v1',
    namespace: 'prod',
    filter: { kind: 'disk', zone: 'a' },
    declaration: { kind: 'disk', key: ['name'] },
  };
  const records = ['a', 'ü'].map((id) => ({ kind: 'disk', id, version: 7, data: { name: id } }));
  const saved = {
    position: 'm1.aa.1.8,2.9',
    currentAt: 1_000_000,
    kindGeneration: 3,
    ...added,
    records,
  };
  const file = new CacheFile(join(folder, 'cache'), identity);
  try {
    const text = await readGoldenJson('cache-file', level, async () => {
      await file.write(saved);
      return readFileSync(file.path, 'utf8');
    });
    writeFileSync(file.path, text);
    expect(file.read()).toMatchObject(saved);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
