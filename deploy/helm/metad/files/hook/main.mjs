/** The chart's hook. It runs before an installation or upgrade, and stops that by failing. */
import { readFileSync } from 'node:fs';
import { protectClaims } from './claim-protection.mjs';
import { KubernetesApi } from './kubernetes-api.mjs';
import { restoreOnce } from './restore.mjs';
import { guardUpgrade } from './upgrade-guard.mjs';

const { release, protection, restore, guard } = JSON.parse(
  readFileSync(new URL('plan.json', import.meta.url), 'utf8'),
);
const api = KubernetesApi.ofPod('/account', console.log);

// The first process of a container ignores a signal for which it has no handler.
process.once('SIGTERM', () => process.exit(1));

try {
  // This comes first, because the sync that follows a refused restore may have no hook.
  if (protection) await protectClaims(api, release, protection, console.log);
  if (restore) await restoreOnce(api, release, restore, console.log);
  if (guard) await guardUpgrade(api, release, guard, console.log);
} catch (error) {
  console.log(`error: ${error.message}`);
  process.exitCode = 1;
}
