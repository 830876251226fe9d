import { chmod, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { JobReply } from '@metad/contract';
import { NatsServer } from '../cluster/process/nats-server.js';
import { PostgresServer } from '../cluster/process/postgres-server.js';
import { DEFAULT_NAMES } from '../fixtures/broker/test-broker.js';
import { runMetactl } from '../fixtures/cli/metactl.js';
import { Progress } from '../fixtures/cluster/progress.js';
import { answerMs } from '../fixtures/cluster/replies.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';
import { SMALL_SEGMENTS, type TestNode } from '../fixtures/cluster/test-node.js';
import { pause } from '../fixtures/eventually.js';
import { testPort } from '../fixtures/ports.js';

/** The cluster has rejected a request with an error that is not retryable. */
export class Rejection extends Error {
  constructor(
    readonly code: string,
    message: string,
  ) {
    super(`${code}: ${message}`);
  }
}

/** Returns a `catch` handler that turns a rejection with one of these codes into null. */
export const tolerate =
  (...codes: string[]) =>
  (error: unknown): null => {
    if (error instanceof Rejection && codes.includes(error.code)) return null;
    throw error;
  };

/** The processes and files of one sequence, and the ways in which an operator reaches them. */
export class Deployment {
  /** The members, oldest first. */
  members: string[] = [];
  /** Every node process that was started, including those that have ended. */
  readonly processes: { readonly name: string; readonly node: TestNode }[] = [];
  /** The jobs that a step has paused or slowed down, and that end only when they are cancelled. */
  readonly heldJobs = new Set<string>();
  /** The backups that were written to since their last check. */
  readonly changedBackups = new Set<string>();
  readonly databaseCopies: string[] = [];
  /** The calls of `until` that are waiting. They explain a step that hangs. */
  readonly waits = new Set<{ readonly what: string; obstacle: string }>();
  private founder = '';
  private readonly counts = new Map<string, number>();
  private isClosed = false;

  private constructor(
    /** The folder for logs and backups. */
    readonly folder: string,
    readonly cluster: TestCluster,
    readonly natsServer: NatsServer,
    readonly postgresServer: PostgresServer,
    readonly isGathered: boolean,
  ) {}

  /** Starts a broker and a database, but no node. */
  static async open(folder: string, program: string, isGathered: boolean): Promise<Deployment> {
    await mkdir(join(folder, 'postgres'));
    // PostgreSQL runs as another user.
    for (const path of [folder, join(folder, 'postgres')]) await chmod(path, 0o755);
    const port = await testPort();
    const nats = await NatsServer.start({ name: 'nats', directory: folder, clientPort: port });
    const postgres = await PostgresServer.start({
      directory: join(folder, 'postgres', 'data'),
      port: port + 1,
      settings: { shared_buffers: '16MB', fsync: 'off', jit: 'off' },
    });
    await writeFile(join(folder, 'events'), '');
    const cluster = await TestCluster.open({
      program,
      broker: { url: nats.url, ...DEFAULT_NAMES, close: () => nats.stop() },
      database: { url: postgres.url, close: () => postgres.stop() },
      env: {
        ...SMALL_SEGMENTS,
        METAD_GATHERED_NAMESPACES: isGathered ? '*' : 'none',
        HANDLER_EVENTS: join(folder, 'events'),
        HANDLER_HOLD: join(folder, 'hold'),
      },
    });
    return new Deployment(folder, cluster, nats, postgres, isGathered);
  }

  /** Ends all processes and waits, and writes the output of each node process into the folder. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.cluster.close();
    for (const [at, { name, node }] of this.processes.entries()) {
      await writeFile(join(this.folder, `process-${at + 1}-${name}.log`), node.text);
    }
  }

  /** Returns the prefix with a number that no earlier call has given it. */
  newName(prefix: string): string {
    const count = (this.counts.get(prefix) ?? 0) + 1;
    this.counts.set(prefix, count);
    return `${prefix}${count}`;
  }

  /** The member that receives the admin requests, and therefore runs the jobs. */
  get oldestMember(): string {
    return this.members[0] ?? this.founder;
  }

  /** Starts the only member of a new or restored cluster. */
  async startFounder(name: string): Promise<void> {
    this.founder = name;
    this.members = [name];
    await this.startNode(name);
  }

  async startNode(name: string): Promise<void> {
    if (this.isClosed) throw new Error('the sequence has ended');
    const node = this.cluster.launch(name, { members: [this.founder] });
    this.processes.push({ name, node });
    await node.ready();
  }

  holdHandler(): Promise<void> {
    return writeFile(join(this.folder, 'hold'), '');
  }

  releaseHandler(): Promise<void> {
    return rm(join(this.folder, 'hold'), { force: true });
  }

  /** Returns the ids of the commands whose events the handler has received on any node. */
  async handledCommands(): Promise<Set<string>> {
    return new Set((await readFile(join(this.folder, 'events'), 'utf8')).split('\n'));
  }

  /** Repeats `attempt` until it does not throw. The time limit is that of the calling step. */
  async until<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const wait = { what, obstacle: 'the first attempt has not returned' };
    this.waits.add(wait);
    for (let attempts = 1; !this.isClosed; attempts += 1) {
      try {
        const result = await attempt();
        this.waits.delete(wait);
        return result;
      } catch (error) {
        wait.obstacle = (error as Error).message;
      }
      await pause(Math.min(attempts * 100, 1_000));
    }
    throw new Error('the sequence has ended');
  }

  /** Like `TestCluster.settled`, but a step that hangs here reports what is behind. */
  settled(): Promise<void> {
    const progress = new Progress();
    return this.until('the nodes have settled', async () => {
      const reports = await Promise.all(this.members.map((name) => this.cluster.reportOf(name)));
      const lag = progress.findLag(reports);
      if (lag.length > 0) throw new Error(lag.join('; '));
    });
  }

  /** Sends an admin request until its outcome is known. Throws `Rejection`. */
  async admin<Reply>(operation: string, body: object = {}): Promise<Reply> {
    const reply = await this.until(`${operation} is answered`, async () => {
      const { cluster, oldestMember } = this;
      await cluster.nats.flush(); // Repeated requests must not queue up while the broker is down.
      const answer = await Promise.race([
        cluster.requestOnce(`admin.${oldestMember}.${operation}`, body, answerMs),
        cluster
          .node(oldestMember)
          .exited()
          .then(() => null),
      ]);
      if (answer === null) throw new Error(`${oldestMember} has exited`);
      if (answer.error?.retryable) throw new Error(answer.error.message);
      return answer;
    });
    if (reply.error) throw new Rejection(reply.error.code, `${operation}: ${reply.error.message}`);
    return reply as Reply;
  }

  /** Runs metactl once and returns its output. Throws unless the exit code is 0. */
  async metactl(...args: string[]): Promise<string> {
    const { code, out, err } = await runMetactl(this.natsServer.url, args);
    if (code !== 0) throw new Error(`metactl ${args.join(' ')} exited with ${code}: ${out}${err}`);
    return out;
  }

  async unfinishedJobs(): Promise<JobReply[]> {
    const { items } = await this.admin<{ items: JobReply[] }>('job.list');
    return items.filter(({ state }) => !['done', 'failed', 'cancelled'].includes(state));
  }
}
