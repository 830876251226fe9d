import assert from 'node:assert/strict';
import type { ClusterReplicasReply } from '@metad/contract';
import { tolerate } from '../deployment.js';
import type { Step, World } from '../step.js';

interface Member {
  readonly node: string;
  readonly state: string;
  readonly toVote?: number;
}

/** Spreads a few transfers over the seconds that a member change takes. */
const transferPauseMs = 700;

export const MEMBER_STEPS: readonly Step[] = [
  {
    name: 'grow-to',
    lane: 'nodes',
    weight: 2,
    choices: ['2', '3', '4'],
    run: (world, count) => growTo(world, Number(count)),
  },
  { name: 'remove-member', lane: 'nodes', weight: 1, run: removeOldestMember },
  {
    name: 'set-factor',
    lane: 'nodes',
    weight: 1,
    choices: ['3', 'all'],
    // The replicas move while the following steps run.
    run: ({ deployment }, factor) =>
      deployment.until('the factor is accepted', () =>
        deployment.admin('cluster.replicas', { factor: Number(factor) || factor }),
      ),
  },
];

/** Adds members until there are at least `count`. */
export async function growTo({ deployment, bank }: World, count: number): Promise<void> {
  while (deployment.members.length < count) {
    const node = deployment.newName('n');
    await deployment.until(`${node} is accepted`, () => deployment.admin('member.add', { node }));
    await bank.during(() => deployment.startNode(node), transferPauseMs);
    deployment.members.push(node);
  }
}

async function removeOldestMember(world: World): Promise<void> {
  const { deployment } = world;
  await growTo(world, 2);
  const node = deployment.oldestMember;
  deployment.members.shift();
  // The removal is rejected until the other members have copied the history.
  await deployment.until(`the removal of ${node} is accepted`, () =>
    deployment.admin('member.remove', { node }).catch(tolerate('NOT_FOUND')),
  );
  await world.bank.during(() => untilReplicasArePlaced(world), transferPauseMs);
  await deployment.cluster.stop(node);
}

/** Waits until no member is joining or leaving, and no replica is moving. */
export function untilReplicasArePlaced({ deployment }: World): Promise<void> {
  return deployment.until('the replicas are placed', async () => {
    const { items } = await deployment.admin<{ items: Member[] }>('member.list');
    const haveJoined = items.every(({ state, toVote }) => state === 'member' && !toVote);
    assert(haveJoined && items.length === deployment.members.length, JSON.stringify(items));
    const placement = await deployment.admin<ClusterReplicasReply>('cluster.placement');
    assert(!placement.items.some(({ moving }) => moving), JSON.stringify(placement));
  });
}
