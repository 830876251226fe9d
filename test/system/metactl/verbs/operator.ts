import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommandReply } from '@metad/client';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import {
  startMetactl,
  type MetactlRun,
  type RunningMetactl,
} from '../../../fixtures/cli/metactl.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../../fixtures/cluster/test-cluster.js';

export type Row = Readonly<Record<string, unknown>>;

/** Runs metactl against three real nodes, with a temporary folder for files. */
export class Operator {
  readonly folder = mkdtempSync(join(tmpdir(), 'metactl-verbs-'));

  private constructor(readonly cluster: TestCluster) {}

  static async start(): Promise<Operator> {
    return new Operator(
      await TestCluster.start({
        nodes: 3,
        partitions: 4,
        database: true,
        env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
      }),
    );
  }

  async stop(): Promise<void> {
    await this.cluster.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Runs metactl, and retries while the service returns a transient error. */
  metactl(...args: string[]): Promise<MetactlRun> {
    return this.cluster.metactl(args);
  }

  /** Runs metactl as on a terminal of 80 columns. */
  narrow(...args: string[]): Promise<MetactlRun> {
    return this.cluster.metactl(args, { COLUMNS: '80' });
  }

  /** Runs a subcommand with `-o json` and parses its output, ignoring stderr. Throws on failure. */
  async json(...args: string[]): Promise<unknown> {
    const run = await this.metactl(...args, '-o', 'json');
    if (run.code !== 0) throw new Error(`${args.join(' ')} ended with ${run.code}: ${run.err}`);
    return JSON.parse(run.out);
  }

  /** Starts metactl as a separate process that runs until it receives a signal. */
  start(...args: string[]): RunningMetactl {
    return startMetactl(this.cluster.broker.url, args, this.environment);
  }

  assign(resourceId: string, node: string): Promise<CommandReply> {
    const data = { tenantId: 'acme', resourceId, node, type: 'db' };
    return this.cluster.client.command('AssignResource', data, { meta: { actor: 'suite' } });
  }

  private get environment(): NodeJS.ProcessEnv {
    return { METAD_SUBJECT_PREFIX: this.cluster.broker.prefix };
  }
}
