import pg from 'pg';
import type { SqlDatabase, SqlResult, SqlSession, SqlStatement } from '@metad/projection';
import { CopyQuery } from '../../libs/projection/src/postgres/copy-query.js';
import { PreparedQuery } from '../../libs/projection/src/postgres/prepared-query.js';

/** Serializes parameters as a connection does that has prepared every statement. */
export class SerializingDatabase implements SqlDatabase {
  /** The number of statements that have sent rows, by table. */
  readonly writes = new Map<string, number>();
  private readonly connection: pg.Connection;

  /** `write` receives the bytes in place of a socket. */
  constructor(write: (bytes: Buffer) => void) {
    const stream = { writable: true, write, cork: () => undefined, uncork: () => undefined };
    this.connection = new pg.Connection({ stream } as never);
  }

  async run<R extends object>({ text, values = [], rows }: SqlStatement): Promise<SqlResult<R>> {
    const { connection, writes } = this;
    const prepared = { name: 's', text, columns: [], nullRow: {} };
    if (rows) new CopyQuery(text, rows).handleCopyInResponse(connection as never);
    else new PreparedQuery(prepared, values).submit(connection);
    const table = /^(?:COPY|INSERT INTO) "(\w+)"/.exec(text)?.[1];
    if (table !== undefined) writes.set(table, (writes.get(table) ?? 0) + 1);
    // Only the update of the checkpoints reads the count. Its second parameter lists them.
    return { rows: [], count: Array.isArray(values[1]) ? values[1].length : 0 };
  }

  transaction<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return work(this);
  }

  async close(): Promise<void> {}
}
