import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { SMALL_SEGMENTS, TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingProgram } from '../../fixtures/needs.js';
import { issueCertificate, type Issued } from '../../fixtures/secured/dated-certificates.js';
import { SecuredBroker } from '../../fixtures/secured/secured-broker.js';

let folder: string;
let broker: SecuredBroker;
const cleanups: (() => unknown)[] = [];

const users = (...names: string[]) =>
  `authorization { users: [${names.map((name) => `{ user: ${name}, password: "pw-${name}" }`).join()}] }`;
const urlOf = (name: string) => broker.url(`${name}:pw-${name}`);
const count = (node: TestNode, text: string) => node.text.split(text).length - 1;

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const login = () => ({
  NATS_URL_FILE: write('nats-url', urlOf('old')),
  NATS_TLS_CA: broker.certificates.ca,
});

function launch(env: NodeJS.ProcessEnv = {}): TestNode {
  const node = new TestNode(folder, { ...login(), ...env });
  cleanups.push(() => node.kill());
  return node;
}

/** Sends SIGHUP, and waits until the node has handled it. The node needs a file of node secrets. */
async function hangUp(node: TestNode): Promise<void> {
  const from = node.text.length;
  node.signal('SIGHUP');
  await node.says(/reloaded the node secrets/, from);
}
const nodeSecret = () => ({
  METAD_NODE_SECRET_FILE: write('node-secret', 'a-secret-of-enough-length'),
});

/** Returns the names in the certificates of the API's port and of the probes' port. */
function servedNames(node: TestNode): Promise<unknown[]> {
  const ports = /"http":"[^"]+:(\d+)","probes":"[^"]+:(\d+)"/.exec(node.text)?.slice(1) ?? [];
  return Promise.all(
    ports.map(async (port) => {
      const socket = connect({ host: '127.0.0.1', port: Number(port), rejectUnauthorized: false });
      await once(socket, 'secureConnect');
      const name = socket.getPeerCertificate().subject.CN;
      socket.destroy();
      return name;
    }),
  );
}

describeWith(missingNatsServer() ?? missingProgram('script'), 'a node', () => {
  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-changed-files-'));
    broker = await SecuredBroker.start(folder, users('old'));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup();
    await broker.server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('follows a Secret volume on both ports, and keeps its certificate while the files are broken', async () => {
    const issuer = issueCertificate('authority');
    const [first, second, third] = ['first', 'second', 'third'].map((name) =>
      issueCertificate(name, { issuer }),
    );
    // The kubelet writes a new directory, and renames a link to it over `..data`.
    const publish = ({ cert, key }: Issued) => {
      const version = randomBytes(4).toString('hex');
      mkdirSync(join(folder, version));
      write(`${version}/tls.crt`, cert);
      write(`${version}/tls.key`, key);
      symlinkSync(version, join(folder, '..data_tmp'));
      renameSync(join(folder, '..data_tmp'), join(folder, '..data'));
    };
    publish(first);
    for (const name of ['tls.crt', 'tls.key']) symlinkSync(`..data/${name}`, join(folder, name));
    const node = await launch({
      ...nodeSecret(),
      METAD_HTTP_TLS_CERT: join(folder, 'tls.crt'),
      METAD_HTTP_TLS_KEY: join(folder, 'tls.key'),
    }).ready();
    expect(await servedNames(node)).toEqual(['first', 'first']);

    publish(second);
    await node.says(/reloaded the TLS certificate/);
    expect(await servedNames(node)).toEqual(['second', 'second']);

    const { privateKey } = generateKeyPairSync('ed25519');
    const broken: [Issued, string][] = [
      [{ ...third, key: second.key }, 'is not the key of the certificate'],
      [
        { ...third, cert: third.cert + issuer.cert.slice(0, 200) },
        'incomplete or invalid certificate',
      ],
      [{ ...third, key: privateKey.export({ type: 'pkcs8', format: 'pem' }) }, 'is not the key of'],
      [{ ...third, cert: '' }, 'contains no certificate'],
      [{ ...third, key: '' }, 'incomplete or invalid key'],
    ];
    for (const [files, reason] of broken) {
      const from = node.text.length;
      publish(files);
      await hangUp(node);
      await hangUp(node);
      expect(node.text.slice(from)).toContain(reason);
      expect(await servedNames(node)).toEqual(['second', 'second']);
    }
    expect(count(node, 'failed to reload the TLS certificate')).toBe(broken.length);

    const from = node.text.length;
    write('tls.key', third.key);
    await node.says(/reloaded the TLS certificate/, from);
    expect(await servedNames(node)).toEqual(['third', 'third']);
  });

  it('survives SIGHUP while it waits for its broker, and uses the files that changed meanwhile', async () => {
    await broker.server.stop();
    const node = launch(nodeSecret());
    await node.says(/"msg":"starting"/);
    write('node-secret', 'a-secret-of-enough-length,and-a-second-one-too');
    write('nats-url', urlOf('new'));
    node.signal('SIGHUP');
    await broker.restart(users('new'));
    await node.ready();
    expect(node.text).toMatch(/"count":2,"msg":"reloaded the node secrets"/);
    expect(await node.stop()).toBe(0);
  });

  it('logs in again on SIGHUP, but only with changed credentials that the broker accepts', async () => {
    const node = await launch(nodeSecret()).ready();
    await hangUp(node);
    write('nats-url', urlOf('new'));
    await hangUp(node);
    await node.says(/Authorization Violation.*the previous login is still in use/);
    await broker.reload(users('old', 'new'));
    expect(node.text).not.toContain('broker connection lost');

    await hangUp(node);
    await node.says(/broker connection restored/);
    await hangUp(node);
    await broker.reload(users('new'));
    await eventually('it is ready', async () => (await fetch(`${node.http}/readyz`)).ok);
    expect(await node.stop()).toBe(0);
    expect(count(node, 'broker connection lost')).toBe(1);
    expect(node.text).not.toContain('pw-new');
  });

  it('ends when its terminal closes, but not on a SIGHUP before that', async () => {
    const main = join(import.meta.dirname, '../../../dist/src/main.js');
    const env = {
      ...login(),
      ...nodeSecret(),
      ...SMALL_SEGMENTS,
      PATH: process.env['PATH'],
      METAD_NODE: 'n1',
      METAD_PARTITIONS: '1',
      METAD_DATA_DIR: join(folder, 'n1'),
      METAD_HTTP_PORT: '0',
    };
    const log = write('log', '');
    const command = `exec "${process.execPath}" "${main}" serve >"${log}"`;
    const terminal = spawn('script', ['-qc', command, '/dev/null'], { env });
    cleanups.push(() => terminal.kill('SIGKILL'));
    const logged = (pattern: RegExp) =>
      eventually(`${pattern}`, () => pattern.exec(readFileSync(log, 'utf8')));
    const pid = Number((await logged(/"pid":(\d+)[^]*"msg":"ready"/))[1]);
    const isRunning = () => {
      try {
        return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
      } catch {
        return false;
      }
    };
    cleanups.push(() => isRunning() && process.kill(pid, 'SIGKILL'));
    process.kill(pid, 'SIGHUP');
    await logged(/reloaded the node secrets/);
    expect(isRunning()).toBe(true);
    terminal.kill('SIGKILL');
    await eventually('the node has ended', () => !isRunning());
  });
});
