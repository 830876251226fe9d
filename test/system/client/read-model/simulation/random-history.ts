import { seededRandom } from '@metad/foundation';
import { pause } from '../../../../fixtures/eventually.js';
import { INJECTED, type Fault } from './faulty-pool.js';
import type { ModelWorld } from './model-world.js';

const IDS = ['a', 'b', 'c', 'd', 'e'];
const FAULTS: Fault[] = ['reject', 'reject', 'reject', 'disconnect', 'disconnect', 'kill'];
const rounds = 3;
const actionsPerRound = 25;

/**
 * Runs rounds of random actions and faults on two instances, and lets the model settle after each.
 * The seed fixes the actions. The statements that the faults hit also depend on the timing.
 */
export async function runRandomHistory(world: ModelWorld, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const faults = seededRandom(-seed);
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)];
  const anyInstance = (): number => random.below(2);
  const backups = [world.backup()];
  const positions = [await world.put('a'), await world.put('b')];
  world.start();
  world.start();
  // The first build is usually still running.
  const moments = [await world.saveDatabase()];

  const write = async (position: Promise<string>): Promise<void> => {
    positions.push(await position);
    if (random.below(3) === 0) void world.waitFor(anyInstance(), positions.at(-1));
  };
  /** Returns the ids of a disk's partition, which include its own. */
  const neighboursOf = (id: string): string[] =>
    IDS.filter((one) => world.oracle.partitionOf(one) === world.oracle.partitionOf(id));
  const pickThree = (ids: string[]): string[] => [pick(ids), pick(ids), pick(ids)];
  const transact = (): Promise<string> => {
    const ids = pickThree(IDS);
    // After a skip, a `records` model has other rows than its next snapshot.
    const isBroken = world.needs === 'history' && random.below(2) === 0;
    return world.transact(ids, isBroken ? pick(ids) : undefined);
  };
  const swap = (): Promise<string> => {
    const id = pick(IDS);
    // A `history` model cannot swap values across partitions.
    const others = (world.needs === 'history' ? neighboursOf(id) : IDS).filter((one) => one !== id);
    return others.length === 0
      ? swap()
      : world.swap(id, pick(others), () => pause(pick([0, 20, 40])));
  };
  const restoreTrimmed = async (): Promise<void> => {
    await world.trim();
    await write(world.put(pick(IDS)));
    await world.backup()();
  };
  const usual: [number, () => unknown][] = [
    [7, () => write(world.put(pick(IDS)))],
    [2, () => write(world.put(...pickThree(neighboursOf(pick(IDS)))))],
    [2, () => write(transact())],
    [2, () => write(swap())],
    [1, () => world.changeDefault()],
    [1, async () => moments.push(await world.saveDatabase())],
    [2, () => write(world.putNote())],
    [2, () => world.delete(pick(IDS))],
    [1, () => world.erase(pick(IDS))],
    [1, () => void world.waitFor(anyInstance(), pick(positions))],
    [1, () => backups.push(world.backup())],
    [2, () => void world.runJob(anyInstance(), pick(['rebuild', 'verify'] as const))],
    [1, () => world.instances[anyInstance()].pool.kill()],
  ];
  // A round has only some of these, because an activation, for example, excuses any loss of rows.
  const rare: (() => unknown)[] = [
    () => void world.cancel(anyInstance()),
    () => void world.activate(anyInstance()),
    () => world.trim(),
    () => world.eraseNamespace(),
    () => world.changeKind(),
    () => world.backup()(),
    () => pick(backups)(),
    restoreTrimmed,
    () => void world.resume(anyInstance()),
    () => pick(moments)(),
  ];

  for (let round = 0; round < rounds; round += 1) {
    const actions = [
      ...usual.flatMap(([weight, action]) => Array<() => unknown>(weight).fill(action)),
      ...[pick(rare), pick(rare), pick(rare), pick(rare)],
    ];
    // The few replies to COMMIT would otherwise rarely be lost.
    world.faultOf = (statement) =>
      faults.below(statement === 'COMMIT' ? 40 : 120) === 0
        ? FAULTS[faults.below(FAULTS.length)]
        : null;
    world.afterEvent = () => (faults.below(40) === 0 ? Promise.reject(new Error(INJECTED)) : null);
    for (let step = 0; step < actionsPerRound; step += 1) {
      await pick(actions)();
      await pause(pick([0, 0, 5, 20, 80]));
      world.check();
    }
    world.faultOf = () => null;
    world.afterEvent = () => null;
    await world.settle({ prefersResume: random.below(2) === 0 });
  }
}
