import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { connect, nkeyAuthenticator } from '@nats-io/transport-node';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { TestSetup } from '../../fixtures/cli/setup-folder.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { installTimeoutMs } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import {
  buildRelease,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';

// Runs `metactl check setup` against nodes that have their files from install.sh. The suite of the maintenance
// page does so with several machines. Each test continues where the one before has ended.

const { commit } = newestRelease;
let folder: TestSetup;
let broker: NatsServer;
let node: ProcessUnderTest;

async function restart(program = currentBuild.metad) {
  await node?.stop();
  node = new ProcessUnderTest(program, ['serve'], folder.readSettings('etc/metad/n1.env'));
  await node.says(/"msg":"ready"/);
}

/** Returns the exit code and the output. */
async function metactl(line: string) {
  const context = join(folder.root, 'setup/admin/metad.json');
  const args = [currentBuild.metactl, ...line.split(' '), '--context', context];
  const result = await promisify(execFile)(process.execPath, args, { cwd: folder.root }).catch(
    (error) => error,
  );
  return `${result.code ?? 0} ${result.stdout}${result.stderr}`;
}

const check = (line: string) => metactl(`check ${line}`);
const succeeds = async (line: string) => expect(await metactl(line)).toMatch(/^0 /);
const OK = '0 ok: setup\n';
const passes = async (line = 'setup setup') => expect(await check(`${line} --within 1m`)).toBe(OK);

const installedKeys = () => folder.read('etc/metad/field-keys').trim().split('\n');

/** Leaves only the given field keys in the folder, and runs the check that `metad setup` then prints. */
function checkRemovalOfAllBut(...keys: string[]) {
  const list = `field-keys: ${JSON.stringify(keys)}\n`;
  folder.replace('setup/secrets.yaml', /^field-keys:.*\n(?: .*\n)*/m, list);
  return runPrintedCheck();
}

function runPrintedCheck() {
  const [printed] = folder.begin('update').commands;
  return check(`setup setup ${/--revision \d+/.exec(printed)[0]} --timeout ${patienceMs}`);
}

/** Leaves the values sealed with their old key, as an interrupted `metactl secret rotate` does. */
async function activateLastKey() {
  const connection = await connect({
    servers: JSON.parse(folder.read('setup/admin/metad.json')).url,
    authenticator: nkeyAuthenticator(Buffer.from(folder.read('setup/admin/admin.nk').trim())),
  });
  const reply = await connection
    .request('metad.v1.admin.n1.secret.activate', '{}', { timeout: patienceMs })
    .finally(() => connection.close());
  expect(reply.json()).toMatchObject({ changed: true });
}

/** Writes and installs a set-up with the given nodes, and starts its broker. */
async function setUp(...names: string[]) {
  folder = new TestSetup();
  const clientPort = await testPort();
  const nodes = names.map((name, index) => `${name}=localhost:${8080 + index}`).join(',');
  folder.init({ nodes, broker: `nats://127.0.0.1:${clientPort}` });
  const own = 'DATABASE_URL_FILE: null, METAD_HTTP_PORT: 0, METAD_FOUNDING_GUARD: null';
  folder.replace('setup/setup.yaml', /^settings: .*/m, `settings: { ${own} }`);
  folder.run('update');
  for (const name of names) folder.install({ node: name });
  const settings = 'include setup/broker.conf';
  broker = await NatsServer.start({ name: 'nats', directory: folder.root, clientPort, settings });
}

async function writeSecretValue() {
  const fields = '{ password: { type: text, secret: true } }';
  folder.write('login.yaml', `{ kind: login, about: A login, key: [name], fields: ${fields} }`);
  await succeeds('kind apply -f login.yaml');
  await succeeds('cmd PutLogin -n prod --set name=a password=sealed');
}

