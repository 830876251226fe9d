import type { KindDeclaration } from '../../declaration.js';
import { secretFieldNames } from '../../secret-fields.js';
import { checkTreesOf } from './kind-checks.js';

/** Returns a warning for each check that seems to restrict all changes, but skips those of secrets. */
export function describeUnboundSecrets(kind: KindDeclaration): string[] {
  const secrets = secretFieldNames(kind);
  if (secrets.length === 0) return [];
  return (checkTreesOf(kind).transitions?.checks ?? [])
    .filter(({ bindsSecrets }) => bindsSecrets === undefined)
    .map(
      ({ name }) =>
        `the check ${name} of ${kind.kind} does not apply to a write that changes only ${secrets.join(' or ')}; give it bindsSecrets: true, or false if that is intended`,
    );
}
