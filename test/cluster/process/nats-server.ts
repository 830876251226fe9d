import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findNatsServer } from '../../../tools/dev-cluster/index.js';
import { Child, listening } from './child.js';
import { rejectUnknownOptions } from './unknown-options.js';

export interface NatsServerOptions {
  readonly name: string;
  readonly directory: string;
  /** The loopback address for clients. Default 127.0.0.1. */
  readonly host?: string;
  readonly clientPort: number;
  readonly jetstream?: boolean;
  /** Additional lines for the configuration file, such as accounts or TLS. */
  readonly settings?: string;
  /** Command-line flags, which take precedence over the configuration file. */
  readonly flags?: readonly string[];
  readonly cluster?: {
    readonly name: string;
    readonly port: number;
    /** The route ports that this server connects to, which may belong to proxies. */
    readonly routes: readonly number[];
    /**
     * The route address that the server advertises. Tests that cut links pass a dead address, so
     * that servers cannot use gossip to bypass the cut.
     */
    readonly advertise?: string;
  };
}

const OPTION_NAMES = [
  'name',
  'directory',
  'host',
  'clientPort',
  'jetstream',
  'settings',
  'flags',
  'cluster',
] as const;

/** One real nats-server on loopback. */
export class NatsServer {
  private restarting: Promise<void> = Promise.resolve();

  private constructor(
    private readonly options: NatsServerOptions,
    private child: Child,
  ) {}

  static async start(options: NatsServerOptions): Promise<NatsServer> {
    rejectUnknownOptions(options, OPTION_NAMES);
    mkdirSync(options.directory, { recursive: true });
    const config = join(options.directory, `${options.name}.conf`);
    writeFileSync(config, configuration(options));
    const server = new NatsServer(options, launch(options));
    await server.listening();
    return server;
  }

  get url(): string {
    return `nats://${this.options.host ?? '127.0.0.1'}:${this.options.clientPort}`;
  }

  get port(): number {
    return this.options.clientPort;
  }

  get pid(): number {
    return this.child.pid;
  }

  /**
   * Kills the server and restarts it with the same ports and store. Concurrent restarts are
   * serialized, because each would otherwise start a server and one would be leaked.
   */
  restart(pauseMs: number): Promise<void> {
    const restarted = this.restarting.then(() => this.restartNow(pauseMs));
    this.restarting = restarted.catch(() => undefined);
    return restarted;
  }

  private async restartNow(pauseMs: number): Promise<void> {
    await this.child.end('SIGKILL');
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    this.child = launch(this.options);
    await this.listening();
  }

  private listening(): Promise<void> {
    return listening(this.options.clientPort, this.child, undefined, this.options.host);
  }

  signal(signal: NodeJS.Signals): void {
    this.child.signal(signal);
  }

  async stop(): Promise<void> {
    await this.restarting;
    await this.child.end('SIGTERM', 3_000);
  }
}

function launch(options: NatsServerOptions): Child {
  return Child.start({
    command: findNatsServer() ?? 'nats-server',
    args: [
      '-c',
      join(options.directory, `${options.name}.conf`),
      '-a',
      options.host ?? '127.0.0.1',
      '-p',
      String(options.clientPort),
      ...(options.flags ?? []),
    ],
    logFile: join(options.directory, `${options.name}.log`),
  });
}

function configuration(options: NatsServerOptions): string {
  const lines = [`server_name: ${options.name}`, 'max_pending: 256MB', 'write_deadline: "30s"'];
  if (options.jetstream) {
    const store = join(options.directory, options.name);
    lines.push(`jetstream { store_dir: "${store}", max_mem: 1GB, max_file: 10GB }`);
  }
  const { cluster } = options;
  if (cluster) {
    const routes = cluster.routes.map((port) => `nats-route://127.0.0.1:${port}`).join(', ');
    lines.push(
      `cluster { name: ${cluster.name}, listen: 127.0.0.1:${cluster.port}, routes: [${routes}]`,
      // Hide the other servers from clients too, so that each node stays on its own server.
      ...(cluster.advertise
        ? [`  cluster_advertise: "${cluster.advertise}"`, 'no_advertise: true']
        : []),
      '}',
    );
  }
  return `${[...lines, options.settings ?? ''].join('\n')}\n`;
}
