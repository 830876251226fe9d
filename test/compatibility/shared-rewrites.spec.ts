import { expect, it } from '@jest/globals';
import { partitionWith } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

it('replays the entries of level 9 that rewrite several records', async () => {
  const golden = await readGoldenJson('shared-rewrites', 9, () => null);
  const log = partitionWith();
  for (const entry of golden.entries) log.commit(Buffer.from(entry, 'base64'));
  const results = log.applied.map(({ command, rejected, changes }) => [
    command,
    rejected,
    changes.map(({ kind, version, commandId }) => [kind, version, commandId].join(' ').trim()),
  ]);
  expect(results).toContainEqual(['PatchSite', null, Array(3).fill(expect.any(String))]);
  expect([results, log.replay().digest()]).toEqual([golden.results, golden.digest]);
});
