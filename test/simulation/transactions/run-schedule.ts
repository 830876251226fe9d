import { FEATURE_LEVELS, TRANSACTION_LIMITS } from '@metad/state-machine';
import { describeRecord, nameOf, NAMESPACE } from './model.js';
import { Oracle } from './oracle.js';
import { ReferenceWorkload } from './reference-workload.js';
import { SimulatedCluster } from './simulated-cluster.js';
import { NODES } from './simulated-partition.js';
import { SimulatedRestore } from './simulated-restore.js';
import { SimulatedTables } from './simulated-tables.js';
import {
  checkCapacity,
  checkClaims,
  checkNoForeignValues,
  checkReplicas,
  targetKindsOf,
} from './state-checks.js';
import { Workload } from './workload.js';
import { check, World, type ScheduleFeatures } from './world.js';

const activeRounds = 16;
/** The sweeps within which everything must have finished once the faults have ended. */
const roundsMax = activeRounds + 120;
const restores = 3;

/** Runs the schedule of a seed, and throws if it violates an invariant. Returns what happened. */
export async function runSchedule(seed: number, features: ScheduleFeatures) {
  const world = new World(seed, features);
  const cluster = new SimulatedCluster(world);
  const { partitions } = cluster;
  const oracle = new Oracle(world, partitions);
  oracle.targetKinds = () => targetKindsOf(cluster.kinds);
  const workload = new Workload(world, cluster, oracle);
  world.spawn(workload.setUp());
  do await world.advance(1_000);
  while (world.runningTasks > 0);

  const tables = features.hasTables ? new SimulatedTables(world, cluster) : null;
  tables?.injectFaults();

  const inBackground = (task: () => Promise<unknown>) => async () => world.spawn(task());
  const referenceWorkload = new ReferenceWorkload(world, cluster, oracle, workload);
  const writers = world.hasReferences
    ? [
        world.repeat(world.pick([100, 1_000]), () => referenceWorkload.writeRandomly()),
        world.repeat(50, () => referenceWorkload.retirePlan()),
        world.repeat(100, () => referenceWorkload.changeReference()),
      ]
    : [
        ...[1, 2, 3, 4].map(() => world.repeat(150, () => workload.write())),
        world.repeat(400, () => workload.renew()),
        world.repeat(600, () => workload.changeKind()),
      ];
  const tasks = [
    ...writers,
    world.repeat(
      80,
      inBackground(() => workload.lookUp()),
    ),
    world.repeat(
      400,
      inBackground(() => workload.list()),
    ),
    world.repeat(
      150,
      inBackground(() => cluster.expireLeases(world.pick(partitions))),
    ),
    world.repeat(1_500, () => world.pick(partitions).elect()),
    world.repeat(6_000, () => cluster.crash(world.pick(NODES))),
    world.repeat(5_000, () => world.pick(partitions).loseMajority(world.pick([700, 700, 7_000]))),
  ];
  if (world.changesConstraints) {
    tasks.push(world.repeat(400, () => workload.changeConstraint()));
    tasks.push(...[1, 2].map(() => world.repeat(100, () => workload.writeUsers())));
  }
  for (const task of tasks) world.spawn(task);

  const machines = partitions.map(({ committed }) => committed);
  const unfinished = () =>
    machines.flatMap(({ transactions }) => [
      ...transactions.openParts(),
      ...transactions.commitRecords(),
    ]);
  for (let round = 0; world.runningTasks + unfinished().length > 0; round += 1) {
    check(round < roundsMax, 'liveness: the cluster does not come to rest', unfinished());
    world.isActive = round < activeRounds;
    if (round === seed % (activeRounds / 2)) {
      if (unfinished().length > 0) world.count('raise with parts');
      world.raiseLevel();
    }
    cluster.sweep();
    await world.advance(TRANSACTION_LIMITS.sweepIntervalMs);
  }

  await tables?.checkAtRest();
  oracle.checkAtRest();
  for (const target of workload.targets) {
    const record = target.partition.committed.lookup(target.kind, NAMESPACE, target.key);
    oracle.checkRead('record at rest', oracle.now, nameOf(target), describeRecord(record));
  }
  checkCapacity(machines);
  checkClaims(machines);
  for (const partition of partitions) {
    await checkNoForeignValues(partition);
    await checkReplicas(world, partition);
    const { id, committed } = partition;
    check(committed.level === FEATURE_LEVELS.length, 'levels: a partition was not raised', id);
  }
  for (let count = 0; count < (tables && !world.declaresCommands ? 0 : restores); count += 1)
    await new SimulatedRestore(world, partitions).run();
  return world.counts;
}
