/** Reads the command line of a `metad` subcommand that accepts a node's settings as flags. */
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { environmentSchema } from './configuration.js';

/** Thrown for a command-line flag that is unknown or malformed. */
export class UnknownFlagError extends Error {
  override readonly name = 'UnknownFlagError';
}

type Flags = NonNullable<ParseArgsConfig['options']>;

/** A setting's flag is the name of its variable in kebab case, with or without the prefix `metad-`. */
const VARIABLES_BY_FLAG = new Map(
  Object.keys(environmentSchema.shape).flatMap((variable): [string, string][] => {
    const flag = variable.toLowerCase().replaceAll('_', '-');
    return [
      [flag, variable],
      [flag.replace(/^metad-/, ''), variable],
    ];
  }),
);

const SETTING_FLAGS: Flags = Object.fromEntries(
  [...VARIABLES_BY_FLAG.keys()].map((flag) => [flag, { type: 'string' }]),
);

export interface CommandLine<Own extends Flags> {
  /** The settings that were given as flags, by the names of their variables. */
  readonly settings: Readonly<Record<string, string>>;
  /** The values of the subcommand's own flags. */
  readonly flags: ReturnType<typeof parseArgs<{ options: Own }>>['values'];
  readonly positionals: readonly string[];
}

/**
 * Parses flags such as `--node n1 --http-port=0`, together with the subcommand's `own` flags and up
 * to `positionalsMax` other arguments. Throws `UnknownFlagError`.
 */
export function parseCommandLine<const Own extends Flags>(
  args: readonly string[],
  own: Own,
  positionalsMax = 0,
): CommandLine<Own> {
  const { values, positionals } = parseOrThrow(args, { ...SETTING_FLAGS, ...own });
  if (positionals.length > positionalsMax)
    throw new UnknownFlagError(`unexpected argument ${positionals[positionalsMax]}`);
  const settings: Record<string, string> = {};
  for (const [flag, value] of Object.entries(values)) {
    const variable = VARIABLES_BY_FLAG.get(flag);
    if (variable !== undefined) settings[variable] = String(value);
  }
  return { settings, flags: values as CommandLine<Own>['flags'], positionals };
}

function parseOrThrow(args: readonly string[], options: Flags): ReturnType<typeof parseArgs> {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    // For an unknown flag, Node goes on to explain positional arguments that begin with a dash.
    const [reason] = (error as Error).message.replaceAll('\n', ' ').split('. To specify a pos');
    throw new UnknownFlagError(`${reason}; see metad --help`);
  }
}
