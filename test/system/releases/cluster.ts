import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execFile } from 'node:child_process';
import type * as ClientModule from '@metad/client';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { isRetryableFailure, type MetactlRun } from '../../fixtures/cli/metactl.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { testPort } from '../../fixtures/ports.js';
import type { Build } from '../../fixtures/releases.js';
import { NamedNodes } from '../../fixtures/secured/named-nodes.js';
import { execute, openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

export type Row = Record<string, unknown>;

export const members = ['n1', 'n2', 'n3'];

/** This is low enough that a small data set produces snapshots and archive files. */
export const snapshotEntries = 50;

/** Nodes, three by default, on a real nats-server and PostgreSQL. Any build can be started on their data. */
export class Cluster {
  private readonly clients: ClientModule.MetadClient[] = [];
  private launch?: (name: string) => void;

  private constructor(
    readonly nodes: NamedNodes,
    private readonly database: TestDatabase,
    private readonly names: readonly string[],
  ) {}

  static async open(names: readonly string[] = members): Promise<Cluster> {
    const directory = await mkdtemp(join(tmpdir(), 'metad-release-nats-'));
    const clientPort = await testPort();
    const server = await NatsServer.start({ name: 'release', directory, clientPort });
    const nodes = await NamedNodes.open('release', {
      url: server.url,
      prefix: 'metad.v1',
      cluster: 'metad',
      async close() {
        await server.stop();
        await rm(directory, { recursive: true, force: true });
      },
    });
    return new Cluster(nodes, await openTestDatabase(), names);
  }

  /** Resolves when all nodes are ready and all projections are live. */
  async start(build: Build, extraSettings: NodeJS.ProcessEnv = {}): Promise<void> {
    const settings = {
      DATABASE_URL: this.database.url,
      METAD_SNAPSHOT_ENTRIES: String(snapshotEntries),
      ...extraSettings,
    };
    this.launch = (name) => void this.nodes.launch(name, this.names, settings, build.node);
    for (const name of this.names) this.launch(name);
    await this.nodes.ready(...this.names);
    await this.projectionsAreLive();
  }

  /** Starts a stopped node with the build and the settings of the last `start`. */
  async restart(name: string): Promise<void> {
    this.launch?.(name);
    await this.nodes.ready(name);
    await this.projectionsAreLive();
  }

  async projectionsAreLive(): Promise<void> {
    for (const name of this.names) {
      await eventually(`the projections of ${name} are live`, async () => {
        const reply = await this.nodes.admin(name, 'projection.list');
        const items = (reply['items'] ?? []) as Row[];
        if (items.length > 0 && items.every(({ state }) => state === 'live')) return true;
        throw new Error(JSON.stringify(reply));
      });
    }
  }

  /** Connects the built client of a build, in the namespace `prod`. */
  async connect(build: Build): Promise<ClientModule.MetadClient> {
    const { MetadClient } = (await import(pathToFileURL(build.client).href)) as typeof ClientModule;
    const servers = this.nodes.broker.url;
    const client = await MetadClient.connect({ servers, namespace: 'prod', timeoutMs: patienceMs });
    this.clients.push(client);
    return client;
  }

  /** Runs an executable of a build once. */
  run(program: string, args: readonly string[]): Promise<MetactlRun> {
    const env = { PATH: process.env['PATH'], NATS_URL: this.nodes.broker.url };
    const options = { env, cwd: this.nodes.folder, timeout: patienceMs, maxBuffer: 64 << 20 };
    return new Promise((resolve) => {
      const child = execFile(process.execPath, [program, ...args], options, (_error, out, err) =>
        resolve({ code: child.exitCode, out, err }),
      );
    });
  }

  /**
   * Runs a command line whose arguments contain no spaces, and repeats it after a retryable error.
   * File names are relative to the folder of the nodes.
   */
  tryMetactl(build: Build, line: string): Promise<MetactlRun> {
    return eventually(`a final answer to metactl ${line}`, async () => {
      const run = await this.run(build.metactl, line.split(' '));
      if (isRetryableFailure(run)) throw new Error(run.err);
      return run;
    });
  }

  /** Returns the JSON output of a command line that must succeed. */
  async metactl<Output = Row>(build: Build, line: string): Promise<Output> {
    const { code, out, err } = await this.tryMetactl(build, `${line} -o json`);
    if (code !== 0) throw new Error(`metactl ${line} exited with ${code}: ${err}${out}`);
    return JSON.parse(out) as Output;
  }

  sql(statement: string, schema = 'metad'): Promise<Row[]> {
    return execute(this.database.url, statement, `-c search_path=${schema}`);
  }

  async close(): Promise<void> {
    for (const client of this.clients) await client.close();
    await this.nodes.close();
    await this.database.close();
  }
}
