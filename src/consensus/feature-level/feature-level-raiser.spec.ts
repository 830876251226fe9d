import { beforeEach, describe, expect, it } from '@jest/globals';
import { FEATURE_LEVELS, type SystemCommand } from '@metad/state-machine';
import { asNodeName } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import type { ConsensusService } from '../consensus.service.js';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { FeatureLevelRaiser } from './feature-level-raiser.js';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const hour = 3_600_000;

/** Three nodes, of which n1 leads partition 0. */
let raises: FeatureLevelRaiser;
/** By node, the highest feature level that its binary supports, or null while it does not reply. */
let known: Record<string, number | null>;
let featureLevel: number;
let backedUpUntil: number;
let isLeader: boolean;
let time: number;
let proposed: SystemCommand[];
let next: () => void;

beforeEach(() => {
  known = { n1: 11, n2: 11, n3: 11 };
  backedUpUntil = 0;
  [featureLevel, isLeader, time, proposed] = [10, true, 0, []];
  const members = Object.keys(known).map((node) => ({ node }));
  const levels = [...FEATURE_LEVELS.slice(0, 10), 'colours'];
  const machines = { system: { levels, state: () => ({ featureLevel, members, backedUpUntil }) } };
  const consensus = {
    serves: () => isLeader,
    proposeSystem: async (_stamp: object, command: SystemCommand) => {
      proposed.push(command);
      featureLevel = (command as { level: number }).level;
      return { accepted: true, changed: true };
    },
  };
  const peers = {
    askOrNull: async (node: string) => {
      const knownLevel = known[node] ?? null;
      if (knownLevel === null) return null;
      return { version: `0.${knownLevel}.0`, knownLevel, featureLevel };
    },
  };
  raises = new FeatureLevelRaiser(
    { node: asNodeName('n1'), levelRaise: 'auto' },
    '0.11.0',
    consensus as unknown as ConsensusService,
    machines as unknown as PartitionStateMachines,
    peers as unknown as PeerAdminClient,
    {
      now: () => time,
      monotonic: () => time,
      after: (_ms, round) => ((next = round), () => undefined),
    },
    { info: () => undefined } as unknown as Logger,
  );
});

describe('the feature level', () => {
  it('is raised on request once all members support the new one', async () => {
    const raised = { outcome: 'raised', before: 10, featureLevel: 11, brings: ['colours'] };
    expect(await raises.raise(true)).toEqual(raised);
    expect(proposed).toEqual([]);
    expect(await raises.raise(false)).toEqual(raised);
    expect(proposed).toEqual([{ type: 'RaiseFeatureLevel', level: 11, knownBy: 'metad 0.11.0' }]);
    expect(await raises.raise(false)).toMatchObject({ outcome: 'unchanged', featureLevel: 11 });
    expect(proposed).toHaveLength(1);
  });

  it('is not raised while members lack support or do not reply, and the error names them', async () => {
    known = { n1: 11, n2: 10, n3: null };
    await expect(raises.raise(true)).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
      message: expect.stringContaining('n2 (metad 0.10.0) does not support it, n3 does not answer'),
      details: { rule: 'members-know-level', featureLevel: 11, unaware: ['n2'], silent: ['n3'] },
    });
  });
});

describe('a cluster that raises its feature level automatically', () => {
  let isBackedUp: boolean;
  const pass = async (hours: number): Promise<number> => {
    time += hours * hour;
    if (isBackedUp) backedUpUntil = time;
    next();
    await new Promise((resolve) => setImmediate(resolve));
    return featureLevel;
  };
  beforeEach(() => {
    isBackedUp = true;
    raises.start();
  });

  it('waits for a backup that is younger than a day', async () => {
    time = 100 * hour;
    isBackedUp = false;
    expect([await pass(1), await pass(30)]).toEqual([10, 10]);
    backedUpUntil = time - 25 * hour;
    expect(await pass(0)).toBe(10);
    backedUpUntil = time - 23 * hour;
    expect(await pass(0)).toBe(11);
  });

  it('raises it when all members have supported the new level for a day', async () => {
    known['n3'] = 10;
    expect(await pass(30)).toBe(10);
    known['n3'] = 11;
    expect([await pass(1), await pass(23)]).toEqual([10, 10]);
    expect(await pass(1)).toBe(11);
  });

  it('waits for a member that does not reply, and restarts the wait after a downgrade', async () => {
    await pass(0);
    known['n2'] = null;
    expect(await pass(25)).toBe(10);
    known['n2'] = 10;
    expect(await pass(1)).toBe(10);
    known['n2'] = 11;
    expect([await pass(1), await pass(23)]).toEqual([10, 10]);
    expect(await pass(1)).toBe(11);
  });

  it('restarts the wait when partition 0 gets a new leader', async () => {
    await pass(0);
    isLeader = false;
    await pass(23);
    isLeader = true;
    expect([await pass(2), await pass(23)]).toEqual([10, 10]);
    expect(await pass(1)).toBe(11);
  });
});
