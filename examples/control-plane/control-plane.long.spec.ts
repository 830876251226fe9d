// Types the commands of the README, with the example as this repository has built it.
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { Shell } from '../../test/fixtures/cli/console-session.js';
import { expectGuideOutput } from '../../test/fixtures/cli/typed-guide.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../test/fixtures/cluster/test-node.js';
import { eventually } from '../../test/fixtures/eventually.js';
import { repository, runIn } from '../../test/fixtures/packages.js';
import { testPort } from '../../test/fixtures/ports.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';

const EXAMPLE = 'examples/control-plane';
const PLACEMENTS = 'placements_v1.placement';
const kinds = join(repository, EXAMPLE, 'kinds');

describe('the control plane', () => {
  const services: ProcessUnderTest[] = [];
  const ports = {};
  let cluster: TestCluster;
  let folder: string;
  let env: NodeJS.ProcessEnv;

  const metactl = (...args: string[]) => runIn(folder, './metactl', args, env);

  function follow(section: string) {
    const shell = new Shell(folder, env);
    const type = shell.type.bind(shell);
    // The ports differ, and an overloaded machine may need longer than the usual timeouts.
    shell.type = (command) =>
      type(
        command
          .replace(/(?<=:)300[01]/, (port) => ports[port])
          .replace('curl ', 'curl --retry 9 --retry-connrefused ')
          .replace(/^metactl wait.*/, '$& --timeout 200000'),
      ).then((output) => output.replace(/\{"statusCode":(429|50[34]),.*?\}/g, ''));
    return expectGuideOutput(`${EXAMPLE}/README.md`, shell, cluster.httpOf('n1'), section);
  }

  const rows = (table: string) =>
    cluster.rows('n1', `SELECT workload, machine FROM ${table} ORDER BY 1, 2`);
  const placements = [
    { workload: 'acme/db', machine: 'm2' },
    { workload: 'acme/web', machine: 'm1' },
    { workload: 'acme/web', machine: 'm2' },
  ];

  beforeAll(async () => {
    // The application uses the default subjects, so it needs a broker of its own.
    cluster = await TestCluster.start({
      broker: await startOwnBroker(),
      database: true,
      env: DEFAULT_LAYOUT,
    });
    folder = join(cluster.folder, 'control-plane');
    mkdirSync(folder);
    symlinkSync(join(repository, 'dist', EXAMPLE, 'src'), join(folder, 'dist'));
    symlinkSync(join(repository, 'src/cli/bin/metactl.mjs'), join(folder, 'metactl'));
    env = {
      ...process.env,
      PATH: `${folder}:${process.env.PATH}`,
      NATS_URL: cluster.broker.url,
      DATABASE_URL: cluster.database.url,
      METAD_NAMESPACE: 'prod',
    };
    metactl('apply', '-f', kinds, '--timeout', '200000');
  });

  afterAll(async () => {
    await Promise.all(services.map((service) => service.stop()));
    await cluster?.close();
  });

  it('has the types that its kinds generate', () => {
    const types = readFileSync(join(repository, EXAMPLE, 'src/metad-kinds.ts'), 'utf8');
    expect(metactl('kind', 'types', '-f', kinds)).toBe(types);
  });

  it('places, moves and removes workloads', async () => {
    for (const [name, usualPort] of Object.entries({ main: 3000, locator: 3001 })) {
      const PORT = (ports[usualPort] = String(await testPort()));
      services.push(new ProcessUnderTest(join(folder, `dist/${name}.js`), [], { ...env, PORT }));
    }
    for (const service of services) await service.says(/successfully started/);
    await follow('Try it');
    expect(await rows('public.vm')).toEqual([
      { workload: 'acme/db', machine: null },
      { workload: 'acme/web', machine: 'm2' },
    ]);
    await eventually('three placements', async () => (await rows(PLACEMENTS)).length >= 3);
    expect(await rows(PLACEMENTS)).toEqual(placements);
  });

  it('serves and repairs the read model', async () => {
    await follow('Read the history');
    await cluster.rows('n1', `UPDATE ${PLACEMENTS} SET machine = 'wrong'`);
    await fetch(`http://127.0.0.1:${ports[3000]}/history/rebuild`, { method: 'POST' });
    expect(await rows(PLACEMENTS)).toEqual(placements);
  });
});
