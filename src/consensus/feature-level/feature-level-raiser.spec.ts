import { beforeEach, describe, expect, it } from '@jest/globals';
import type { SystemCommand } from '@metad/state-machine';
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
/** By node, what prevents it from working at the next level. */
let obstacles: Record<string, string>;
let featureLevel: number;
let isLeader: boolean;
let time: number;
let proposed: SystemCommand[];
let next: () => void;

beforeEach(() => {
  known = { n1: 2, n2: 2, n3: 2 };
  obstacles = {};
  [featureLevel, isLeader, time, proposed] = [1, true, 0, []];
  const members = Object.keys(known).map((node) => ({ node }));
  const levels = ['what there always was', 'colours'];
  const machines = { system: { levels, state: () => ({ featureLevel, members }) } };
  const consensus = {
    serves: () => isLeader,
    proposeSystem: async (_stamp: object, command: SystemCommand) => {
      proposed.push(command);
      featureLevel = (command as { level: number }).level;
      return { accepted: true, changed: true };
    },
  };
  const peers = {
    askOrNull: async (node: string, _noun: string, action: string) => {
      if (action === 'obstacle') return { obstacle: obstacles[node] ?? null };
      const knownLevel = known[node] ?? null;
      if (knownLevel === null) return null;
      return { version: `0.${knownLevel}.0`, knownLevel, featureLevel };
    },
  };
  raises = new FeatureLevelRaiser(
    { node: asNodeName('n1'), levelRaise: 'auto' },
    '0.2.0',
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
    const raised = { outcome: 'raised', before: 1, featureLevel: 2, brings: ['colours'] };
    expect(await raises.raise(true)).toEqual(raised);
    expect(proposed).toEqual([]);
    expect(await raises.raise(false)).toEqual(raised);
    expect(proposed).toEqual([{ type: 'RaiseFeatureLevel', level: 2, knownBy: 'metad 0.2.0' }]);
    expect(await raises.raise(false)).toMatchObject({ outcome: 'unchanged', featureLevel: 2 });
    expect(proposed).toHaveLength(1);
  });

  it('is not raised while members lack support or do not reply, and the error names them', async () => {
    known = { n1: 2, n2: 1, n3: null };
    await expect(raises.raise(true)).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
      message: expect.stringContaining('n2 (metad 0.1.0) does not support it, n3 does not answer'),
      details: { rule: 'members-know-level', featureLevel: 2, unaware: ['n2'], silent: ['n3'] },
    });
  });

  it('is not raised while a member reports an obstacle', async () => {
    obstacles = { n2: 'the role owns no views' };
    await expect(raises.raise(true)).rejects.toMatchObject({
      message: expect.stringContaining('on n2, the role owns no views'),
      details: { rule: 'schema-supports-level', nodes: ['n2'] },
    });
  });
});

describe('a cluster that raises its feature level automatically', () => {
  let isBackedUp: boolean;
  const pass = async (hours: number): Promise<number> => {
    time += hours * hour;
    if (isBackedUp) raises.noteBackup(time);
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
    expect([await pass(1), await pass(30)]).toEqual([1, 1]);
    raises.noteBackup(time - 25 * hour);
    expect(await pass(0)).toBe(1);
    raises.noteBackup(time - 23 * hour);
    expect(await pass(0)).toBe(2);
  });

  it('waits until no member reports an obstacle', async () => {
    obstacles = { n3: 'the role owns no views' };
    expect([await pass(1), await pass(30)]).toEqual([1, 1]);
    obstacles = {};
    expect(await pass(0)).toBe(2);
  });

  it('raises it when all members have supported the new level for a day', async () => {
    known['n3'] = 1;
    expect(await pass(30)).toBe(1);
    known['n3'] = 2;
    expect([await pass(1), await pass(23)]).toEqual([1, 1]);
    expect(await pass(1)).toBe(2);
  });

  it('waits for a member that does not reply, and restarts the wait after a downgrade', async () => {
    await pass(0);
    known['n2'] = null;
    expect(await pass(25)).toBe(1);
    known['n2'] = 1;
    expect(await pass(1)).toBe(1);
    known['n2'] = 2;
    expect([await pass(1), await pass(23)]).toEqual([1, 1]);
    expect(await pass(1)).toBe(2);
  });

  it('restarts the wait when partition 0 gets a new leader', async () => {
    await pass(0);
    isLeader = false;
    await pass(23);
    isLeader = true;
    expect([await pass(2), await pass(23)]).toEqual([1, 1]);
    expect(await pass(1)).toBe(2);
  });
});
