import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { parseEnv, promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { ComposeStack } from '../../deploy/compose-stack.js';
import { manifestsIn } from '../../deploy/kubernetes-shapes.js';
import { LocalPods, readSecrets } from '../../deploy/local-pods.js';
import { writeServiceCertificate } from '../../deploy/service-certificate.js';
import { Shell } from '../../fixtures/cli/console-session.js';
import { GuideFolder } from '../../fixtures/cli/guide-folder.js';
import { expectGuideOutput } from '../../fixtures/cli/typed-guide.js';
import { DEFAULT_GUARDS, DEFAULT_LAYOUT, TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingProgram } from '../../fixtures/needs.js';
import { installTimeoutMs, repository, runIn, tarballOf } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { makeAccount } from '../../fixtures/secured/broker-accounts.js';
import { openTestDatabase } from '../../fixtures/test-database.js';

// Follows the README on each deployment for containers. The nodes and brokers run as local processes,
// with the settings that the shipped files and the manual's commands give them. Only addresses, paths
// and the database's URL differ.

const read = (...path: string[]) => readFileSync(join(...path), 'utf8');
const DEPLOY = 'docs/operations/deploy.md';
const KUBERNETES = 'deploy/kubernetes/README.md';
const projects = mkdtempSync(join(tmpdir(), 'metad-reader-'));

let folder: string;
let DATABASE_URL: string;
const cleanups: (() => unknown)[] = [];

/** Returns the command of a page that begins with `start`. */
function commandOf(page: string, start: string): string {
  const lines = read(repository, page).replaceAll('\\\n', '').split('\n');
  return lines.find((line) => line.startsWith(`    ${start}`)).trim();
}

const withPath = (env: object) => ({
  PATH: [join(folder, 'bin'), process.env['PATH']].join(delimiter),
  HOME: folder,
  ...env,
});
const run = ([program, ...args]: string[], env = {}) =>
  promisify(execFile)(program, args, { cwd: folder, env: withPath(env) });
const sh = (command: string, env = {}) => run(['sh', '-c', command], env);

async function installReader(): Promise<void> {
  const [clone, tarball] = [join(projects, 'metad'), await tarballOf('client')];
  mkdirSync(join(clone, 'dist/packages'), { recursive: true });
  cpSync(tarball, join(clone, 'dist/packages', basename(tarball)));
  runIn(clone, 'sh', ['-c', commandOf('README.md', 'npm install')]);
  const [, code] = /^```js\n(.*?)^```$/ms.exec(read(repository, 'README.md'));
  writeFileSync(join(projects, 'reader/reader.mjs'), code);
}

async function expectReaderOutput(env: object): Promise<void> {
  const printed = await run([process.execPath, join(projects, 'reader/reader.mjs')], env);
  expect(printed).toEqual({ stdout: 'eu-2\n', stderr: '' });
}

async function expectReadmeOutput(env: object): Promise<void> {
  const shell = new Shell(folder, withPath({ ...env, COLUMNS: '80' }));
  const type = shell.type.bind(shell);
  shell.type = async (command) => (await type(command)).replace(/^(node +)\S+$/m, '$1n1');
  await expectGuideOutput('README.md', shell, 'http://unused');
}

async function startBroker(clientPort: number, settings = ''): Promise<string> {
  const broker = await NatsServer.start({
    name: 'broker',
    directory: folder,
    clientPort,
    settings,
  });
  cleanups.push(() => broker.stop());
  return broker.url;
}

const tlsSettings = () =>
  `tls { cert_file: "${folder}/tls.crt", key_file: "${folder}/tls.key", timeout: 60 }`;

async function startNodes(environments: object[], overrides = {}): Promise<void> {
  const addresses = { METAD_HTTP_HOST: '127.0.0.1', METAD_HTTP_PORT: '0', METAD_PROBE_PORT: '0' };
  const defaults = { METAD_PARTITIONS: undefined, ...DEFAULT_LAYOUT, ...DEFAULT_GUARDS };
  const nodes = environments.map(
    (env) => new TestNode(folder, { ...defaults, ...env, ...addresses, ...overrides }),
  );
  cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
  await Promise.all(nodes.map((node) => node.ready()));
}

async function startComposeBrokers(): Promise<ComposeStack> {
  const stack = await ComposeStack.startBrokers();
  cleanups.push(() => stack.close());
  return stack;
}

afterAll(() => rmSync(projects, { recursive: true }));

describeWith(missingNatsServer() ?? missingProgram('helm'), 'the README', () => {
  beforeAll(installReader, installTimeoutMs);

  beforeEach(async () => {
    folder = new GuideFolder().path;
    const database = await openTestDatabase();
    DATABASE_URL = database.url;
    cleanups.push(
      () => rmSync(folder, { recursive: true }),
      () => database.close(),
    );
    writeServiceCertificate(folder);
  });

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  it('runs on Compose, whose brokers hold a bucket', async () => {
    const stack = await startComposeBrokers();
    await stack.startNodes({ DATABASE_URL });
    const env = { NATS_URL: stack.url };
    await expectReadmeOutput(env);
    await expectReaderOutput(env);
    await eventually('JetStream has a leader and accepts the bucket', () =>
      sh('metactl bucket set placements --kind placement -n prod --replicas 3', env),
    );
    await eventually('the bucket equals the records', () =>
      sh('metactl bucket verify placements', env),
    );
  });

  it('gets a warning on a spread cluster, which keeps its records under the new Compose file', async () => {
    const stack = await startComposeBrokers();
    const metactl = (args: string) =>
      sh(`metactl ${args}`, { NATS_URL: stack.url, METAD_NAMESPACE: 'prod' });
    const apply = () => metactl('kind apply -f examples/kinds/placement.yaml');
    const warning = /^warning: the kind placement .* every namespace of this cluster is spread/m;
    await stack.startNodes({ DATABASE_URL, METAD_GATHERED_NAMESPACES: 'none' });
    expect((await apply()).stderr).toMatch(warning);
    for (const cell of ['a', 'b']) await metactl(`cmd PutCell --set cell=${cell} slots=1`);

    await stack.startNodes({ DATABASE_URL });
    await stack.nodes[0].says(/the cluster keeps its value 'none'/);
    for (const cell of ['a', 'b'])
      expect((await metactl(`cmd PatchCell --set cell=${cell} slots=2`)).stdout).toContain(
        'CellChanged',
      );
    expect((await apply()).stderr).toMatch(warning);
  });

  it("runs on the manual's single container", async () => {
    const flags = commandOf(DEPLOY, 'docker run').matchAll(/--env '?(\w+)=([^\s']+)/g);
    const NATS_URL = await startBroker(await testPort());
    const local = { NATS_URL, DATABASE_URL };
    await startNodes([
      Object.fromEntries([...flags].map(([, name, value]) => [name, local[name] ?? value])),
    ]);
    await expectReadmeOutput({ NATS_URL });
    await expectReaderOutput({ NATS_URL });
  });

  it('runs on the manifests for kubectl, whose job then makes a backup', async () => {
    const [port, { configuration, credentials }] = [await testPort(), makeAccount()];
    await startBroker(port, `${tlsSettings()}\n${configuration}`);
    const NATS_URL = `tls://127.0.0.1:${port}`;
    const manifests = ['metad.yaml', 'backup.yaml'].flatMap((file) =>
      manifestsIn(read(repository, 'deploy/kubernetes', file)),
    );
    const pods = new LocalPods(folder, manifests, {
      metad: {
        'node-secret': 'from-the-secret-32-bytes-or-more',
        'database-url': DATABASE_URL,
        'nats.creds': credentials,
        'tokens.yml': read(repository, 'deploy/compose/tokens.yml'),
      },
      'metad-tls': Object.fromEntries(
        ['tls.crt', 'tls.key', 'ca.crt'].map((key) => [key, read(folder, key)]),
      ),
      'metad-operator': { 'operator.creds': credentials },
    });
    await startNodes(pods.nodes(), { NATS_URL });
    const [{ command, env }] = pods.jobs();
    await expectReadmeOutput({ ...env, NATS_URL });
    await run(command, { ...env, NATS_URL });
  });

  it("runs on the chart with the manual's commands, and its jobs then succeed", async () => {
    const port = await testPort();
    await sh(
      commandOf(KUBERNETES, 'metad init setup --kubernetes').replace(
        'nats-1:4222',
        `127.0.0.1:${port}`,
      ),
    );
    await startBroker(port, `${tlsSettings()}\ninclude setup/broker.conf`);
    const template = `template metad '${repository}/deploy/helm/metad'`;
    const { stdout } = await sh(
      commandOf(KUBERNETES, 'helm install').replace(/install metad \S+/, template),
    );
    const secrets = readSecrets(
      join(folder, commandOf(KUBERNETES, 'kubectl create --').split(' ').at(-1)),
    );
    const pods = new LocalPods(folder, manifestsIn(stdout), secrets);
    await startNodes(pods.nodes(), { DATABASE_URL, DATABASE_URL_FILE: '' });

    const admin = JSON.parse(read(folder, 'setup/admin/metad.json'));
    await expectReadmeOutput({ NATS_URL: admin.url, NATS_NKEY: admin.nkey, NATS_TLS_CA: admin.ca });
    await expectReaderOutput({
      ...parseEnv(read(folder, 'setup/application.env')),
      NODE_EXTRA_CA_CERTS: admin.ca,
    });
    const jobs = pods.jobs();
    expect(jobs).toHaveLength(3);
    for (const { command, env } of jobs)
      expect((await run(command, env)).stderr).not.toMatch(/warning|denied/);
  });
});
