import { FullNode } from '../nodes/full-node.js';
import type { SimulatedNode } from '../nodes/sim-node.js';
import { assertInvariant } from '../oracle/violation.js';
import type { SimulatedClient } from '../workload/client.js';
import type { World } from '../world/world.js';
import type { SimulationPlan } from './plan.js';

/** The check lengthens a run, so only every so many seeds make it. */
const seedsPerCheck = 4;
/** Simulated nodes count as slow from 40 ms. A sync of 3 s outlasts the check, like a hang. */
const SYNC_FACTORS = { slow: 80, hanging: 3_000 };
/** Time within which a slow leader must have been replaced. */
const STEP_DOWN_MS_MAX = 1_500;

/**
 * Checks, on a cluster that has recovered from its faults, that every slow node returns. Then slows
 * the leader's disk, and checks that another node takes over and serves `client` while that fault
 * lasts. Returns false if the run does not make this check.
 */
export async function checkStepDown(
  world: World,
  plan: SimulationPlan,
  all: readonly SimulatedNode[],
  client: SimulatedClient,
): Promise<boolean> {
  const nodes = all.slice(0, plan.voters).filter((node) => node instanceof FullNode);
  const isIntact = !plan.mischief.membership && nodes.every((node) => node.isWhole);
  if (plan.seed % seedsPerCheck !== 0 || nodes.length === 0 || !isIntact) return false;
  const findLeader = () => nodes.find((node) => node.status()?.role === 'leader');
  const isSettled = (): boolean => findLeader() !== undefined && !nodes.some((one) => one.isSlow);
  await world.runUntil(world.now + plan.recoveryMs, isSettled);
  const leader = findLeader();
  assertInvariant(isSettled(), () => 'step-down: a node with a healthy disk is still slow');
  if (leader === undefined) return false;

  const fault = world.random.below(2) === 0 ? 'slow' : 'hanging';
  leader.slowDisk(SYNC_FACTORS[fault]);
  let isOver = false;
  client.start(() => isOver);
  const isReplaced = (): boolean => (findLeader() ?? leader) !== leader;
  await world.runUntil(world.now + STEP_DOWN_MS_MAX, isReplaced);
  assertInvariant(isReplaced(), () => `step-down: ${leader.name} leads with a ${fault} disk`);
  const appliedBefore = findLeader()?.status()?.lastIndex ?? 0;
  const isServing = (): boolean => (findLeader()?.status()?.applied ?? 0) > appliedBefore;
  await world.runUntil(world.now + plan.recoveryMs, isServing);
  assertInvariant(
    isServing() && isReplaced(),
    () => `step-down: no progress without ${leader.name}`,
  );
  isOver = true;
  leader.slowDisk(1);
  return true;
}
