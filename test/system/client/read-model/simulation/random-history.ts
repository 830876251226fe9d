import type { MetadError } from '@metad/contract';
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

  const write = async (position: Promise<string>): Promise<void> => {
    positions.push(await position);
    if (random.below(3) === 0) void world.waitFor(anyInstance(), positions.at(-1));
  };
  const putBatch = (): Promise<string> =>
    world
      .put(pick(IDS), pick(IDS), pick(IDS))
      .catch((error: MetadError) =>
        error.code === 'CROSS_PARTITION' ? putBatch() : Promise.reject(error),
      );
  const usual: [number, () => unknown][] = [
    [10, () => write(world.put(pick(IDS)))],
    [3, () => write(putBatch())],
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
  ];

  world.start();
  world.start();
  for (let round = 0; round < rounds; round += 1) {
    const actions = [
      ...usual.flatMap(([weight, action]) => Array<() => unknown>(weight).fill(action)),
      ...[pick(rare), pick(rare), pick(rare)],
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
    await world.settle();
  }
}
