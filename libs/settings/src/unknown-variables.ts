import { findClosestName } from '@metad/foundation';

/**
 * `METAD_` variables that are not node settings but belong to other programs in the same
 * environment.
 */
const OTHER_PROGRAMS_VARIABLES = [
  // Environment variables that the launch script, the benchmarks and the tests read.
  /^METAD_(NODE_PROGRAM|PLANT|CONFIG_FILE)$/,
  /^METAD_(TEST|PROPERTY|BENCH|SIM|UPDATE)_/,
  // Variables that metactl and the client read.
  /^METAD_(NAMESPACE|BROKER_ROLE|BACKUP(_SECRET|_STAGING)?)$/,
  // Variables that the NATS server's configuration in deploy/nats reads.
  /^METAD_(NODE_KEY|[A-Z0-9_]+_PASSWORD)$/,
  // Variables that Kubernetes adds for a Service whose name begins with metad.
  /^METAD_([A-Z0-9_]+_)?SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$/,
  /^METAD_([A-Z0-9_]+_)?PORT_\d+_(TCP|UDP)(_(PROTO|PORT|ADDR))?$/,
];
const serviceLink = /^(tcp|udp):\/\//;

type Environment = Readonly<Record<string, string | undefined>>;

interface Unknown {
  readonly variable: string;
  readonly reason: string;
}

/**
 * Returns an error for each unknown variable that resembles a setting, because a misspelt setting
 * would silently have no effect.
 */
export function misspeltVariables(environment: Environment, known: readonly string[]): Unknown[] {
  return unknownNames(environment, known).flatMap((variable) => {
    const near = findClosestVariableName(variable, known);
    if (near === null) return [];
    return [{ variable, reason: `is not a setting of metad; did you mean ${near}?` }];
  });
}

/**
 * Returns a warning for each unknown `METAD_` environment variable that does not look like a
 * misspelt setting. Such a variable is not an error, because it may belong to the operator's own
 * tools. A misspelt `NATS_` or `DATABASE_` setting gets a warning for the same reason.
 */
export function unknownVariableWarnings(
  environment: Environment,
  known: readonly string[],
): Unknown[] {
  return unknownNames(environment, known)
    .filter((variable) => findClosestVariableName(variable, known) === null)
    .map((variable) => ({ variable, reason: 'is not a setting of metad: it has no effect' }))
    .concat(misspeltSharedVariables(environment, known));
}

function misspeltSharedVariables(environment: Environment, known: readonly string[]): Unknown[] {
  return ['NATS_', 'DATABASE_'].flatMap((prefix) => {
    const endings = (names: readonly string[]): string[] =>
      names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
    return endings(Object.keys(environment)).flatMap((ending) => {
      const near = findClosestName(ending, endings(known));
      if (near === null || near === ending) return [];
      const reason = `is not a setting of metad; did you mean ${prefix}${near}?`;
      return [{ variable: prefix + ending, reason }];
    });
  });
}

function unknownNames(environment: Environment, known: readonly string[]): string[] {
  return Object.keys(environment)
    .filter((name) => name.startsWith('METAD_') && !known.includes(name))
    .filter((name) => !OTHER_PROGRAMS_VARIABLES.some((pattern) => pattern.test(name)))
    .filter((name) => !(name.endsWith('_PORT') && serviceLink.test(environment[name] ?? '')))
    .sort();
}

/**
 * Returns the known variable whose name is most similar, or null. The `METAD_` prefix is ignored,
 * because it would make all names look alike.
 */
export function findClosestVariableName(name: string, known: readonly string[]): string | null {
  const near = findClosestName(bare(name), known.map(bare));
  return known.find((variable) => bare(variable) === near) ?? null;
}

const bare = (variable: string): string => variable.replace(/^METAD_/, '');
