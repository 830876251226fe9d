import { MetadError, type CommandRequest } from '@metad/contract';
import { toPascalCase } from '@metad/kinds';
import { indexRequiredByList, partsDelayingList, partsDelayingLookup } from '@metad/state-machine';
import {
  COMMANDED_KINDS,
  describeRecord,
  KINDS,
  MACHINE_CPU,
  nameOf,
  NAMESPACE,
  noteKind,
  REFERENCE_KINDS,
  userKind,
  withDeclaredCommands,
  type Step,
} from './model.js';
import type { Oracle } from './oracle.js';
import { allResolved, type SimulatedCluster } from './simulated-cluster.js';
import type { SimulatedPartition } from './simulated-partition.js';
import { checkLoginsClaimed } from './state-checks.js';
import type { World } from './world.js';

const ttlMs = 500;

export interface Target {
  readonly kind: string;
  readonly key: string;
  readonly keyFields: object;
  readonly partition: SimulatedPartition;
}

/** The clients of a schedule. They share a few records, so that their requests conflict often. */
export class Workload {
  readonly targets: Target[] = [];
  private lastNumber = 0;
  private revision = 0;

  constructor(
    private readonly world: World,
    private readonly cluster: SimulatedCluster,
    private readonly oracle: Oracle,
  ) {}

  async setUp() {
    for (const written of KINDS) await this.declare(written);
    // Random keys give each schedule its own placement of records.
    const names = (count: number) =>
      Array.from({ length: count }, (_, at) => `k${at}-${this.world.below(1_000)}`);
    if (this.world.hasReferences) {
      for (const written of REFERENCE_KINDS) {
        await this.declare(written);
        const isTarget = ['plan', 'zone'].includes(written.kind);
        for (const name of names(isTarget ? 2 : 4)) this.addTarget(written.kind, { name });
      }
      return;
    }
    for (const name of names(5)) this.addTarget('account', { name });
    for (const name of names(2)) this.addTarget('note', { name });
    for (const machine of names(3)) {
      await this.send([this.put(this.addTarget('machine', { machine }))]);
      for (const name of names(2)) this.addTarget('reservation', { machine, name });
    }
    if (!this.world.changesConstraints) return;
    await this.cluster.changeKind({ type: 'ApplyKind', written: userKind(false, 0) });
    for (const name of names(5)) this.addTarget('user', { name });
  }

  write() {
    return this.send(Array.from({ length: 1 + this.world.below(3) }, () => this.randomStep()));
  }

  /** Claims a machine, or renews the lease of its owner. */
  renew() {
    return this.send([
      this.claim(this.world.pick(this.targets.filter(({ kind }) => kind === 'machine'))),
    ]);
  }

  changeKind() {
    const { world, cluster } = this;
    const removes = cluster.kinds.find('note') !== null && world.chance(0.2);
    return cluster.changeKind(
      removes
        ? { type: 'RemoveKind', kind: 'note', withRecords: false }
        : { type: 'ApplyKind', written: noteKind(world.pick([1, 2])) },
    );
  }

  /** Deletes or writes users, or swaps the logins of two. */
  writeUsers() {
    const { world, oracle } = this;
    const users = this.targets.filter(({ kind }) => kind === 'user');
    const steps = [1, 2].map(() => this.put(world.pick(users)));
    const { name, data } = steps[0]!;
    if (world.chance(0.4))
      return this.send([{ name, command: 'DeleteUser', data: { name: data['name'] } }]);
    const logins = steps.map(({ name }) => oracle.state.get(name)?.['login']).reverse();
    if (logins.includes(undefined) || world.chance(0.7))
      return this.send(world.chance(0.3) ? steps.slice(1) : steps);
    return this.send(
      steps.map((step, at) => ({ ...step, data: { ...step.data, login: logins[at] } })),
    );
  }

  /** Adds or drops the constraint on logins, and sometimes cancels that change. */
  async changeConstraint() {
    const { world, cluster } = this;
    const isUnique = () => 'uniqueInNamespace' in cluster.kinds.find('user')!.written;
    const wasUnique = isUnique();
    this.revision += 1;
    await cluster.changeKind({ type: 'ApplyKind', written: userKind(wasUnique, this.revision) });
    if (world.chance(0.25)) world.spawn(world.pause(100).then(() => cluster.cancelChange('user')));
    await cluster.changeKind({ type: 'ApplyKind', written: userKind(!wasUnique, this.revision) });
    if (isUnique()) checkLoginsClaimed(cluster.partitions.map(({ committed }) => committed));
    const { refused } = cluster.kinds.find('user')!;
    const failure = refused?.count === 0 ? 'cancelled' : 'rejected';
    world.count(`${refused ? failure : isUnique() ? 'added' : 'dropped'} constraint`);
  }

  async lookUp() {
    const target = this.world.pick(this.targets);
    const { kind, key, partition } = target;
    const [since, view] = [this.oracle.now, partition.committed.transactions];
    const readIndex = await partition.readIndex();
    await allResolved(
      view,
      partsDelayingLookup(view, readIndex, { kind, namespace: NAMESPACE, key }),
    );
    const found = describeRecord(partition.committed.lookup(kind, NAMESPACE, key));
    this.oracle.checkRead('lookup', since, nameOf(target), found);
  }

