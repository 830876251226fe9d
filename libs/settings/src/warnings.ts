import { tlsVerificationWarning } from '@metad/projection';
import { environmentSchema, type ConfigurationProblem } from './configuration.js';
import { unknownVariableWarnings } from './unknown-variables.js';

/** Returns the configuration problems that deserve a warning but do not prevent startup. */
export function configurationWarnings(environment: NodeJS.ProcessEnv): ConfigurationProblem[] {
  const warnings = unknownVariableWarnings(environment, Object.keys(environmentSchema.shape));
  const reason = tlsVerificationWarning(environment['DATABASE_URL'] ?? '', environment);
  if (reason !== null) warnings.push({ variable: 'DATABASE_URL', reason });
  return warnings;
}
