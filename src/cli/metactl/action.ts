import { oneOf, text, whole, type Flag, type Flags, type ValuesOf } from './flags.js';
import { OUTPUT_FORMATS, Printer } from './output/printer.js';
import { Session, timeoutMsDefault } from './session/session.js';

/**
 * Implementation of a metactl subcommand: the flags that it accepts and the function that runs it.
 */
export interface Action {
  readonly flags: Flags;
  readonly run: (args: readonly string[], values: object) => Promise<void>;
}

/**
 * Handler of a subcommand. `args` holds the positional arguments in order; optional ones may be
 * undefined.
 */
type Does<Means, F extends Flags> = (
  means: Means,
  values: ValuesOf<F>,
  ...args: string[]
) => Promise<void>;

const OUTPUT = {
  output: oneOf('<format>', 'output format: table, json or yaml (default: table)', OUTPUT_FORMATS, 'o'),
};
const CONNECTION = {
  ...OUTPUT,
  context: text('<name>', 'connect with this context of the nats CLI'),
};

/** Defines a subcommand that does not connect to the cluster. */
export const offline = <F extends Flags>(flags: F, does: Does<Printer, F>): Action => ({
  flags: { ...flags, ...OUTPUT },
  run: (args, values: ValuesOf<F> & ValuesOf<typeof OUTPUT>) =>
    does(new Printer(values.output), values, ...args),
});

/** Defines a subcommand that connects to the cluster, runs its handler and then disconnects. */
export const connected = <F extends Flags>(flags: F, does: Does<Session, F>): Action => ({
  flags: { ...flags, ...CONNECTION },
  run: (args, values: ValuesOf<F> & ValuesOf<typeof CONNECTION>) =>
    Session.run(values, (session) => does(session, values, ...args)),
});

export const timeout = (about: string): Flag<number> => whole('<ms>', about, 1, 3_600_000);

/**
 * Defines a subcommand that sends requests to the cluster and accepts `--timeout`, which defaults
 * to `timeoutMs`.
 */
export function asking<F extends Flags>(
  flags: F,
  does: Does<Session, F>,
  timeoutMs = timeoutMsDefault,
): Action {
  const patience = timeout(`timeout of each request (default: ${timeoutMs})`);
  const action = connected({ ...flags, timeout: patience }, does);
  const run: Action['run'] = (args, values) => action.run(args, { timeout: timeoutMs, ...values });
  return { ...action, run };
}

/** Returns a signal that aborts on SIGINT or SIGTERM, for subcommands that run until Ctrl-C. */
export function untilInterrupted(): AbortSignal {
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  return interrupted.signal;
}

export const NAMESPACE = text('<name>', 'namespace, such as a tenant or environment (default: METAD_NAMESPACE)', 'n');
/** The `--namespace` flag of subcommands that can cover all namespaces. */
export const NAMESPACES = text('<name>', `${NAMESPACE.about}; _all selects all namespaces`, 'n');
/** The `--node` flag of subcommands that read or change the state of individual nodes. */
export const NODE = text('<name>', 'send the request to this node only');
