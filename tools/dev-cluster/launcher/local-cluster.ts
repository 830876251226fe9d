import { writeFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nextFreePort } from '../process/free-port.js';
import { loadOrCreateSecret } from '../process/secret-file.js';
import { prepareFieldKeysFile } from './field-keys-file.js';
import type { BrokerAndDatabase } from './infrastructure.js';
import type { LaunchOptions } from './launch-options.js';
import { backoffMs, type LogLine } from '@metad/foundation';
import { SECRET_FILE_VARIABLES } from '@metad/settings/secrets.js';
import { NodeProcess, type NodeProcessExitStatus, type NodeLaunchConfig } from './node-process.js';
import { RemovedClusters } from './reset/removed-clusters.js';

const RESTART_BACKOFF = { baseMs: 3_000, capMs: 60_000 };
/** If a node exits within this time after starting, the delay before its next restart doubles. */
const shortLifeMs = 15_000;
const drainMsMax = 20_000;

/** Callbacks through which the launcher reports node logs and notices to the user. */
interface ClusterEvents {
  onLine(node: string, line: LogLine): void;
  onNotice(text: string): void;
}

/**
 * Manages the local node processes: starts them together, restarts each one that exits, and drains
 * them together.
 */
export class LocalCluster {
  /** The path of the key file for secret fields. It is empty if the nodes have none. */
  fieldKeysFile = '';
  private readonly nodes = new Map<string, NodeProcess>();
  private readonly plans = new Map<string, NodeLaunchConfig>();
  private readonly addresses = new Map<string, string>();
  /** For each node, how many of its processes in a row have ended soon after their start. */
  private readonly shortLives = new Map<string, number>();
  private readonly watches: Promise<void>[] = [];
  private readonly stopping = new AbortController();

  constructor(
    readonly names: readonly string[],
    private readonly options: LaunchOptions,
    private readonly events: ClusterEvents,
  ) {}

  /** The program and settings with which `start` launched the first node. */
  get firstNode(): NodeLaunchConfig {
    return this.plans.get(this.names[0] as string) as NodeLaunchConfig;
  }

  get isStopping(): boolean {
    return this.stopping.signal.aborted;
  }

  /** Returns the path of the file that contains a node's process id. */
  pidFile(name: string): string {
    return join(this.options.dataDir, name, 'pid');
  }

  /** Returns the HTTP address of a node, which may change when the node restarts. */
  httpAddress(name: string): string {
    return this.addresses.get(name) ?? '';
  }

  /** Starts all nodes and resolves when they are all ready. */
  async start(
    program: string,
    infrastructure: BrokerAndDatabase,
    env: NodeJS.ProcessEnv,
  ): Promise<void> {
    await mkdir(this.options.dataDir, { recursive: true });
    const secret = env['METAD_NODE_SECRET'] || (await loadOrCreateSecret(this.secretFile));
    this.fieldKeysFile = await prepareFieldKeysFile(this.options.dataDir, env);
    const taken = new Set<number>();
    for (const name of this.names) {
      if (this.isStopping) return;
      const first = this.options.httpPort;
      const port = first === 0 ? 0 : await nextFreePort(first, taken);
      taken.add(port);
      const plan = this.plan(name, program, { infrastructure, env, port, secret });
      this.plans.set(name, plan);
      this.launch(plan);
    }
    await Promise.all([...this.nodes.values()].map((node) => node.ready));
  }

  /**
   * Drains all nodes and kills those that do not exit in time. No node process remains afterwards.
   */
  async stop(): Promise<void> {
    this.stopping.abort();
    const lives = [...this.nodes.values()];
    for (const node of lives) node.signal('SIGTERM');
    const all = Promise.all(lives.map((node) => node.exited));
    const patience = new AbortController();
    const late = sleep(drainMsMax, 'late' as const, { signal: patience.signal }).catch(() => null);
    if ((await Promise.race([all, late])) === 'late') {
      const names = lives.filter((node) => !node.hasExited).map((node) => node.plan.name);
      this.events.onNotice(`killing ${names.join(', ')}, which did not drain in time`);
      this.kill();
    }
    await all;
    patience.abort();
    await Promise.all(this.watches);
  }

  kill(): void {
    this.stopping.abort();
    for (const node of this.nodes.values()) node.signal('SIGKILL');
  }

  /**
   * Starts a node process. The returned promise `written` resolves when the node's pid file has
   * been written. Callers await it before announcing a restart, so that the file is current when
   * the user sees the announcement.
   */
  private launch(plan: NodeLaunchConfig): { node: NodeProcess; written: Promise<void> } {
    const node = new NodeProcess(plan, (line) => this.events.onLine(plan.name, line));
    this.nodes.set(plan.name, node);
    node.ready.then(
      (http) => this.addresses.set(plan.name, http),
      () => undefined,
    );
    this.watches.push(this.watch(node, Date.now()));
    const written = this.writePid(node);
    this.watches.push(written);
    return { node, written };
  }

