import { SerialQueue } from '@metad/foundation';
import type { SqlDatabase } from '../postgres/sql-database.js';

type DatabaseQueue = <T>(database: SqlDatabase, work: () => Promise<T>) => Promise<T>;

/**
 * Returns a function that runs work one piece at a time per database. Jobs queue their long
 * transactions, because each occupies a connection from the pool that the writers also use.
 */
export function createDatabaseQueue(): DatabaseQueue {
  const queues = new WeakMap<SqlDatabase, SerialQueue>();
  return (database, work) => {
    const queue = queues.get(database) ?? new SerialQueue();
    queues.set(database, queue);
    return queue.run(work);
  };
}
