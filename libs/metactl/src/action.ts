import {
  enumFlag,
  stringFlag,
  timeSpanFlag,
  type FlagDefinition,
  type FlagDefinitions,
  type FlagValues,
} from './flags.js';
import { OUTPUT_FORMATS, Printer } from './output/printer.js';
import { MetactlSession, defaultRequestTimeoutMs } from './session/metactl-session.js';

/**
 * Implementation of a metactl subcommand: the flags that it accepts and the function that runs it.
 */
export interface SubcommandAction {
  readonly flags: FlagDefinitions;
  readonly run: (args: readonly string[], values: object) => Promise<void>;
  /** Returns the text that `--help` appends if the command line has a first argument. */
  readonly describeArgument?: (argument: string, values: object) => Promise<string>;
  /** Prints the possible first arguments after the text of `--help`, if the command line has none. */
  readonly printArguments?: (values: object) => Promise<void>;
}

/**
 * Handler of a subcommand. `args` holds the positional arguments in order; optional ones may be
 * undefined.
 */
type SubcommandHandler<Means, F extends FlagDefinitions> = (
  means: Means,
  values: FlagValues<F>,
  ...args: string[]
) => Promise<void>;

const OUTPUT = {
  output: enumFlag(
    '<format>',
    'output format: table, json or yaml (default: table)',
    OUTPUT_FORMATS,
    'o',
  ),
};
export const CONTEXT_FLAG = stringFlag('<name>', 'connect with this context of the nats CLI');
const CONNECTION = {
  ...OUTPUT,
  context: CONTEXT_FLAG,
};

/** Defines a subcommand that does not connect to the cluster. */
export const offlineSubcommand = <F extends FlagDefinitions>(
  flags: F,
  handler: SubcommandHandler<Printer, F>,
): SubcommandAction => ({
  flags: { ...flags, ...OUTPUT },
  run: (args, values: FlagValues<F> & FlagValues<typeof OUTPUT>) =>
    handler(new Printer(values.output), values, ...args),
});

/** Defines a subcommand that connects to the cluster, runs its handler and then disconnects. */
export const subcommandWithClusterConnection = <F extends FlagDefinitions>(
  flags: F,
  handler: SubcommandHandler<MetactlSession, F>,
): SubcommandAction => ({
  flags: { ...flags, ...CONNECTION },
  run: (args, values: FlagValues<F> & FlagValues<typeof CONNECTION>) =>
    MetactlSession.run(values, (session) => handler(session, values, ...args)),
});

export const timeoutFlag = (about: string): FlagDefinition<number> =>
  timeSpanFlag('ms', about, 1, 3_600_000);

/**
 * Defines a subcommand that sends requests to the cluster and accepts `--timeout`, which defaults
 * to `timeoutMs`.
 */
export function subcommandWithRequestTimeout<F extends FlagDefinitions>(
  flags: F,
  handler: SubcommandHandler<MetactlSession, F>,
  timeoutMs = defaultRequestTimeoutMs,
): SubcommandAction {
  const patience = timeoutFlag(`timeout of each request (default: ${timeoutMs})`);
  const action = subcommandWithClusterConnection({ ...flags, timeout: patience }, handler);
  const run: SubcommandAction['run'] = (args, values) =>
    action.run(args, { timeout: timeoutMs, ...values });
  return { ...action, run };
}

/** Returns the timeout among the flags of a `subcommandWithRequestTimeout`. */
export const timeoutOf = (flags: object): number => (flags as { readonly timeout: number }).timeout;

/** Returns a signal that aborts on SIGINT or SIGTERM, for subcommands that run until Ctrl-C. */
export function createInterruptSignal(): AbortSignal {
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  return interrupted.signal;
}

export const NAMESPACE_FLAG = stringFlag(
  '<name>',
  'namespace, such as a tenant or environment (default: METAD_NAMESPACE)',
  'n',
);
/** The `--namespace` flag for subcommands that also accept `_all`, meaning all namespaces. */
export const NAMESPACE_OR_ALL_FLAG = stringFlag(
  '<name>',
  `${NAMESPACE_FLAG.about}; _all selects all namespaces`,
  'n',
);
/** The `--node` flag of subcommands that read or change the state of individual nodes. */
export const NODE_FLAG = stringFlag('<name>', 'send the request to this node only');
