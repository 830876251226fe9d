import type { RetentionCheckReply, TrimReply } from '@metad/client';
import pg from 'pg';
import { eventually } from '../../../test/cluster/process/child.js';
import type { Arrival, LoadResult } from '../../load/load-plan.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { startMetad, type MetadOptions, type MetadServers } from '../../peers/metad/servers.js';

const records = 10_000;
const valueBytes = 256;
const trimMsMax = 120_000;

/** A cluster of three nodes whose retention policy the benchmark switches on and off. */
export class RetentionCluster {
  private constructor(
    private readonly side: SystemUnderTest,
    readonly servers: MetadServers,
  ) {}

  /** Starts a cluster, creates its records, runs `work`, and stops the cluster. */
  static async use<Result>(
    label: string,
    options: MetadOptions,
    work: (cluster: RetentionCluster) => Promise<Result>,
  ): Promise<Result> {
    const side = await SystemUnderTest.start(label, options.directory, (directory) =>
      startMetad({ ...options, directory }),
    );
    try {
      const arrival = { kind: 'closed', outstanding: 256 } as const;
      const timing = { seconds: 0, warmupSeconds: 0 };
      await side.run({ operation: 'insert', arrival, records, valueBytes, ...timing });
      return await work(new RetentionCluster(side, side.servers));
    } finally {
      await side.stop();
    }
  }

  /** Updates randomly chosen records for the given time. */
  update(arrival: Arrival, seconds: number, warmupSeconds = 0): Promise<LoadResult> {
    const timing = { seconds, warmupSeconds };
    return this.side.run({ operation: 'put', arrival, records, valueBytes, ...timing });
  }

  /** Sets the retention period. Null keeps history forever. */
  async keep(seconds: number | null): Promise<void> {
    await this.admin('set', { keepMs: seconds === null ? null : seconds * 1_000 });
  }

  /** Removes all history and waits for the cleanup, so that no work is left for the next round. */
  async removeHistory(): Promise<void> {
    await this.servers.settled?.();
    const { targets } = await this.admin<TrimReply>('trim', { before: 'now' });
    const isDone = async (): Promise<boolean> =>
      (await this.admin<RetentionCheckReply>('check', { targets })).done;
    await eventually('the history to be removed', isDone, trimMsMax);
    await this.query('VACUUM');
  }

  private async query(sql: string): Promise<readonly Record<string, unknown>[]> {
    const { databaseUrl } = this.servers;
    if (databaseUrl === null) return [];
    const client = new pg.Client({ connectionString: databaseUrl });
    await client.connect();
    try {
      return (await client.query<Record<string, unknown>>(sql)).rows;
    } finally {
      await client.end();
    }
  }

  /** Runs a retention operation, and repeats it after an error, such as a change of leader. */
  private admin<Reply extends object>(verb: string, body: object): Promise<Reply> {
    return eventually(`retention ${verb} to succeed`, async () => {
      const reply = (await this.servers.admin('_any', 'retention', verb, body)) as Reply;
      if ('error' in reply) throw new Error(JSON.stringify(reply.error));
      return reply;
    });
  }
}
