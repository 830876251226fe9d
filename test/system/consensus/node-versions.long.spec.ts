import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeWith, installFromCondaForge, missingMicromamba } from '../../fixtures/needs.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Runs one node on each supported Node.js version, from the oldest that package.json allows.

const majors = [20, 22, 24];
const members = majors.map((major) => `v${major}`);
const run = promisify(execFile);
const programs = new Map<string, string>();
let cluster: TestCluster;

interface Package {
  readonly engines: { readonly node: string };
}

const launch = (name: string) => cluster.launch(name, { runtime: programs.get(name) });

/** Installs the newest release of a major Node.js version, and returns the path of its binary. */
async function programOf(major: number): Promise<string> {
  const bin = await installFromCondaForge(join(cluster.folder, `node-${major}`), `nodejs=${major}`);
  const program = join(bin, 'node');
  expect((await run(program, ['--version'])).stdout).toMatch(new RegExp(`^v${major}\\.`));
  return program;
}

describeWith(missingMicromamba(), 'nodes on all supported Node.js versions', () => {
  beforeAll(async () => {
    cluster = await TestCluster.open({ nodes: members });
    for (const major of majors) programs.set(`v${major}`, await programOf(major));
    members.forEach(launch);
    await cluster.ready(...members);
  });
  afterAll(() => cluster.close());

  it.each(
    members.flatMap((name) => ['America/St_Johns', 'Asia/Tokyo'].map((zone) => [name, zone])),
  )('evaluate expressions with the golden results and costs on %s in %s', async (name, TZ) => {
    const golden = join(import.meta.dirname, '../../compatibility/golden/expressions-level-5.json');
    const script = join(import.meta.dirname, '../../compatibility/evaluate-expressions.mjs');
    const { stdout } = await run(programs.get(name), [script, golden], { env: { TZ } });
    const { cases } = createRequire(import.meta.url)(golden);
    expect(JSON.parse(stdout)).toEqual({ timeZone: TZ, cases });
  });

  it('form one cluster that survives the loss of any one of them', async () => {
    const { engines } = createRequire(import.meta.url)('../../../package.json') as Package;
    expect(engines.node.match(/\d+(?=\.\d+\.\d+)/g)).toEqual(majors.map(String));
    for (const name of members) {
      await cluster.client.command('PlaceTenant', { tenantId: name, cell: 'eu-1' });
      await cluster.kill(name);
      await cluster.client.command('PlaceTenant', { tenantId: name, cell: 'eu-2' });
      launch(name);
      await cluster.ready(name);
    }
  });
});
