/**
 * Builds the project if it has changed, and starts the servers that the system suites share. The
 * suites find them through the environment, which Jest's workers inherit.
 */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { prepare } from '../../src/cli/bin/prepare.mjs';

export default async function setUp() {
  prepare();
  const { startServers } = await import('../../dist/test/cluster/process/shared-servers.js');
  const { Staller } = await import('../../dist/test/cluster/process/staller.js');
  const folder = mkdtempSync(join(tmpdir(), 'metad-test-run-'));
  chmodSync(folder, 0o711); // PostgreSQL runs as another user.
  const servers = await startServers(folder);
  const added = {
    ...servers.env,
    METAD_TEST_RUN_DIR: folder,
    // From Node 22 on, the many processes of a run share their compiled code through this folder.
    ...(!process.env.NODE_COMPILE_CACHE && { NODE_COMPILE_CACHE: join(folder, 'compile-cache') }),
  };
  Object.assign(process.env, added);
  const staller = process.env.METAD_TEST_STALL && new Staller(Number(process.env.METAD_TEST_STALL));

  globalThis.tearDown = async () => {
    if (staller) staller.end();
    await servers.stop();
    // With `--watch`, the next run sets up again in this process.
    for (const name of Object.keys(added)) delete process.env[name];
    rmSync(folder, { recursive: true, force: true });
  };
}
