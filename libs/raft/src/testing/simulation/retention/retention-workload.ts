import type { RetentionPlan } from '../faults/plan.js';
import type { SimulatedNode } from '../nodes/sim-node.js';
import { encodeCommand } from '../workload/kv-command.js';
import type { World } from '../world/world.js';

/**
 * Proposes `retain` commands to the leader until `isOver` returns true. Most commands follow the
 * plan's policy. The rest move the horizon to an arbitrary recent index, as an operator can. No
 * command is repeated, so the text of a command identifies one log entry.
 */
export function proposeHorizons(
  world: World,
  nodes: readonly SimulatedNode[],
  plan: RetentionPlan,
  isOver: () => boolean,
): void {
  const { random } = world;
  const next = (count: number): void => {
    world.after(random.fraction() * 2 * plan.retainEveryMs, () => {
      if (isOver()) return;
      const [key, value] =
        random.below(5) > 0
          ? ['periods', plan.periods]
          : ['entries', random.below(2) * random.below(100)];
      const data = encodeCommand({ id: `r${count}`, kind: 'retain', key, value: String(value) });
      const leader = nodes.findLast((node) => node.status()?.role === 'leader');
      leader?.host.run(() => leader.propose(data, () => undefined));
      next(count + 1);
    });
  };
  next(1);
}
