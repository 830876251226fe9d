import { expect, it } from '@jest/globals';
import { createRebuildMarker, parseCheckpoint } from './checkpoint.js';

it.each([
  [
    'a replay that is past its end in one partition',
    'm1.aa.1.9,2.1 m1.aa.1.5,2.5',
    null,
    'm1.aa.1.9,2.5',
  ],
  ['a snapshot', 'loading:x m1.aa.1.5', null, 'm1.aa.1.5'],
  ['a store with older data', 'm1.aa.1.2', 'm1.aa.1.7', 'm1.aa.1.7'],
  ['a restored cluster', 'm1.bb.1.2', 'm1.aa.1.7', 'm1.bb.1.2'],
])('finds the replay end for a rebuild of %s', (_what, stored, known, expected) => {
  const marker = createRebuildMarker(parseCheckpoint(stored), known);
  expect(parseCheckpoint(marker).replayEnd).toBe(expected);
});
