import { tlsVerificationWarning } from '@metad/projection';
import {
  environmentSchema,
  parseEnvironmentVariables,
  type ConfigurationProblem,
  type EnvironmentVariable,
} from './configuration.js';
import { unknownVariableWarnings } from './unknown-variables.js';

const secretCharsMin = 16;

/** Returns the configuration problems that deserve a warning but do not prevent startup. */
export function configurationWarnings(environment: NodeJS.ProcessEnv): ConfigurationProblem[] {
  const { METAD_NODE_SECRET: secrets = [] } = parseEnvironmentVariables(environment).values;
  const warnings = unknownVariableWarnings(environment, Object.keys(environmentSchema.shape));
  const weakness = weaknessOf(secrets);
  if (weakness !== null) {
    const variable: EnvironmentVariable = 'METAD_NODE_SECRET';
    warnings.push({ variable, reason: `${weakness}; generate one with openssl rand -base64 32` });
  }
  const reason = tlsVerificationWarning(environment['DATABASE_URL'] ?? '', environment);
  if (reason !== null) warnings.push({ variable: 'DATABASE_URL', reason });
  return warnings;
}

function weaknessOf(secrets: readonly string[]): string | null {
  if (secrets.length === 0) {
    return 'is not set: anyone who can publish on the broker can impersonate a node';
  }
  const isShort = secrets.some((secret) => secret.length < secretCharsMin);
  return isShort ? `is shorter than ${secretCharsMin} characters: it can be guessed` : null;
}
