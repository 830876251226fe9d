import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  NODE_PROCESS_ENVIRONMENT,
  NODE_PROCESS_V8_FLAGS,
} from '../../../tools/dev-cluster/launcher/node-process.js';
import { Child, eventually } from './child.js';
import { rejectUnknownOptions } from './unknown-options.js';

/**
 * The setting for a suite about partitions. Releases before 0.7 spread every namespace anyway, and only
 * warn that they do not know the setting.
 */
export const SPREAD = { METAD_GATHERED_NAMESPACES: 'none' };

/** The layout of a node whose settings name none: the product's default, unless METAD_TEST_LAYOUT is `spread`. */
export const LAYOUT_OF_RUN = process.env['METAD_TEST_LAYOUT'] === 'spread' ? SPREAD : {};

/** Several nodes found no cluster without a secret. */
export const NODE_SECRET = { METAD_NODE_SECRET: 'a secret of this test' };

/**
 * Returns the settings with which tests use HTTP without a token, and start a node while its database is
 * down or has other tables. A release, which `buildRelease` keeps in its cache, behaves so by default.
 */
export const lenientSettingsOf = (program = ''): Record<string, string> =>
  program.includes('/metad/releases/')
    ? {}
    : { METAD_HTTP_ANONYMOUS: 'on', METAD_FOUNDING_GUARD: 'off' };

export interface MetadNodeOptions {
  readonly name: string;
  readonly members: readonly string[];
  /** The directory for the node's log file and, unless `dataDirectory` is set, its data. */
  readonly directory: string;
  readonly dataDirectory?: string;
  readonly natsUrl: string;
  /** The PostgreSQL URL, or null to run without SQL projections. */
  readonly databaseUrl: string | null;
  readonly partitions: number;
  readonly httpPort: number;
  readonly environment?: Readonly<Record<string, string>>;
  /** The `node` binary to use. Defaults to the one running this process. */
  readonly binary?: string | undefined;
  /** The script to run; the default is this build's `dist/src/main.js`. */
  readonly program?: string | undefined;
  /** The V8 flags of the build that `program` belongs to. The default is those of this build. */
  readonly v8Flags?: readonly string[];
  /** Further flags of `node` itself, such as `--cpu-prof`. */
  readonly nodeFlags?: readonly string[];
}

const OPTION_NAMES = [
  'name',
  'members',
  'directory',
  'dataDirectory',
  'natsUrl',
  'databaseUrl',
  'partitions',
  'httpPort',
  'environment',
  'binary',
  'program',
  'v8Flags',
  'nodeFlags',
] as const;

/** A real metad node process (`metad serve`), configured through environment variables. */
export class MetadNode {
  private child: Child | null = null;
  /** Size of the log file at the last launch. */
  private launchedAt = 0;
  private expectedToEnd = false;

  constructor(readonly options: MetadNodeOptions) {
    rejectUnknownOptions(options, OPTION_NAMES);
    mkdirSync(options.directory, { recursive: true });
  }

  get name(): string {
    return this.options.name;
  }

  get pid(): number {
    return this.child?.pid ?? -1;
  }

  get alive(): boolean {
    return this.child?.alive ?? false;
  }

  get dataDirectory(): string {
    return this.options.dataDirectory ?? join(this.options.directory, this.name);
  }

  get logFile(): string {
    return join(this.options.directory, `${this.name}.log`);
  }

  /** Starts the node and waits until it is ready. Rejects on timeout or if the node exits first. */
  async start(timeoutMs = 60_000): Promise<void> {
    this.launch();
    await this.ready(timeoutMs);
  }

  /** Starts the node without waiting for readiness, which an active fault may prevent. */
  launch(): void {
    this.launchedAt = existsSync(this.logFile) ? statSync(this.logFile).size : 0;
    this.expectedToEnd = false;
    this.child = Child.start({
      command: this.options.binary ?? process.execPath,
      args: [
        ...(this.options.v8Flags ?? NODE_PROCESS_V8_FLAGS),
        ...(this.options.nodeFlags ?? []),
        this.options.program ?? join(packageRoot(), 'dist/src/main.js'),
      ],
      logFile: this.logFile,
      cwd: this.options.directory,
      env: this.environment(),
    });
  }

  /** Waits until the node has logged `ready` since its last launch. */
  async ready(timeoutMs = 60_000): Promise<void> {
    const ended = this.child?.exited.then((code) => {
      throw new Error(`${this.name} ended with ${code} before it was ready: ${this.tail()}`);
    });
    const said = async (): Promise<boolean> =>
      this.logSince(this.launchedAt).includes('"msg":"ready"');
    await Promise.race([ended, eventually(`${this.name} to be ready`, said, timeoutMs)]);
    ended?.catch(() => undefined); // An exit after the node was ready is not a startup failure.
  }

  signal(signal: NodeJS.Signals): void {
    this.child?.signal(signal);
  }

  /** True if the process exited without a call to `end`. */
  get endedByItself(): boolean {
    return this.child !== null && !this.child.alive && !this.expectedToEnd;
  }

  /** Sends `signal` and waits for the process to exit, using SIGKILL after 5 s. */
  async end(signal: NodeJS.Signals): Promise<void> {
    this.expectedToEnd = true;
    await this.child?.end(signal, 5_000);
  }

  async stop(): Promise<void> {
    this.signal('SIGCONT');
    await this.child?.end('SIGTERM', 15_000);
  }

  /** Returns the node's log output starting at byte offset `from`. */
  logSince(from: number): string {
    return readFileSync(this.logFile).subarray(from).toString('utf8');
  }

  tail(): string {
    return this.logSince(0).split('\n').slice(-6).join('\n');
  }

  private environment(): Record<string, string> {
    const { name, members, natsUrl, databaseUrl, partitions, httpPort } = this.options;
    return {
      METAD_CLUSTER: 'test',
      METAD_NODE: name,
      METAD_MEMBERS: members.join(','),
      METAD_DATA_DIR: this.dataDirectory,
      METAD_PARTITIONS: String(partitions),
      ...LAYOUT_OF_RUN,
      ...NODE_SECRET,
      ...lenientSettingsOf(this.options.program),
      METAD_HTTP_PORT: String(httpPort),
      METAD_PROBE_PORT: '0',
      NATS_URL: natsUrl,
      DATABASE_URL: databaseUrl ?? '',
      DATABASE_SCHEMA: `metad_${name}`,
      NODE_ENV: 'production',
      ...NODE_PROCESS_ENVIRONMENT,
      ...this.options.environment,
    };
  }
}

/** Returns the directory that contains package.json, whether running from source or from dist. */
export function packageRoot(): string {
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, 'package.json'))) folder = dirname(folder);
  return folder;
}
