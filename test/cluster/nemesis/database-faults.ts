import pg from 'pg';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import type { Administration } from '../verify/administration.js';

type Undo = () => Promise<void>;

const CONSTRAINT = 'fault_reject_rows';
/** The projections whose rows are rejected. `history` gets a row for every change of any kind. */
const PROJECTIONS = ['resource', 'history'];

/**
 * Injects the faults that change the contents or the settings of the database. They may overlap,
 * and an older copy may contain a fault that has ended since. After every change, the database is
 * therefore made to match the faults that are active at that time.
 */
export class DatabaseFaults {
  private readOnlyFaults = 0;
  /** For each node that has had a `reject-rows` fault, the number of such faults still active. */
  private readonly rejecting = new Map<number, number>();
  private declaredKinds = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly administration: Administration,
    private readonly say: (line: string) => void,
  ) {}

  /**
   * Copies the database, then makes the copy outdated with a new kind and a rebuild. The returned
   * function stops PostgreSQL for `downMs` and starts it from the copy.
   */
  async olderCopy(node: number, downMs: number): Promise<Undo> {
    const { database } = this.cluster;
    const copy = await database.copy();
    this.declaredKinds += 1;
    const written = {
      kind: `note${this.declaredKinds}`,
      about: 'A kind that is newer than a copy of the database',
      key: ['name'],
      fields: { text: { type: 'text' } },
    };
    await this.tryToAsk(node, 'kind', 'apply', { written });
    await this.tryToAsk(node, 'projection', 'rebuild', { name: 'tenant' });
    return async () => {
      await database.restart(downMs, copy);
      await this.applyActiveFaults();
    };
  }

  /** The returned function leaves the read-only connections open, as resetting the default does. */
  async readOnly(): Promise<Undo> {
    this.readOnlyFaults += 1;
    await this.applyActiveFaults();
    await this.withConnection((client) =>
      client.query(
        `select pg_terminate_backend(pid) from pg_stat_activity
          where backend_type = 'client backend' and pid <> pg_backend_pid()`,
      ),
    );
    return () => {
      this.readOnlyFaults -= 1;
      return this.applyActiveFaults();
    };
  }

  /** The returned function drops the constraints and resumes the projections. */
  async rejectRows(node: number): Promise<Undo> {
    const count = (change: number): Promise<void> => {
      this.rejecting.set(node, (this.rejecting.get(node) ?? 0) + change);
      return this.applyActiveFaults();
    };
    await count(1);
    return async () => {
      await count(-1);
      for (const name of PROJECTIONS) await this.tryToAsk(node, 'projection', 'resume', { name });
    };
  }

  /** Resumes every projection whose rows were rejected. All nodes must be running. */
  async resumeProjections(): Promise<void> {
    for (const node of this.rejecting.keys()) {
      for (const name of PROJECTIONS) {
        await eventually(`n${node + 1} to resume the projection ${name}`, () =>
          this.administration.ask<object>(node, 'projection', 'resume', { name }),
        );
      }
    }
  }

  /** Sends an admin request and only reports a failure, which another fault may have caused. */
  private async tryToAsk(node: number, noun: string, verb: string, body: object): Promise<void> {
    await this.administration
      .ask(node, noun, verb, body)
      .catch((error: unknown) => this.say(`${noun}.${verb} on n${node + 1}: ${String(error)}`));
  }

  private applyActiveFaults(): Promise<void> {
    return this.withConnection(async (client) => {
      await client.query(
        this.readOnlyFaults > 0
          ? 'alter database postgres set default_transaction_read_only = on'
          : 'alter database postgres reset default_transaction_read_only',
      );
      for (const [node, faults] of this.rejecting) {
        const schema = this.cluster.schemaOf(node);
        await dropConstraints(client, schema);
        if (faults === 0) continue;
        for (const view of PROJECTIONS) await addConstraint(client, schema, view);
      }
    });
  }

  /** Runs `work` on a writable connection. Retries, because a rebuild may drop a table meanwhile. */
  private async withConnection(work: (client: pg.Client) => Promise<unknown>): Promise<void> {
    const { database } = this.cluster;
    const attempt = async (): Promise<true> => {
      const options = '-c default_transaction_read_only=off';
      const client = new pg.Client({ connectionString: database.url, options });
      client.on('error', () => undefined);
      try {
        await client.connect();
        await work(client);
        return true;
      } finally {
        await client.end();
      }
    };
    await eventually('a change of the database', () => database.whileRunning(attempt), 120_000);
  }
}

async function dropConstraints(client: pg.Client, schema: string): Promise<void> {
  const { rows } = await client.query<{ name: string }>(
    `select conrelid::regclass::text as name from pg_constraint
      where conname = $1 and connamespace = to_regnamespace($2)`,
    [CONSTRAINT, schema],
  );
  for (const { name } of rows)
    await client.query(`alter table ${name} drop constraint ${CONSTRAINT}`);
}

/** Adds the constraint to the table behind a view. Existing rows are not checked. */
async function addConstraint(client: pg.Client, schema: string, view: string): Promise<void> {
  const { rows } = await client.query<{ name: string }>(
    `select format('%I.%I', table_schema, table_name) as name
      from information_schema.view_table_usage where view_schema = $1 and view_name = $2`,
    [schema, view],
  );
  const [table] = rows;
  if (!table) throw new Error(`the view ${schema}.${view} does not exist`);
  await client.query(
    `alter table ${table.name} add constraint ${CONSTRAINT} check (false) not valid`,
  );
}
