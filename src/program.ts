import 'reflect-metadata';
import { loadHasher, MetadError } from '@metad/contract';
import { programKinds } from '@metad/kinds/custom';
import { UnknownFlagError } from './config/command-line.js';
import { ConfigurationError, type Configuration } from './config/configuration.js';
import { createLogger } from './common/logger.js';
import { KnownKinds } from './consensus/known-kinds.js';
import { definitionsOf } from './projection/projected-kinds.js';
import { schemaFlags, schemaScript } from './projection/schema/schema-script.js';
import { versionOfPackage } from './cli/version.js';
import { runNode } from './run-node.js';
import type { ServeOptions } from './serve.js';
import { checkedConfiguration } from './node/checked-configuration.js';
import { configPrint } from './node/config-print.js';
import { secretsIn } from './config/masking.js';
import { gather } from './config/sources.js';
import { warningsOf } from './config/warnings.js';
import { readableLine } from '@metad/foundation';
import { createToken, TOKEN_USAGE, TokenUsageError } from './auth/tokens/create-token.js';

const USAGE = `metad — run one node of a metad cluster

  metad serve [--node n1] [--members n1,n2,n3] [--nats-url nats://…] …
  metad restore <backup> [--at <time>] --node n1 [--members …] [--data-dir …]
  metad config print [--output table|json] [flags of serve]
  metad schema print [--schema metad] [--role metad_node]
  metad token create --role reader|writer|operator [--namespace prod] …
  metad --version

Every setting is an environment variable or a flag of the same name; see
docs/reference/configuration.md.
To run a whole cluster on this machine: metad start
`;

const lingerMsMax = 200;

/** Runs the `metad` subcommand that the arguments name. Resolves with the exit code. */
export async function main(args: readonly string[], options: ServeOptions): Promise<number> {
  if (args[0] === '--version') return say(versionOfPackage());
  const [command = 'serve', ...flags] = args[0]?.startsWith('--') ? ['serve', ...args] : args;
  if (command === 'help' || args.includes('--help') || args.includes('-h')) {
    return say(command === 'token' ? TOKEN_USAGE : USAGE);
  }
  if (command === 'config') return printConfiguration(flags);
  if (command === 'token') return printToken(flags);
  if (command === 'schema') return printSchema(flags, options);
  // Make all files and directories that are created from here on private to their owner.
  process.umask(0o077);
  if (command === 'restore') return restoreNode(flags, options);
  if (command !== 'serve') return complain(`unknown command ${command}\n\n${USAGE}`);
  const environment = faultsAsLines(() => gather(flags, process.env).environment);
  if (environment === null) return 1;
  const configuration = faultsAsLines(() => checkedConfiguration(environment));
  if (configuration === null) return 1;
  const logger = loggerOf(configuration, environment);
  const kinds = faultsAsLines(() =>
    programOf(options, (kind, command, err) =>
      logger.error({ kind, command, err }, 'the rules of a kind threw an error; the command is rejected'),
    ),
  );
  if (kinds === null) return 1;
  await loadHasher();
  for (const { variable, reason } of warningsOf(environment)) {
    logger.warn({ variable, reason }, 'configuration warning');
  }
  const code = await runNode({
    configuration,
    logger,
    version: versionOfPackage(),
    kinds,
    extensions: {
      imports: options.imports ?? [],
      guards: options.guards ?? [],
      interceptors: options.interceptors ?? [],
    },
  });
  // Force an exit, so that a leaked socket or timer cannot keep a stopped node's process alive.
  setTimeout(() => process.exit(code), lingerMsMax).unref();
  return code;
}

const programOf = (
  { kinds = [], builtIn, projections }: ServeOptions,
  onFailure?: Parameters<typeof programKinds>[2],
) => programKinds(kinds, builtIn, onFailure, projections);

const loggerOf = (configuration: Configuration, environment: NodeJS.ProcessEnv) =>
  createLogger(configuration, secretsIn(environment));

/**
 * Runs `read`. If it throws configuration errors, prints each on its own line and returns null. The
 * lines are JSON, like the rest of the log, unless standard error is a terminal.
 */
function faultsAsLines<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    const faults = faultsOf(error);
    for (const fault of faults) {
      const line = JSON.stringify({ level: 'fatal', msg: 'configuration error', ...fault });
      complain(process.stderr.isTTY ? readableLine(line, false).trimEnd() : line);
    }
    return null;
  }
}

function faultsOf(error: unknown): readonly { readonly variable?: string; reason: string }[] {
  if (error instanceof ConfigurationError) return error.faults;
  if (error instanceof UnknownFlagError || error instanceof MetadError)
    return [{ reason: error.message }];
  throw error;
}

/** Runs `metad restore`, which creates the data directory of a stopped node from a backup. */
async function restoreNode(args: readonly string[], options: ServeOptions): Promise<number> {
  const { restoreBackup, restoreFlags } = await import('./cli/restore.js');
  const wanted = faultsAsLines(() => restoreFlags(args, process.env));
  const kinds = faultsAsLines(() => programOf(options));
  if (wanted === null || kinds === null) return 1;
  const { isDone, text } = await restoreBackup(wanted, kinds);
  return isDone ? say(text) : complain(text);
}

function printConfiguration([verb, ...flags]: readonly string[]): number {
  if (verb !== 'print') return complain(USAGE);
  const printed = faultsAsLines(() => configPrint(flags, process.env));
  if (printed === null) return 1;
  say(printed.out);
  for (const { variable, reason } of printed.faults) complain(`${variable} ${reason}`);
  return printed.faults.length === 0 ? 0 : 1;
}

/**
 * Runs `metad schema print`, which prints the SQL that a node would run in an empty schema, for a
 * database administrator.
 */
async function printSchema(
  [verb, ...args]: readonly string[],
  options: ServeOptions,
): Promise<number> {
  if (verb !== 'print') return complain(USAGE);
  const program = faultsAsLines(() => programOf(options));
  const wanted = faultsAsLines(() => schemaFlags(args, process.env));
  if (program === null || wanted === null) return 1;
  const { registry, projections } = program;
  return say(await schemaScript(definitionsOf(new KnownKinds(registry), projections), wanted));
}

/**
 * Runs `metad token create`. Only the token goes to standard output, so that it can be piped; its
 * entry for the tokens file goes to standard error.
 */
function printToken([verb, ...flags]: readonly string[]): number {
  if (verb !== 'create') return complain(TOKEN_USAGE);
  try {
    const { token, entry } = createToken(flags, Date.now());
    complain('# The token is printed only once, on standard output. Add this entry to the tokens file:');
    complain(entry);
    return say(token);
  } catch (error) {
    if (error instanceof TokenUsageError) return complain(`${error.message}\n\n${TOKEN_USAGE}`);
    throw error;
  }
}

function say(text: string): number {
  process.stdout.write(`${text}\n`);
  return 0;
}

function complain(text: string): number {
  process.stderr.write(`${text}\n`);
  return 1;
}
