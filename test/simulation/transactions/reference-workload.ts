import { toPascalCase } from '@metad/kinds';
import { nameOf, ticketKind, type Step } from './model.js';
import type { Oracle } from './oracle.js';
import type { SimulatedCluster } from './simulated-cluster.js';
import type { Target, Workload } from './workload.js';
import type { World } from './world.js';

const remove = (record: Target): Step => ({
  name: nameOf(record),
  command: `Delete${toPascalCase(record.kind)}`,
  data: { ...record.keyFields },
});

/** The clients that write referrers and targets. They provoke races that random requests rarely meet. */
export class ReferenceWorkload {
  constructor(
    private readonly world: World,
    private readonly cluster: SimulatedCluster,
    private readonly oracle: Oracle,
    private readonly workload: Workload,
  ) {}

  writeRandomly() {
    const { world, oracle, workload } = this;
    const [referrerKind, targetKind] = world.pick([
      ['order', 'plan'],
      ['ticket', 'zone'],
    ]);
    const steps = Array.from({ length: 1 + world.below(3) }, () => {
      const record = this.anyOf(world.pick([referrerKind, targetKind]));
      if (oracle.state.has(nameOf(record)) && world.chance(0.6)) return remove(record);
      const refers = record.kind === referrerKind && world.chance(0.8);
      return refers ? this.refer(record, this.anyOf(targetKind)) : workload.put(record);
    });
    return workload.send(steps);
  }

  /** Deletes a plan with its orders, at once or one by one, while other orders begin to refer to it. */
  async retirePlan() {
    const { world, oracle, workload } = this;
    const [plan, orders] = [this.anyOf('plan'), this.allOf('order')];
    if (world.chance(0.3))
      await workload.send([1, 2].map(() => this.refer(world.pick(orders), plan)));
    await workload.send([workload.put(plan)]);
    await workload.send([this.refer(world.pick(orders), plan)]);
    const users = orders.filter((one) => oracle.state.get(nameOf(one))?.['plan'] === plan.key);
    const deletions = users.map(remove);
    if (world.chance(0.4)) for (const step of deletions.splice(0)) await workload.send([step]);
    const others = orders.filter((one) => !users.includes(one));
    const deleteAll = () => workload.send([...deletions, remove(plan)]);
    if (deletions.length === 0 && others.length > 0 && world.chance(0.5)) {
      // The deletion must meet an order that has found its plan and is not committed yet. Further
      // parts in the order's transaction make that state last longer.
      const zones = this.allOf('zone').map((one) => workload.put(one));
      const referring = workload.send([...zones, this.refer(world.pick(others), plan)]);
      await Promise.all([referring, world.pause(40).then(deleteAll)]);
      return;
    }
    await Promise.all([
      deleteAll(),
      ...others.map((one) => world.pause(120).then(() => workload.send([this.refer(one, plan)]))),
    ]);
  }

  /** Adds or drops the reference of tickets while a ticket or its zone changes, and sometimes cancels. */
  async changeReference() {
    const { world, cluster, workload } = this;
    const adds = !('references' in cluster.kinds.find('ticket')!.written);
    const [ticket, zone] = [this.anyOf('ticket'), this.anyOf('zone')];
    if (adds && world.chance(0.5)) {
      await workload.send([
        ...this.allOf('zone').map((one) => workload.put(one)),
        this.refer(ticket, zone),
      ]);
      world.spawn(world.pause(300).then(() => workload.send([remove(zone)])));
    } else if (adds) {
      await Promise.all(this.allOf('ticket').map((one) => workload.send([remove(one)])));
      const others = this.allOf('plan').map((one) => workload.put(one));
      world.spawn(workload.send([this.refer(ticket, { ...zone, key: 'missing' }), ...others]));
      await world.pause(20);
    }
    if (world.chance(0.15))
      world.spawn(world.pause(100).then(() => cluster.cancelChange('ticket')));
    await cluster.changeKind({ type: 'ApplyKind', written: ticketKind(adds) });
    const { refused } = cluster.kinds.find('ticket')!;
    const failure = refused?.count === 0 ? 'cancelled' : 'rejected';
    world.count(`${refused ? failure : adds ? 'added' : 'dropped'} reference`);
  }

  private refer(referrer: Target, { kind, key }: Target): Step {
    const step = this.workload.put(referrer);
    return { ...step, data: { ...step.data, [kind]: key } };
  }

  private allOf = (kind: string) => this.workload.targets.filter((one) => one.kind === kind);
  private anyOf = (kind: string) => this.world.pick(this.allOf(kind));
}
