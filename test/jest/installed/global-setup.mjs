import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import setUpServers from '../global-setup.mjs';

export default async function setUp() {
  const { METAD_TEST_DEPENDENCIES: versions = 'newest', METAD_TEST_RELEASE: release } = process.env;
  if (!['newest', 'oldest'].includes(versions))
    throw new Error(`METAD_TEST_DEPENDENCIES must be newest or oldest, not "${versions}"`);
  await setUpServers();
  const { installPackages } = await import('../../../dist/test/cluster/process/installations.js');
  const folder = join(process.env.METAD_TEST_RUN_DIR, 'installed-packages');
  mkdirSync(folder);
  console.log(['', ...(await installPackages(folder, versions, release ?? null))].join('\n'));
  process.env.METAD_TEST_INSTALLED = folder;
}