  private async watch(node: NodeProcess, startedAt: number): Promise<void> {
    const exit = await node.exited;
    if (this.isStopping) return;
    const { name } = node.plan;
    const cause = `${name} (process ${node.pid}) ended: ${describe(exit)}`;
    if (!this.options.restart) {
      this.events.onNotice(`${cause}\n  start it again with: ${restartCommand(node.plan)}`);
      return;
    }
    const lived = Date.now() - startedAt;
    const retries = this.shortLives.get(name) ?? 0;
    const delayMs = backoffMs(RESTART_BACKOFF, retries);
    this.shortLives.set(name, lived < shortLifeMs ? retries + 1 : 0);
    this.events.onNotice(`${cause}; it starts again in ${Math.round(delayMs / 1_000)} s`);
    await sleep(delayMs, undefined, { signal: this.stopping.signal }).catch(() => undefined);
    if (this.isStopping) return;
    const { node: next, written } = this.launch(node.plan);
    void next.ready.then(
      async (http) => {
        await written;
        this.events.onNotice(`${name} is back (process ${next.pid}): ${http}`);
      },
      () => undefined,
    );
  }

  /**
   * Writes a node's pid file, for use in commands such as `kill -9 $(cat data/n1/pid)`. The file is
   * inside the node's data directory, which the node must create itself, so this method first waits
   * until the node is ready.
   */
  private async writePid({ plan, pid, ready }: NodeProcess): Promise<void> {
    const isReady = await ready.then(
      () => true,
      () => false,
    );
    if (!isReady) return;
    const file = this.pidFile(plan.name);
    try {
      await mkdir(dirname(file), { recursive: true });
      await writeFile(file, `${pid}\n`, { mode: 0o600 });
    } catch (error) {
      this.events.onNotice(`${file} could not be written: ${(error as Error).message}`);
    }
  }

  private plan(
    name: string,
    program: string,
    given: {
      infrastructure: BrokerAndDatabase;
      env: NodeJS.ProcessEnv;
      port: number;
      secret: string;
    },
  ): NodeLaunchConfig {
    const own: Record<string, string> = {
      // Clear the variables that name secret files. The launcher has already read those files and
      // passes their contents to the node.
      ...Object.fromEntries(SECRET_FILE_VARIABLES.map((file) => [file, ''])),
      METAD_NODE: name,
      METAD_MEMBERS: this.names.join(','),
      METAD_DATA_DIR: join(this.options.dataDir, name),
      METAD_NODE_SECRET: given.secret,
      METAD_FIELD_KEYS_FILE: this.fieldKeysFile,
      METAD_PARTITIONS: String(this.options.partitions),
      METAD_REMOVED_CLUSTERS: new RemovedClusters(this.options.dataDir).list().join(','),
      METAD_HTTP_PORT: String(given.port),
      METAD_HTTP_ANONYMOUS: given.env['METAD_HTTP_ANONYMOUS'] || 'on',
      // Let each node pick any free port for health probes, because fixed ports may be in use by
      // another local cluster.
      METAD_PROBE_PORT: '0',
      NATS_URL: given.infrastructure.natsUrl,
      DATABASE_URL: given.infrastructure.databaseUrl,
    };
    const { DATABASE_SCHEMA: schema, METAD_TABLES: tables } = given.env;
    const { replicas, gatheredNamespaces } = this.options;
    if (gatheredNamespaces !== null) own['METAD_GATHERED_NAMESPACES'] = gatheredNamespaces;
    if (replicas !== 'all' || given.env['METAD_REPLICAS']) own['METAD_REPLICAS'] = replicas;
    if (schema && tables === 'own') own['DATABASE_SCHEMA'] = `${schema}_${name}`;
    const lines = Object.entries(own).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
    writeFileSync(this.envFile(name), `${lines.join('\n')}\n`, { mode: 0o600 });
    const logFile = join(this.options.dataDir, `${name}.log`);
    return { name, program, env: { ...given.env, ...own }, logFile, envFile: this.envFile(name) };
  }

  private get secretFile(): string {
    return join(this.options.dataDir, 'node-secret');
  }

  /** Returns the path of the file that contains a node's settings. */
  envFile(name: string): string {
    return join(this.options.dataDir, `${name}.env`);
  }
}

function describe({ code, signal }: NodeProcessExitStatus): string {
  return signal === null ? `exit code ${code}` : signal;
}

function restartCommand(plan: NodeLaunchConfig): string {
  return `node --env-file=${plan.envFile} ${plan.program}`;
}
