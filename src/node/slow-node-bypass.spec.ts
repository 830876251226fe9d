import { describe, expect, it } from '@jest/globals';
import { systemClock } from '@metad/client';
import type { NodeLifecycleState } from '../common/local-node-info.js';
import { SlowNodeBypass } from './slow-node-bypass.js';

function create() {
  const node = { state: 'serving' as NodeLifecycleState, isAvoided: true, isOpen: true };
  const bypass = new SlowNodeBypass(
    { isAvoided: () => node.isAvoided },
    node,
    {
      openShared: () => void (node.isOpen = true),
      closeShared: async () => void (node.isOpen = false),
    },
    { warn: () => undefined },
    systemClock,
    { add: () => undefined },
  );
  const isOpenAfter = async (change: Partial<typeof node>): Promise<boolean> => {
    Object.assign(node, change);
    await bypass.check();
    return node.isOpen;
  };
  return isOpenAfter;
}

describe('the shared subjects of a slow node', () => {
  it('are closed while the node is avoided, also after an undrain', async () => {
    const isOpenAfter = create();
    expect(await isOpenAfter({})).toBe(false);
    expect(await isOpenAfter({ isOpen: true })).toBe(false);
    expect(await isOpenAfter({ isAvoided: false })).toBe(true);
  });

  it('stay closed if the node recovers while it is drained', async () => {
    const isOpenAfter = create();
    await isOpenAfter({});
    expect(await isOpenAfter({ state: 'drained', isAvoided: false })).toBe(false);
  });
});
