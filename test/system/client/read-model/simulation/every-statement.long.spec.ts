import { describe, expect, it } from '@jest/globals';
import type { Fault } from './faulty-pool.js';
import { useWorlds, type ModelWorld } from './model-world.js';

const openWorld = useWorlds();

/** Polls consist of these statements, and their number depends on the timing. */
const POLL =
  /^(START|SET) TRANSACTION|^SELECT pg_backend_pid|^SELECT name, state FROM \S+$|^COMMIT/;

/**
 * Runs `work` once for each of its statements, and returns those. The statement takes effect but
 * fails, which for any but COMMIT is also a failure before the next one.
 *
 * Transactions interleave differently in each run, so a statement is identified by its transaction's
 * statements up to it, and by how many transactions of the run have begun like that.
 */
async function failEachStatement(
  fault: Fault,
  prepare: () => Promise<ModelWorld>,
  work: (world: ModelWorld) => unknown,
): Promise<string[]> {
  const failed = new Map<string, string>();
  for (let n = 0; failed.size === n; n += 1) {
    const world = await prepare();
    const counts = new Map<string, number>();
    world.faultOf = (statement, earlier) => {
      const statements = [...earlier, statement];
      const path = statements.join('\n');
      const isPoll = statements.every((one) => POLL.test(one));
      counts.set(path, isPoll ? 1 : (counts.get(path) ?? 0) + 1);
      const key = `${counts.get(path)} ${path}`;
      if (failed.size > n || failed.has(key)) return null;
      failed.set(key, statement);
      return fault;
    };
    await work(world);
    world.faultOf = () => null;
    await world.settle();
  }
  return [...failed.values()];
}

async function writeHistory(): Promise<ModelWorld> {
  const world = await openWorld();
  await world.put('a', 'b', 'c', 'd');
  await world.put('c', 'b', 'a');
  await world.erase('c');
  return world;
}

describe('a read model recovers from a failure of each statement', () => {
  it('of its first build, by which its instance is killed', async () => {
    const failed = await failEachStatement('kill', writeHistory, async (world) => {
      world.start();
      await world.ready(0);
    });
    expect(failed.join('\n')).toMatch(/CREATE SCHEMA.*INSERT INTO copy.*DROP SCHEMA.*COMMIT/s);
  });

  it('of a rebuild, by which a connection is lost', async () => {
    const world = await writeHistory();
    world.start();
    await world.settle();
    const failed = await failEachStatement(
      'disconnect',
      () => Promise.resolve(world),
      () => world.runJob(0, 'rebuild'),
    );
    expect(failed.join('\n')).toMatch(/CREATE SCHEMA.*INSERT INTO copy.*DROP SCHEMA.*COMMIT/s);
  });
});