  /** Lists a partition from a projection that has applied no more than the list requires. */
  async list() {
    const partition = this.world.pick(this.cluster.partitions);
    const { committed, applied } = partition;
    const [since, view] = [this.oracle.now, committed.transactions];
    const readIndex = await partition.readIndex();
    await allResolved(
      view,
      partsDelayingList(view, readIndex, { namespace: NAMESPACE }, () => null),
    );
    const required = indexRequiredByList(view, readIndex, committed.appliedIndex());
    const changes = applied.slice(0, required).flatMap(({ changes }) => changes);
    const rows = new Map(changes.map((change) => [nameOf(change), change.after]));
    for (const name of this.targets.filter((one) => one.partition === partition).map(nameOf)) {
      this.oracle.checkRead('list', since, name, describeRecord(rows.get(name)));
    }
  }

  async send(standardSteps: readonly Step[]) {
    const { world, cluster, oracle } = this;
    const steps = standardSteps.map((step) => this.maybeDeclared(step));
    const commandId = `00000000-0000-4000-8000-${String(++this.lastNumber).padStart(12, '0')}`;
    const commands = steps.map(({ name: _name, ...step }) => step);
    const isPlain = steps.length === 1 && !['get', 'check'].includes(steps[0]!.command);
    const { command, ...body } = isPlain
      ? commands[0]!
      : { command: 'Transaction', data: { commands } };
    const request: CommandRequest = {
      commandId,
      ...body,
      ...(world.declaresCommands && { meta: { correlationId: commandId } }),
    };
    const tracked = oracle.track(commandId, steps);
    if (world.chance(0.05)) world.spawn(cluster.send(command, { ...request, dryRun: true }));
    let mayTakeEffect = false;
    const attempt = async (retries: number): Promise<void> => {
      try {
        oracle.checkReply(tracked, await cluster.send(command, request));
        mayTakeEffect = true;
      } catch (error) {
        if (!(error instanceof MetadError)) throw error;
        mayTakeEffect ||= !error.definite;
        if (retries > 0) await world.pause(50).then(() => attempt(retries - 1));
      }
    };
    // An impatient client repeats a request that may still be running.
    await Promise.all([attempt(2), world.chance(0.15) && world.pause(80).then(() => attempt(0))]);
    if (!mayTakeEffect) oracle.checkFailure(tracked);
  }

  private hasCommands(kind: string) {
    return this.world.declaresCommands && COMMANDED_KINDS.includes(kind);
  }

  private declare(written) {
    return this.cluster.changeKind({
      type: 'ApplyKind',
      written: this.hasCommands(written.kind) ? withDeclaredCommands(written) : written,
    });
  }

  /** Replaces half of the puts and deletes with the declared command that fits the record now. */
  private maybeDeclared(step: Step): Step {
    if (!this.hasCommands(step.name.split('/')[0]!) || this.world.chance(0.5)) return step;
    const write = this.oracle.state.has(step.name) ? 'Replace' : 'Add';
    return { ...step, command: step.command.replace(/^Put/, write).replace(/^Delete/, 'Retire') };
  }

  private randomStep(): Step {
    const { world } = this;
    const target = world.pick(this.targets);
    const { kind, key: id, keyFields } = target;
    const name = nameOf(target);
    const { tag, owner } = this.oracle.state.get(name) ?? {};
    if (world.chance(0.25)) return { name, command: 'get', data: { kind, id } };
    if (tag === undefined || world.chance(0.4)) return this.put(target);
    const expect = owner === undefined ? { tag } : { owner };
    if (world.chance(0.3)) return { name, command: 'check', data: { kind, id }, expect };
    if (world.chance(0.4)) return { ...this.put(target), expect };
    if (kind === 'machine') return this.claim(target);
    return { name, command: `Delete${toPascalCase(kind)}`, data: { ...keyFields } };
  }

  put(target: Target): Step {
    const { world } = this;
    const { kind, keyFields, partition } = target;
    const fields = {
      account: world.chance(0.8) && { email: `user${world.below(6)}@example.org` },
      user: kind === 'user' && world.chance(0.8) && { login: `login${world.below(4)}` },
      order: kind === 'order' && world.chance(0.2) && { ttlMs },
      note: { size: world.pick([1, 2]) },
      machine: { cpu: MACHINE_CPU },
      reservation: { cpu: 2 + world.below(5), ...(world.chance(0.7) && { ttlMs }) },
    }[kind];
    const tag = `tag-of-${partition.id}-${++this.lastNumber}`;
    return {
      name: nameOf(target),
      command: `Put${toPascalCase(kind)}`,
      data: { ...keyFields, ...fields, tag },
    };
  }

  private claim(target: Target): Step {
    const owner = this.world.chance(0.9) ? 'ann' : 'bob';
    return {
      name: nameOf(target),
      command: 'ClaimMachine',
      data: { ...target.keyFields, owner, ttlMs },
    };
  }

  private addTarget(kind: string, keyFields: object) {
    const key = Object.values(keyFields).join('/');
    const target = { kind, key, keyFields, partition: this.cluster.partitionOfRecord(kind, key) };
    this.targets.push(target);
    return target;
  }
}
