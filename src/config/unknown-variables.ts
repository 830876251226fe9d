import { nearest } from '@metad/foundation';

/** What an environment may hold besides: of programs that share one with a node. */
const OF_OTHERS = [
  // The launcher, the cluster test, benchmarks and suites.
  /^METAD_(NODE_PROGRAM|PLANT|CONFIG_FILE|WRITE_GOLDEN)$/,
  /^METAD_(TEST|PROPERTY|BENCH|SIM|UPDATE)_/,
  // What metactl reads.
  /^METAD_(NAMESPACE|BACKUP(_SECRET|_STAGING)?)$/,
  // What a broker's own configuration reads (deploy/nats).
  /^METAD_(NODE_KEY|[A-Z0-9_]+_PASSWORD)$/,
  // What Kubernetes adds for a Service whose name begins with metad.
  /^METAD_([A-Z0-9_]+_)?SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$/,
  /^METAD_([A-Z0-9_]+_)?PORT_\d+_(TCP|UDP)(_(PROTO|PORT|ADDR))?$/,
];
const serviceLink = /^(tcp|udp):\/\//;

type Environment = Readonly<Record<string, string | undefined>>;

interface Unknown {
  readonly variable: string;
  readonly reason: string;
}

/** A misspelt variable would be a setting that silently has no effect: it is a fault. */
export function misspeltVariables(environment: Environment, known: readonly string[]): Unknown[] {
  return unknownNames(environment, known).flatMap((variable) => {
    const near = nearestVariable(variable, known);
    if (near === null) return [];
    return [{ variable, reason: `is not a setting of metad; did you mean ${near}?` }];
  });
}

/** What resembles no setting is of whoever runs the node, most likely: it is worth a warning. */
export function foreignVariables(environment: Environment, known: readonly string[]): Unknown[] {
  return unknownNames(environment, known)
    .filter((variable) => nearestVariable(variable, known) === null)
    .map((variable) => ({ variable, reason: 'is not a setting of metad: it has no effect' }));
}

function unknownNames(environment: Environment, known: readonly string[]): string[] {
  return Object.keys(environment)
    .filter((name) => name.startsWith('METAD_') && !known.includes(name))
    .filter((name) => !OF_OTHERS.some((pattern) => pattern.test(name)))
    .filter((name) => !(name.endsWith('_PORT') && serviceLink.test(environment[name] ?? '')))
    .sort();
}

/** By what follows the common prefix: with it, every name would resemble every other. */
export function nearestVariable(name: string, known: readonly string[]): string | null {
  const near = nearest(bare(name), known.map(bare));
  return known.find((variable) => bare(variable) === near) ?? null;
}

const bare = (variable: string): string => variable.replace(/^METAD_/, '');
