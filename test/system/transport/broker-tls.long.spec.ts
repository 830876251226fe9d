import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeAll, afterAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { brokerAddressFromEnv, connectBroker } from '@metad/terminal/broker-address.js';
import { connectNats } from '../../../src/transport/nats/nats-connection-monitor.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { makeCertificates, type Certificates } from '../../fixtures/secured/broker-accounts.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';

const DIST = join(import.meta.dirname, '../../../dist');
const NO_TLS = /server does not support 'tls'/;
const PASSWORD = 'sesame-4711';

let folder: string;
let certificates: Certificates;
let brokers = 0;
const cleanups: (() => unknown)[] = [];

/** Starts a nats-server whose trace log shows every CONNECT, the message that holds the login. */
async function startBroker({ tls, port }: { tls?: boolean; port?: number } = {}) {
  const name = `broker-${(brokers += 1)}`;
  const settings = [
    `authorization { user: ops, password: "${PASSWORD}" }`,
    tls ? `tls { cert_file: "${certificates.cert}", key_file: "${certificates.key}" }` : '',
  ].join('\n');
  const clientPort = port ?? (await testPort());
  const server = await NatsServer.start({
    name,
    directory: folder,
    clientPort,
    settings,
    flags: ['-DV'],
  });
  cleanups.push(() => server.stop());
  const lines = () => readFileSync(join(folder, `${name}.log`), 'utf8').split('\n');
  return {
    server,
    url: (scheme: string) => `${scheme}://ops:${PASSWORD}@127.0.0.1:${clientPort}`,
    logins: () => lines().filter((line) => line.includes('<<- [CONNECT')),
    attempts: () => lines().filter((line) => line.includes('Client connection created')).length,
  };
}

/** The process trusts the test authority without NATS_TLS_CA, which would require TLS by itself. */
const trusting = () => ({ PATH: process.env['PATH'], NODE_EXTRA_CA_CERTS: certificates.ca });

function launchNode(env: NodeJS.ProcessEnv) {
  const node = new TestNode(mkdtempSync(join(folder, 'node-')), { ...trusting(), ...env });
  cleanups.push(() => (node.signal('SIGKILL'), node.exited()));
  return node;
}

/** Resolves with "connected", or with the message of the error. */
const outcomeOf = (connecting: Promise<{ close(): Promise<void> }>) =>
  connecting.then(
    (connection) => connection.close().then(() => 'connected'),
    (error: Error) => error.message,
  );

describeWith(missingNatsServer(), 'a tls:// URL', () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'metad-broker-tls-'));
    certificates = makeCertificates(join(folder, 'tls'));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it('differs from a nats:// URL, whose login reaches a broker without TLS', async () => {
    const broker = await startBroker();
    expect(await outcomeOf(connectBroker(brokerAddressFromEnv(broker.url('nats'), {}), 't'))).toBe(
      'connected',
    );
    await eventually('the login is logged', () => broker.logins().length === 1);
  });

  describe.each<[string, string[]]>([
    ['alone', ['tls']],
    ['in upper case', ['TLS']],
    ['after a nats:// URL', ['nats', 'tls']],
  ])('%s', (_name, schemes) => {
    const login = { user: 'ops', pass: PASSWORD };

    it.each<[string, (urls: string[]) => Promise<{ close(): Promise<void> }>]>([
      [
        'metactl and the launcher',
        (urls) => connectBroker(brokerAddressFromEnv(urls.join(), {}), 'test'),
      ],
      ['the client', (servers) => MetadClient.connect({ namespace: 'a', servers, nats: login })],
      [
        'the client, given nats.servers',
        (servers) => MetadClient.connect({ namespace: 'a', nats: { ...login, servers } }),
      ],
    ])('keeps %s from logging in without TLS', async (_who, connect) => {
      const broker = await startBroker();
      expect(await outcomeOf(connect(schemes.map(broker.url)))).toMatch(NO_TLS);
      expect(broker.logins()).toEqual([]);
    });
  });

  it('keeps a client that connects in the background from logging in without TLS', async () => {
    const broker = await startBroker();
    const client = await MetadClient.connect({
      namespace: 'a',
      servers: broker.url('tls'),
      nats: { user: 'ops', pass: PASSWORD },
      waitForConnection: false,
    });
    cleanups.push(() => client.close());
    await eventually('it retries', () => broker.attempts() > 3 || broker.logins().length > 0);
    expect(broker.logins()).toEqual([]);
  });

  it('cannot be combined with the client option that turns TLS off', async () => {
    const broker = await startBroker();
    const options = { namespace: 'a', servers: broker.url('tls'), nats: { tls: null } };
    expect(await outcomeOf(MetadClient.connect(options))).toMatch(/tls:\/\/ URL requires TLS/);
    expect(broker.logins()).toEqual([]);
  });

  it('lets metactl and the client log in to a broker with TLS', async () => {
    const broker = await startBroker({ tls: true });
    const address = brokerAddressFromEnv(broker.url('tls'), { NATS_TLS_CA: certificates.ca });
    expect(await outcomeOf(connectBroker(address, 'test'))).toBe('connected');
    const nats = { user: 'ops', pass: PASSWORD, tls: { caFile: certificates.ca } };
    const options = { namespace: 'a', servers: broker.url('tls'), nats };
    expect(await outcomeOf(MetadClient.connect(options))).toBe('connected');
  });

  it('makes `metad start` report a broker without TLS', async () => {
    const broker = await startBroker();
    const launcher = new ProcessUnderTest(
      join(DIST, 'tools/dev-cluster/launcher/main.js'),
      ['--nodes', '1', '--http-port', '0', '--data', join(folder, 'launcher')],
      { ...trusting(), NATS_URL: broker.url('tls'), DATABASE_URL: '', METAD_PROBE_PORT: '0' },
    );
    cleanups.push(() => launcher.stop());
    await launcher.says(/support 'tls'|metad ready/);
    expect(broker.logins()).toEqual([]);
    expect(launcher.text).toMatch(NO_TLS);
    expect(launcher.text).not.toContain(PASSWORD);
  });

  it('keeps a node from logging in again after its broker has lost TLS', async () => {
    const secure = await startBroker({ tls: true });
    const node = launchNode({ NATS_URL: secure.url('tls') });
    await node.ready();
    await secure.server.stop();
    const plain = await startBroker({ port: secure.server.port });
    await node.says(/support 'tls'|connection restored/);
    expect(plain.logins()).toEqual([]);
    expect(node.text).toMatch(NO_TLS);

    await plain.server.stop();
    await startBroker({ tls: true, port: secure.server.port });
    await node.says(/connection restored/);
  });

  it('keeps its login off a connection that was opened for a nats:// URL', async () => {
    const first = await startBroker();
    let url = first.url('nats');
    const warnings: unknown[] = [];
    const settings = {
      servers: [url],
      latest: () => url,
      credsFile: null,
      nkeyFile: null,
      inboxPrefix: '_INBOX',
      tls: { ca: null, cert: null, key: null, handshakeFirst: false },
    };
    const connection = await connectNats(settings, 'test', {
      warn: (...parts: unknown[]) => warnings.push(parts.at(-1)),
    });
    cleanups.push(() => connection.close());
    await first.server.stop();
    url = url.replace('nats://ops', 'tls://renewed');
    const second = await startBroker({ port: first.server.port });
    await eventually('it logs in again', () => second.logins().length > 0);
    expect(second.logins().join()).not.toContain('renewed');
    expect(warnings).toContainEqual(expect.stringMatching(/tls:\/\/.*restart/));
  });
});
