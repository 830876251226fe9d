import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MetadClient } from '@metad/client';
import { seededRandom } from '@metad/foundation';
import { currentBuild, type Build } from '../../test/cluster/process/release-builds.js';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad, type MetadOptions, type MetadServers } from '../peers/metad/servers.js';
import { deployedNode } from '../peers/packages.js';

const outstanding = 512;

type Assignment = Record<'tenant' | 'cell', string>;

/** A cluster with tables and the README's kinds, whose log is written by real commands. */
export class PlacementCluster {
  /** The number of each placement's cell. */
  private readonly cellOf: number[] = [];
  private readonly random = seededRandom(1);
  private moves = 0;

  private constructor(
    readonly servers: MetadServers,
    readonly client: MetadClient,
    private readonly binary: string,
    private readonly build: Build,
    private readonly cells: number,
  ) {}

  /** Starts a cluster, runs `work` and stops the cluster. */
  static async run<T>(
    options: VersusOptions & Pick<MetadOptions, 'members' | 'build' | 'place'> & { cells?: number },
    work: (cluster: PlacementCluster) => Promise<T>,
  ): Promise<T> {
    const { binary = await deployedNode(), build = currentBuild, cells = 300 } = options;
    // The load's kind is a built-in one, so that the cluster gets no further table.
    const settings = { projections: true, kind: 'resource' } as const;
    const servers = await startMetad({ ...options, ...settings });
    const connection = { servers: servers.natsUrl, namespace: 'prod', timeoutMs: 60_000 };
    const client = await MetadClient.connect(connection);
    try {
      const cluster = new PlacementCluster(servers, client, binary, build, cells);
      const kinds = join(cluster.build.root, 'examples/kinds/placement.yaml');
      await cluster.metactl('kind', 'apply', '-f', kinds);
      return await work(cluster);
    } finally {
      await client.close();
      await servers.stop();
    }
  }

  /** Runs `metactl`. Rejects unless it succeeds, which a job does only if its rows were proved equal. */
  async metactl(...args: string[]): Promise<void> {
    const env = { ...process.env, NATS_URL: this.servers.natsUrl };
    await promisify(execFile)(this.binary, [this.build.metactl, ...args], { env });
  }

  async place(placements: number): Promise<void> {
    await this.send('PutCell', this.cells, (at) => ({ cell: `cell-${at}`, slots: placements }));
    await this.send('PutPlacement', placements, (at) => ({ ...this.assign(at, at), size: 1 }));
  }

  /** Moves the placements in turn, each to another cell, until the log has `total` moves. */
  async moveUntil(total: number): Promise<void> {
    await this.send('PatchPlacement', total - this.moves, () => this.nextMove());
  }

  /** Moves the next placement without waiting for the tables, and returns its new cell. */
  async move(): Promise<string> {
    const data = this.nextMove();
    await this.client.command('PatchPlacement', data, { brief: true });
    return data.cell;
  }

  private nextMove(): Assignment {
    const tenant = (this.moves += 1) % this.cellOf.length;
    return this.assign(tenant, (this.cellOf[tenant] ?? 0) + 1 + this.random.below(this.cells - 1));
  }

  private assign(tenant: number, cell: number): Assignment {
    this.cellOf[tenant] = cell % this.cells;
    return { tenant: `tenant-${tenant}`, cell: `cell-${cell % this.cells}` };
  }

  /** Sends commands, and waits until the tables have their changes. */
  private async send(
    command: string,
    count: number,
    dataOf: (at: number) => Record<string, unknown>,
  ): Promise<void> {
    await forEachConcurrently(Array.from({ length: count }).keys(), outstanding, async (at) => {
      const { outcome } = await this.client.command(command, dataOf(at), { brief: true });
      assert(outcome !== 'noop', `${command} ${at} changed nothing`);
    });
    await this.servers.settled?.();
  }
}