describeWith(missingNatsServer() ?? missingHistory(commit), 'metactl check setup', () => {
  beforeAll(async () => {
    await setUp('n1');
    await restart((await buildRelease(commit)).metad);
  }, installTimeoutMs);

  afterAll(async () => {
    await node?.kill();
    await broker?.stop();
    folder.close();
  });

  it('accepts a node of the newest release, which starts with the new files', async () => {
    expect(node.text).not.toContain('configuration warning');
    await passes('setup setup --revision 2');
    expect(await check('setup setup --copy-only')).toBe(OK);
    await restart();
    await passes();
  });

  it('accepts a new key only when the node has logged in with it', async () => {
    folder.run('rotate node-key');
    broker.signal('SIGHUP');
    await eventually('the broker has reloaded', () =>
      folder.read('nats.log').includes('Reloaded server configuration'),
    );
    expect(await check('setup setup')).toContain('it uses revision 2 and needs revision 3');
    await passes('setup');
    await passes('setup setup --revision 2');
    folder.install();
    expect(await check('setup')).toContain('its files have revision 3, so reload it');
    node.signal('SIGHUP');
    await passes();
  });

  it('follows a file that the node rereads by itself', async () => {
    folder.run('rotate admin-token node-secret field-key');
    folder.install();
    await passes();
  });

  it('accepts a new setting only after a restart', async () => {
    folder.run('update --backup-max-age 30h');
    folder.install();
    node.signal('SIGHUP');
    expect(await check('setup setup')).toMatch(/uses revision 4 .* revision 5, so restart it/);
    await restart();
    await passes();
  });

  it('names a file that the node cannot use, or that the jobs would fail with', async () => {
    for (const file of ['tokens.yml', 'jobs.nk']) folder.append(`etc/metad/${file}`, 'wrong');
    expect(await check('setup')).toContain('differ from revision 5: tokens.yml, jobs.nk');
    folder.install({ flags: '--replace' });
    await passes();
  });

  it('names a copy of the folder that has forked', async () => {
    folder.copy('copy');
    folder.run('rotate field-key');
    folder.install();
    expect(await check('setup copy --copy-only')).toMatch(/^7 .*is older or has forked/);
    folder.run('add-bucket sites', 'copy');
    expect(await check('setup copy --copy-only')).toMatch(/^7 .*has another revision 6/);
  });

  it('fails before the removal of a field key that is active or seals a value', async () => {
    await writeSecretValue();
    const [unused, , used] = installedKeys();

    expect(() => checkRemovalOfAllBut(unused)).toThrow('a field key that may be active');
    // The key is put back, as the message says. The remaining key seals nothing, and stays removed.
    expect(await checkRemovalOfAllBut(unused, used)).toBe(OK);

    folder.run('rotate field-key');
    folder.install();
    await passes();
    // The steps are marked as done, but the new key is not active.
    expect(await checkRemovalOfAllBut(installedKeys()[2])).toMatch(
      /^7 degraded: the folder lacks the active field key \w{8}, so do not install it: copy the key/,
    );
    await activateLastKey();
    expect(await runPrintedCheck()).toMatch(
      /^7 degraded: the folder lacks the field key \w{8}, which seals 1 value, so do not install it/,
    );
    await succeeds('secret rotate');
    folder.install();
    await passes();
  });

  it('fails after the installation of a removal that has left a value without its key', async () => {
    folder.run('rotate field-key');
    folder.install();
    await passes();
    await activateLastKey();
    const keys = installedKeys();
    await checkRemovalOfAllBut(keys[1]);
    folder.install();
    await restart();
    expect(await check('setup setup')).toMatch(
      /^7 degraded: neither the folder nor a member that answers has the field key \w{8}, which seals 1 value: copy/,
    );

    await checkRemovalOfAllBut(...keys);
    folder.install();
    await passes();
    await succeeds('secret rotate');
  });

  it.each([
    ['setup etc', 'cannot read etc/revisions.json (ENOENT)'],
    ['setup --revision 1', 'need the folder'],
    ['setup setup --revision 99', 'has no revision 99'],
  ])('rejects check %s', async (line, message) => {
    expect(await check(line)).toContain(message);
  });
});

describeWith(missingNatsServer(), 'the removal of a field key from three nodes', () => {
  const names = ['n1', 'n2', 'n3'];
  let nodes: ProcessUnderTest[] = [];

  beforeAll(async () => {
    await setUp(...names);
    folder.run('rotate field-key');
    for (const name of names) folder.install({ node: name });
    nodes = names
      .map((name) => folder.readSettings(`etc/metad/${name}.env`))
      .map((settings) => new ProcessUnderTest(currentBuild.metad, ['serve'], settings));
    await Promise.all(nodes.map((one) => one.says(/"msg":"ready"/)));
    await eventually('the cluster is healthy', async () => /^0 /.test(await check('health')));
    await writeSecretValue();
  }, installTimeoutMs);

  afterAll(async () => {
    await Promise.all(nodes.map((one) => one.kill()));
    await broker?.stop();
    folder.close();
  });

  it('names the key and the member that is down, and does not offer to revoke anyway', async () => {
    await nodes[2].stop();
    folder.run('rotate field-key');
    const newest = folder.read('setup/nodes/n1/metad/field-keys').trim().split('\n')[2];
    const result = await checkRemovalOfAllBut(newest);
    expect(result).toMatch(/^7 degraded: the folder lacks the active field key .*; n3 is down/);
    expect(result).not.toContain('revoke anyway');
  });

  it('names the members that are down if the cluster has no leader', async () => {
    await nodes[1].stop();
    const result = await check('setup setup --revision 3');
    expect(result).toMatch(
      /^7 degraded: the folder removes a field key, and the cluster cannot tell .*; n2 is down.*; n3 is down/,
    );
    expect(result).not.toContain('revoke anyway');
  });
});
