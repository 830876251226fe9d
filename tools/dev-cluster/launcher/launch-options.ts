import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { NEW_CLUSTER_PARTITIONS_MAX, PARTITIONS_MAX } from '@metad/settings/configuration.js';

const BROKERS = ['auto', 'nats-server', 'embedded'] as const;
const REPLICATION_FACTORS = ['all', '3', '5'] as const;
const DATABASES = ['auto', 'postgres', 'pglite'] as const;

/** Parsed options of `npm start` and `metad start`. */
export interface LaunchOptions {
  readonly nodes: number;
  readonly partitions: number;
  /** The value of METAD_GATHERED_NAMESPACES that `--gather` or `--spread` stands for, or null. */
  readonly gatheredNamespaces: '*' | 'none' | null;
  /** True to give an existing cluster the layout that the other options ask for. */
  readonly changesLayout: boolean;
  /** Without these flags, a change of the layout keeps the cluster's own numbers. */
  readonly hasNodesFlag: boolean;
  readonly hasPartitionsFlag: boolean;
  /** The replication factor of a new cluster. */
  readonly replicas: (typeof REPLICATION_FACTORS)[number];
  readonly dataDir: string;
  /** Path of a custom server program to run instead of `metad`, or null. */
  readonly program: string | null;
  /**
   * First HTTP port to try. If it is taken, a node uses the next free port. With 0, each node picks
   * any free port.
   */
  readonly httpPort: number;
  readonly natsPort: number;
  /**
   * NATS broker to use. `auto` selects the server in NATS_URL if that is set, else an installed
   * nats-server, else the embedded broker.
   */
  readonly broker: (typeof BROKERS)[number];
  readonly database: (typeof DATABASES)[number];
  readonly restart: boolean;
  /** True to remove the cluster in the data folder before the start. */
  readonly resets: boolean;
  /** True to reset without asking. */
  readonly isConfirmed: boolean;
  /** Files and folders of kinds and records to apply before the ready line. */
  readonly applyPaths: readonly string[];
  /** The env file that receives an application's variables, or null. */
  readonly envFile: string | null;
  /** True to show all node log lines, not only warnings and errors. */
  readonly verbose: boolean;
}

export const LAUNCH_USAGE = `Usage: npm start [-- options], or metad start [options]
Runs a cluster on this machine for development, with one process per node.

  --nodes <n>        number of nodes, named n1, n2, … (default 3, at most 15)
  --partitions <n>   user partitions of a new cluster (default 8, at most ${NEW_CLUSTER_PARTITIONS_MAX})
  --spread           divide each namespace of a new cluster among all partitions
  --gather           keep each namespace in one partition (default)
  --change-layout    apply --spread, --gather and --partitions to an existing
                     cluster too, which keeps its records and their history
  --replicas <n>     nodes that hold each partition of a new cluster: 3, 5 or
                     all (default)
  --data <folder>    folder for all data and logs (default ./data)
  --reset            remove the cluster's data first, but keep backups and keys
  --yes              do not ask before --reset
  --apply <path>     apply the kinds and records of a file or folder, as
                     metactl apply does; may be repeated
  --write-env <file> set NATS_URL and DATABASE_URL in an application's env file
  --program <file>   custom server program to run (default: metad)
  --http-port <n>    first HTTP port to try (default 8080; 0: any)
  --nats-port <n>    first port to try for the broker (default 4222)
  --broker <name>    nats-server, embedded or auto (default): NATS_URL if it is
                     set, else nats-server if it is installed, else embedded
  --database <name>  postgres, pglite or auto (default): DATABASE_URL if it is
                     set, else postgres if it is installed, else pglite
  --no-restart       do not restart a node that exits; print how to start it
  --verbose          show everything the nodes log, not only warnings

Environment: NATS_URL, DATABASE_URL (empty: no tables), NATS_SERVER (the path of
nats-server), METAD_FIELD_KEYS_FILE (default: field-keys in the data folder, which
is created once; empty: no keys), METAD_GATHERED_NAMESPACES (--spread and --gather
override it), and the variables that \`metad serve\` reads.
`;

/** An invalid command-line flag of the launcher. The message names the flag. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** Maximum number of nodes that METAD_MEMBERS accepts. */
const nodesMax = 15;

/**
 * Parses the launcher's arguments. Returns null for `--help`, and throws `UsageError` for invalid
 * arguments.
 */
export function parseLaunchOptions(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): LaunchOptions | null {
  const values = parse(args);
  if (values.help === true) return null;
  if (values.yes === true && values.reset !== true) throw new UsageError('--yes needs --reset');
  if (values.gather === true && values.spread === true)
    throw new UsageError('--gather and --spread contradict each other; pass only one of them');
  const envFile = values['write-env'];
  const number = (flag: keyof typeof values, fallback: string, min: number, max: number): number =>
    wholeNumber(`--${flag}`, String(values[flag] ?? fallback), min, max);
  return {
    nodes: number('nodes', '3', 1, nodesMax),
    partitions: number('partitions', env['METAD_PARTITIONS'] || '8', 1, PARTITIONS_MAX),
    gatheredNamespaces: values.spread === true ? 'none' : values.gather === true ? '*' : null,
    changesLayout: values['change-layout'] === true,
    hasNodesFlag: values.nodes !== undefined,
    hasPartitionsFlag: values.partitions !== undefined,
    replicas: oneOf(
      '--replicas',
      values.replicas ?? (env['METAD_REPLICAS'] || 'all'),
      REPLICATION_FACTORS,
    ),
    dataDir: resolve(values.data ?? './data'),
    program: values.program === undefined ? null : resolve(values.program),
    httpPort: number('http-port', env['METAD_HTTP_PORT'] || '8080', 0, 65_535),
    natsPort: number('nats-port', '4222', 1, 65_535),
    broker: oneOf('--broker', values.broker ?? 'auto', BROKERS),
    database: oneOf('--database', values.database ?? 'auto', DATABASES),
    restart: values['no-restart'] !== true,
    resets: values.reset === true,
    isConfirmed: values.yes === true,
    applyPaths: (values.apply ?? []).map((path) => absolutePath('--apply', path)),
    envFile: envFile === undefined ? null : absolutePath('--write-env', envFile),
    verbose: values.verbose === true,
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      strict: true,
      options: {
        nodes: { type: 'string' },
        partitions: { type: 'string' },
        gather: { type: 'boolean' },
        spread: { type: 'boolean' },
        'change-layout': { type: 'boolean' },
        replicas: { type: 'string' },
        data: { type: 'string' },
        reset: { type: 'boolean' },
        yes: { type: 'boolean' },
        apply: { type: 'string', multiple: true },
        'write-env': { type: 'string' },
        program: { type: 'string' },
        'http-port': { type: 'string' },
        'nats-port': { type: 'string' },
        broker: { type: 'string' },
        database: { type: 'string' },
        'no-restart': { type: 'boolean' },
        verbose: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

/** An empty path, as from an unset shell variable, would resolve to the working directory. */
function absolutePath(name: string, text: string): string {
  if (text === '') throw new UsageError(`${name} needs a path`);
  return resolve(text);
}

function oneOf<T extends string>(name: string, text: string, choices: readonly T[]): T {
  const choice = choices.find((one) => one === text);
  if (choice !== undefined) return choice;
  throw new UsageError(`${name} must be one of ${choices.join(', ')}, not "${text}"`);
}

function wholeNumber(name: string, text: string, min: number, max: number): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not "${text}"`);
}
