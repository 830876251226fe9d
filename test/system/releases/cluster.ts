import { pathToFileURL } from 'node:url';
import { execFile } from 'node:child_process';
import type * as ClientModule from '@metad/client';
import { SPREAD } from '../../cluster/process/metad-node.js';
import {
  isRetryableFailure,
  MetactlHost,
  metactlModuleOf,
  type MetactlRun,
} from '../../fixtures/cli/metactl.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { currentBuild, type Build } from '../../fixtures/releases.js';
import { startOwnBroker, type TestBroker } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { execute } from '../../fixtures/test-database.js';

export type Row = Record<string, unknown>;

export const members = ['n1', 'n2', 'n3'];

/** This is low enough that a small data set produces snapshots and archive files. */
export const snapshotEntries = 50;

/** Returns the restarts of a rolling upgrade from a release, of the way back, and of a second upgrade. */
export const rollingRestarts = (release: Build): { node: string; build: Build }[] =>
  [currentBuild, release, currentBuild].flatMap((build) =>
    members.map((node) => ({ node, build })),
  );

/** Runs the nodes, the client and the executables of any build on the data of one `TestCluster`. */
export class Cluster {
  private readonly clients: ClientModule.MetadClient[] = [];
  /** The metactl process of each build, by the build's root folder. */
  private readonly metactlHosts = new Map<string, MetactlHost>();

  private constructor(readonly nodes: TestCluster) {}

  /**
   * The namespaces are spread, which is the only layout that every release has, unless the settings of
   * `start` name another. The cluster closes its broker, also one that is passed in.
   */
  static async open(names: readonly string[] = members, broker?: TestBroker): Promise<Cluster> {
    const env = { ...SPREAD, METAD_SNAPSHOT_ENTRIES: String(snapshotEntries) };
    broker ??= await startOwnBroker();
    return new Cluster(await TestCluster.open({ nodes: names, broker, database: true, env }));
  }

  /** Starts all nodes from a build, and waits until they have settled. */
  async start(build: Build, env: NodeJS.ProcessEnv = {}): Promise<void> {
    const options = { env, program: build.node };
    await Promise.all(this.nodes.nodes.map((name) => this.nodes.launch(name, options).ready()));
    await this.nodes.settled();
  }

  /** Starts a stopped node with the build and the settings of the last `start`. */
  async restart(name: string): Promise<void> {
    await this.nodes.start(name);
    await this.nodes.settled();
  }

  /** Returns the feature level that a node knows. */
  async levelOn(node: string): Promise<unknown> {
    return (await this.nodes.admin(node, 'node.describe'))['featureLevel'];
  }

  /** Raises the feature level to the highest of the current build, unless the cluster has it. */
  async raiseLevel(): Promise<void> {
    await eventually('the level is raised', () =>
      this.metactl(currentBuild, 'cluster level --raise --no-backup'),
    );
    await this.nodes.settled();
  }

  /** Connects the built client of a build, by default in the namespace `prod`. */
  async connect(
    build: Build,
    options: Partial<ClientModule.ClientOptions> = {},
  ): Promise<ClientModule.MetadClient> {
    const { MetadClient } = (await import(pathToFileURL(build.client).href)) as typeof ClientModule;
    const servers = this.nodes.broker.url;
    const client = await MetadClient.connect({
      servers,
      namespace: 'prod',
      timeoutMs: patienceMs,
      ...options,
    });
    this.clients.push(client);
    return client;
  }

  /** Runs an executable of a build once. */
  run(program: string, args: readonly string[]): Promise<MetactlRun> {
    const { env } = this;
    const options = { env, cwd: this.nodes.folder, timeout: patienceMs, maxBuffer: 64 << 20 };
    return new Promise((resolve) => {
      const child = execFile(process.execPath, [program, ...args], options, (_error, out, err) =>
        resolve({ code: child.exitCode, out, err }),
      );
    });
  }

  /**
   * Runs a command line whose arguments contain no spaces, and repeats it after a retryable error.
   * File names are relative to the folder of the nodes. The commands of a build may share a process,
   * so a command that waits delays the next one.
   */
  tryMetactl(build: Build, line: string): Promise<MetactlRun> {
    return eventually(`a final answer to metactl ${line}`, async () => {
      const run = await this.runMetactl(build, line.split(' '));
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
    return execute(this.nodes.database.url, statement, `-c search_path=${schema}`);
  }

  async close(): Promise<void> {
    for (const client of this.clients) await client.close();
    for (const host of this.metactlHosts.values()) host.end();
    await this.nodes.close();
  }

  private get env(): NodeJS.ProcessEnv {
    const { PATH, NODE_COMPILE_CACHE } = process.env;
    return { PATH, NODE_COMPILE_CACHE, NATS_URL: this.nodes.broker.url };
  }

  private runMetactl({ root, metactl }: Build, args: readonly string[]): Promise<MetactlRun> {
    if (metactlModuleOf(root) === undefined) return this.run(metactl, args);
    const host = this.metactlHosts.get(root) ?? new MetactlHost(root, this.nodes.folder);
    this.metactlHosts.set(root, host);
    return host.run(args, this.env);
  }
}
