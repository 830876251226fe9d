// Follows docs/tutorial.md: builds its listings against the packed client, and types its commands.
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { Shell } from '../../test/fixtures/cli/console-session.js';
import { expectGuideOutput } from '../../test/fixtures/cli/typed-guide.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { eventually } from '../../test/fixtures/eventually.js';
import {
  installServer,
  installTimeoutMs,
  repository,
  runIn,
  tarballOf,
} from '../../test/fixtures/packages.js';
import { testPort } from '../../test/fixtures/ports.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';

const example = import.meta.dirname;
const read = (...path: string[]) => readFileSync(join(...path), 'utf8');
const tutorial = read(repository, 'docs/tutorial.md');
const listings = [...tutorial.matchAll(/```(?:ts|yaml)\n\S+ (\S+)\n(.*?)```/gs)];
const [, copiedNames] = /cp \S+\/control-plane\/src\/\{(.*)\}\.ts src/.exec(tutorial)!;
const copied = copiedNames.split(',').map((name) => `src/${name}.ts`);

it('has the files that the tutorial shows or copies', () => {
  const written = ['kinds', 'src']
    .flatMap((folder) => readdirSync(join(example, folder)).map((name) => `${folder}/${name}`))
    .filter((path) => !/metad-kinds|\.spec/.test(path));
  expect([...listings.map(([, path]) => path), ...copied].sort()).toEqual(written.sort());
  for (const [, path, text] of listings) expect(text).toBe(read(example, path));
});

describe('the tutorial', () => {
  const services: ProcessUnderTest[] = [];
  const ports = {};
  let cluster: TestCluster;
  let folder: string;
  let env: NodeJS.ProcessEnv;

  /** Adds the client and the remaining dependencies to the shared installation, without a registry. */
  async function install() {
    await installServer(folder);
    const client = join(folder, 'node_modules/@metad/client');
    mkdirSync(client);
    runIn(client, 'tar', ['-xzf', await tarballOf('client'), '--strip-components=1']);
    const nestTypeOrm = 'node_modules/@nestjs/typeorm';
    cpSync(join(repository, nestTypeOrm), join(folder, nestTypeOrm), { recursive: true });
    const outer = join(cluster.folder, 'node_modules');
    mkdirSync(outer);
    symlinkSync(join(repository, 'node_modules/@types'), join(outer, '@types'));
  }

  function follow(section: string) {
    const shell = new Shell(folder, env);
    const type = shell.type.bind(shell);
    // The ports differ, and an overloaded machine may need longer than the usual timeouts.
    shell.type = (command) =>
      type(
        command
          .replace(/(?<=:)300[01]/, (port) => ports[port])
          .replace('curl ', 'curl --retry 9 ')
          .replace(/^metactl (wait|apply).*/, '$& --timeout 200000'),
      ).then((output) => output.replace(/\{"statusCode":(429|50[34]),.*?\}/g, ''));
    return expectGuideOutput('docs/tutorial.md', shell, cluster.httpOf('n1'), section);
  }

  const rows = (table: string) =>
    cluster.rows('n1', `SELECT workload, machine FROM public.${table} ORDER BY 1, 2`);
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
      env: { METAD_GATHERED_NAMESPACES: '*' },
    });
    folder = join(cluster.folder, 'control-plane');
    for (const [, path, text] of listings) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
    for (const name of ['package.json', 'tsconfig.json', 'tsconfig.build.json', ...copied]) {
      cpSync(join(example, name), join(folder, name));
    }
    await install();
    env = {
      ...process.env,
      PATH: `${folder}/node_modules/.bin:${process.env.PATH}`,
      NATS_URL: cluster.broker.url,
      DATABASE_URL: cluster.database.url,
      METAD_NAMESPACE: 'prod',
    };
  }, installTimeoutMs);

  afterAll(async () => {
    await Promise.all(services.map((service) => service.stop()));
    await cluster?.close();
  });

  it('generates the types that the example has, and compiles', async () => {
    await follow('Declare the records');
    expect(read(folder, 'src/metad-kinds.ts')).toBe(read(example, 'src/metad-kinds.ts'));
    const tsc = join(repository, 'node_modules/typescript/bin/tsc');
    runIn(folder, process.execPath, [tsc, '-p', 'tsconfig.build.json', '--types', 'node']);
  });

  it('places, moves and removes workloads', async () => {
    for (const [name, usualPort] of Object.entries({ main: 3000, locator: 3001 })) {
      const PORT = (ports[usualPort] = String(await testPort()));
      services.push(new ProcessUnderTest(join(folder, `dist/${name}.js`), [], { ...env, PORT }));
    }
    for (const service of services) await service.says(/successfully started/);
    await follow('Try it');
    expect(await rows('vm')).toEqual([
      { workload: 'acme/db', machine: null },
      { workload: 'acme/web', machine: 'm2' },
    ]);
    await eventually('three placements', async () => (await rows('placement')).length >= 3);
    expect(await rows('placement')).toEqual(placements);
  });

  it('repairs the read model with the admin job', async () => {
    await cluster.rows('n1', "UPDATE public.placement SET machine = 'wrong'");
    await follow('Run the admin job');
    expect(await rows('placement')).toEqual(placements);
  });
});
