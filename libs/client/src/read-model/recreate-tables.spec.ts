import { expect, it } from '@jest/globals';
import { createFeedRow } from './model-state.js';
import { findReasonNotToDrop } from './recreate-tables.js';

const state = {
  model: { needs: 'history' },
  live: { ...createFeedRow(), checkpoint: 'm1.0123456789ab.1.20' },
};
const reasonIn = (incarnation) => findReasonNotToDrop(state, { incarnation, restores: null });

it('drops the rows in a cluster that was reset, but not in one that may be a copy of theirs', async () => {
  expect(await reasonIn('ba9876543210')).toBeNull();
  expect(await reasonIn('01a0b1c2d3e4aaaaaa000000')).toContain('may have been restored');
});
