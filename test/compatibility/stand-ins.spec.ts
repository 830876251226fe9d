import { expect, it } from '@jest/globals';
import { chooseStandIn } from '../../src/projection/schema/choose-stand-in.js';
import { readGoldenJson } from './released-files.js';

// If the nodes of two releases chose differently, each could leave a partition's rows to the other.

it('keeps the choice of the node that writes rows in place of a leader', async () => {
  const candidates = ['n1', 'n3', 'n2'];
  const current = [[], ['n1'], ['n3'], ['n1', 'n3'], candidates].map((unfit) => ({
    unfit,
    chosen: chooseStandIn(candidates, { mayLead: (node) => !unfit.includes(node) }),
  }));
  expect(current).toEqual(await readGoldenJson('stand-ins', 9, () => current));
});
