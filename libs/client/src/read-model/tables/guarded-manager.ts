import type { DataSource, EntityManager, QueryRunner } from 'typeorm';

/**
 * Returns a manager in the transaction of `runner` whose every statement runs through `guard`.
 * The statements of `runner` itself, such as heartbeats and the checkpoint, do not.
 */
export function createGuardedManager(
  dataSource: DataSource,
  runner: QueryRunner,
  guard: (statement: () => Promise<unknown>) => Promise<unknown>,
): EntityManager {
  const guarded = Object.create(runner) as QueryRunner;
  const manager = dataSource.createEntityManager(guarded);
  Object.assign(guarded, {
    manager,
    query: (...args: Parameters<QueryRunner['query']>) => guard(() => runner.query(...args)),
    stream: (...args: Parameters<QueryRunner['stream']>) => guard(() => runner.stream(...args)),
  });
  return manager;
}
