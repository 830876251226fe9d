import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkServerIdentity } from 'node:tls';
import { inspect } from 'node:util';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { MetadClient } from '@metad/client';
import { openBrokerConnection } from '@metad/foundation';
import { natsOptionsOf } from '../../../libs/client/src/connection/nats-options.js';
import { openConnection } from '../../../libs/client/src/connection/open-connection.js';
import { brokerAddressFromEnv, connectBroker } from '@metad/terminal/broker-address.js';
import { readConfiguration } from '@metad/settings/configuration.js';
import { connectNats } from '../../../src/transport/nats/nats-connection-monitor.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { clientNatsLibrary, hidePrivateParts } from '../../fixtures/nats-library.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { makeCertificates } from '../../fixtures/secured/broker-accounts.js';

const LOCALHOST = 'DNS:localhost,IP:127.0.0.1';
const DEFAULTS = {};
const LENIENT = { NATS_TLS_STRICT_HOST: 'off' };
const REFUSAL = /broker at 127\.0\.0\.2 has a certificate for localhost.*NATS_TLS_STRICT_HOST=off/;

let folder: string;
let certificates: ReturnType<typeof makeCertificates>;
let brokers = 0;
const cleanups: (() => unknown)[] = [];

/** Starts a nats-server on `host` with a certificate for `names`. It joins the cluster of `peer`. */
async function startBroker(host: string, names: string, peer?: { routePort: number }) {
  const name = `broker-${(brokers += 1)}`;
  const { cert, key } = certificates.issue(name, names);
  const [clientPort, routePort] = [await testPort(), await testPort()];
  const server = await NatsServer.start({
    name,
    directory: folder,
    host,
    clientPort,
    cluster: { name: 'brokers', port: routePort, routes: peer ? [peer.routePort] : [] },
    settings: `authorization { user: ops, password: sesame, timeout: 120 }
      tls { cert_file: "${cert}", key_file: "${key}", timeout: 120 }`,
    flags: ['-DV'],
  });
  cleanups.push(() => server.stop());
  const count = (text: string) => () =>
    readFileSync(join(folder, `${name}.log`), 'utf8').split(text).length - 1;
  return {
    server,
    routePort,
    url: (at = host, scheme = 'tls') => `${scheme}://ops:sesame@${at}:${clientPort}`,
    logins: count('"user":"ops"'),
    attempts: count('Client connection created'),
  };
}

type Broker = Awaited<ReturnType<typeof startBroker>>;
type Connect = (
  url: string,
  env: NodeJS.ProcessEnv,
  warn: (message: string) => void,
) => Promise<{ close(): Promise<void> }>;

const asNode: Connect = (NATS_URL, env, warn) => {
  const settings = { METAD_NODE: 'n1', NATS_URL, NATS_TLS_CA: certificates.ca, ...env };
  const logger = { warn: (message: unknown) => typeof message === 'string' && warn(message) };
  return connectNats(readConfiguration(settings).nats, 'test', logger);
};
const asMetactl: Connect = (url, env, warn) => {
  jest.spyOn(process.stderr, 'write').mockImplementation((text) => (warn(String(text)), true));
  return connectBroker(brokerAddressFromEnv(url, { NATS_TLS_CA: certificates.ca, ...env }), 'test');
};
const asClient = (servers, env, warn, options = {}) => {
  jest.replaceProperty(process, 'env', { ...process.env, ...env });
  const nats = { tls: { caFile: certificates.ca } };
  const onWarning = ({ message }) => warn(message);
  return MetadClient.connect({ namespace: 'a', servers, nats, onWarning, ...options });
};

/**
 * Makes every handshake trust the test's authority, as NODE_EXTRA_CA_CERTS does, and lets `change` edit its
 * options. A spy on `tls.connect` would miss the versions of the NATS client that are ES modules.
 */
function interceptHandshakes(change = (_options): unknown => undefined) {
  const tls = createRequire(import.meta.url)('node:tls');
  const { createSecureContext } = tls;
  jest.spyOn(tls, 'createSecureContext').mockImplementation((options) => {
    change(options);
    return createSecureContext({ ...options, ca: readFileSync(certificates.ca) });
  });
}

const asClientWithoutTlsOptions: Connect = (url, env, warn) =>
  asClient(url, env, warn, { nats: { noRandomize: true } });

const asClientOfUnknownLibrary: Connect = (servers, _env, warn) => {
  const options = { servers, nats: { noRandomize: true } };
  return openBrokerConnection(
    async (given) => hidePrivateParts(await clientNatsLibrary().connect(given)),
    natsOptionsOf(options, ({ code, message }) => warn(`${code}: ${message}`)),
  );
};

/** Connects until the test ends, and returns the list that receives the warnings. */
async function stayConnected(connect: Connect, url: string, env = {}): Promise<string[]> {
  const warnings: string[] = [];
  const connection = await connect(url, env, (message) => warnings.push(message));
  cleanups.push(() => connection.close());
  return warnings;
}

const untilAnnounced = ({ server }: Broker) =>
  eventually('the broker announces the one at 127.0.0.2', async () => {
    const socket = createConnection(server.port, '127.0.0.1');
    const [greeting] = await once(socket, 'data');
    socket.destroy();
    return String(greeting).includes('127.0.0.2');
  });

async function startPair(firstNames: string, secondNames: string): Promise<[Broker, Broker]> {
  const first = await startBroker('127.0.0.1', firstNames);
  const second = await startBroker('127.0.0.2', secondNames, first);
  await untilAnnounced(first);
  return [first, second];
}

async function startPlainBroker() {
  const clientPort = await testPort();
  const options = { name: 'plain', directory: folder, clientPort, flags: ['-DV'] };
  const server = await NatsServer.start(options);
  cleanups.push(() => server.stop());
  return server;
}

describeWith(missingNatsServer(), "the check of a broker's certificate", () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'metad-broker-identity-'));
    certificates = makeCertificates(join(folder, 'tls'));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
    jest.restoreAllMocks();
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  describe.each<[string, Connect]>([
    ['a node', asNode],
    ['metactl', asMetactl],
    ['the client', asClient],
  ])('in %s', (_who, connect) => {
    it.each(['127.0.0.1', 'localhost'])(
      'accepts the own address of a broker that %s announces',
      async (host) => {
        const [first, second] = await startPair('DNS:localhost', 'IP:127.0.0.2');
        const warnings = await stayConnected(connect, first.url(host), DEFAULTS);
        await first.server.stop();
        await eventually('it logs in at the second broker', () => second.logins() > 0);
        expect(warnings).toEqual([]);
      },
    );

    it.each([
      ['localhost', LOCALHOST, DEFAULTS],
      ['a third address', 'IP:127.0.0.3', LENIENT],
    ])('sends no login to an announced broker with a certificate for %s', async (_, names, env) => {
      const [first, second] = await startPair(LOCALHOST, names);
      await stayConnected(connect, first.url(), env);
      const before = second.attempts();
      await first.server.stop();
      await eventually('it retries', () => second.attempts() > before + 1 || second.logins() > 0);
      expect(second.logins()).toBe(0);
    });

    it('accepts a certificate for localhost at another address if the check is off', async () => {
      const broker = await startBroker('127.0.0.2', LOCALHOST);
      const warnings = await stayConnected(connect, broker.url(), LENIENT);
      const before = broker.logins();
      await broker.server.restart(0);
      await eventually('it logs in again', () => broker.logins() > before);
      expect(warnings).toEqual([]);
    });
  });

  it('lets the client learn of brokers when it reconnects', async () => {
    const first = await startBroker('127.0.0.1', 'IP:127.0.0.1');
    const second = await startBroker('127.0.0.1', 'IP:127.0.0.1');
    const third = await startBroker('127.0.0.2', 'IP:127.0.0.2', second);
    await untilAnnounced(second);
    const nats = { tls: { caFile: certificates.ca }, noRandomize: true };
    const connection = await openConnection(
      { servers: [first.url(), second.url()], nats },
      () => undefined,
    );
    cleanups.push(() => connection.close());
    const statuses = connection.status();
    await first.server.stop();
    for await (const { type } of statuses) if (type === 'reconnect') break;
    await second.server.stop();
    await eventually('it logs in at the third broker', () => third.logins() > 0);
  });

  describe('in the client, if only the broker demands TLS', () => {
    beforeEach(() => interceptHandshakes());

    it('accepts a certificate for localhost at 127.0.0.1, also after a restart', async () => {
      const broker = await startBroker('127.0.0.1', 'DNS:localhost');
      const url = broker.url('127.0.0.1', 'nats');
      const warnings = await stayConnected(asClientWithoutTlsOptions, url);
      const before = broker.logins();
      await broker.server.restart(0);
      await eventually('it logs in again', () => broker.logins() > before);
      expect(warnings).toEqual([]);
    });

    it('moves to an announced broker that shares the certificate, if the check is off', async () => {
      const [first, second] = await startPair(LOCALHOST, LOCALHOST);
      await stayConnected(asClientWithoutTlsOptions, first.url('127.0.0.1', 'nats'), LENIENT);
      await first.server.stop();
      await eventually('it logs in at the second broker', () => second.logins() > 0);
    });

    it('moves on to a broker without TLS, if the check is off', async () => {
      const secure = await startBroker('127.0.0.1', LOCALHOST);
      const plain = await startPlainBroker();
      await stayConnected(
        asClientWithoutTlsOptions,
        `${secure.url('127.0.0.1', 'nats')},${plain.url}`,
        LENIENT,
      );
      expect(secure.logins()).toBe(1);
      await secure.server.stop();
      const log = join(folder, 'plain.log');
      await eventually('it logs in', () => readFileSync(log, 'utf8').includes('"user":"ops"'));
    });

    it('sends no login to a broker with a certificate for a third address', async () => {
      const broker = await startBroker('127.0.0.2', 'IP:127.0.0.3');
      const url = broker.url('127.0.0.2', 'nats');
      await expect(stayConnected(asClientWithoutTlsOptions, url)).rejects.toThrow('does not match');
      expect(broker.logins()).toBe(0);
    });
  });

  describe('in the client, with an unknown version of the NATS client', () => {
    const connect = asClientOfUnknownLibrary;

    it.each(['tls', 'nats'])('warns, and checks every broker of %s:// URLs', async (scheme) => {
      interceptHandshakes();
      const first = await startBroker('127.0.0.1', LOCALHOST);
      const second = await startBroker('127.0.0.2', LOCALHOST);
      const urls = [first.url('127.0.0.1', scheme), second.url('127.0.0.2', scheme)];
      const warnings = await stayConnected(connect, urls.join(), DEFAULTS);
      expect(warnings).toContainEqual(expect.stringMatching(/^UNKNOWN_LIBRARY_VERSION: .*certif/));
      await first.server.stop();
      await eventually('it retries', () => second.attempts() > 2 || second.logins() > 0);
      expect(second.logins()).toBe(0);
      await expect(stayConnected(connect, urls[1], DEFAULTS)).rejects.toThrow(REFUSAL);
    });

    it('refuses a doubtful certificate if the handshake has no address', async () => {
      interceptHandshakes((options) => {
        const check = options.checkServerIdentity;
        options.checkServerIdentity = (_host, certificate) => check('localhost', certificate);
      });
      const broker = await startBroker('127.0.0.2', LOCALHOST);
      await expect(stayConnected(asClient, broker.url(), DEFAULTS)).rejects.toThrow(
        /unknown address.*refused/,
      );
      expect(broker.logins()).toBe(0);
      expect(await stayConnected(asClient, broker.url(), LENIENT)).toContainEqual(
        expect.stringContaining('passes no address'),
      );
    });

    it('fails, or warns if the check is off, when its check is not called', async () => {
      interceptHandshakes((options) => Object.assign(options, { checkServerIdentity }));
      const url = (await startBroker('127.0.0.1', LOCALHOST)).url();
      await expect(stayConnected(asClient, url, DEFAULTS)).rejects.toThrow('cannot be enforced');
      expect(await stayConnected(asClient, url, LENIENT)).toEqual([
        expect.stringContaining('ignores the option checkServerIdentity'),
      ]);
    });
  });

  it('lets the option of the client override the variable', async () => {
    const broker = await startBroker('127.0.0.2', LOCALHOST);
    const connect = (env, options = {}) => asClient(broker.url(), env, () => undefined, options);
    await expect(connect(DEFAULTS)).rejects.toThrow(REFUSAL);
    await expect(connect(LENIENT, { tlsStrictHost: true })).rejects.toThrow(REFUSAL);
    await expect(connect({ NATS_TLS_STRICT_HOST: 'yes' })).rejects.toThrow('must be on or off');
    expect(broker.logins()).toBe(0);
    await (await connect({ NATS_TLS_STRICT_HOST: 'on' }, { tlsStrictHost: false })).close();
  });

  it('shows no credential in a client, its watch or the error of a refusal', async () => {
    const broker = await startBroker('127.0.0.2', LOCALHOST);
    const connect = (env, options = {}) => asClient(broker.url(), env, () => undefined, options);
    const refusal = await connect(DEFAULTS).catch((error) => error);
    const waiting = await connect(DEFAULTS, { waitForConnection: false });
    const connected = await connect(LENIENT);
    cleanups.push(() => Promise.all([waiting.close(), connected.close()]));
    const values = [refusal, waiting, connected, connected.watch()];
    const text = inspect(values, { depth: null, showHidden: true }) + JSON.stringify(values);
    expect(text.includes('sesame')).toBe(false);
  });

  it('makes a node say why it waits', async () => {
    const broker = await startBroker('127.0.0.2', LOCALHOST);
    const env = { NATS_URL: broker.url(), NATS_TLS_CA: certificates.ca };
    const node = new TestNode(mkdtempSync(join(folder, 'node-')), env);
    cleanups.push(() => (node.signal('SIGKILL'), node.exited()));
    await node.says(REFUSAL);
    expect(broker.logins()).toBe(0);
  });

  it('is strict for a context', async () => {
    const broker = await startBroker('127.0.0.2', LOCALHOST);
    const context = { url: broker.url(), ca: certificates.ca };
    mkdirSync(join(folder, 'nats/context'), { recursive: true });
    writeFileSync(join(folder, 'nats/context/prod.json'), JSON.stringify(context));
    const args = ['node', 'list', '--context', 'prod'];
    const { err } = await startMetactl('', args, { XDG_CONFIG_HOME: folder }).ended;
    expect(err.trim().split('\n')).toEqual([expect.stringMatching(REFUSAL)]);
    expect(broker.logins()).toBe(0);
  });

  it('also refuses if only the broker demands TLS', async () => {
    const url = (await startBroker('127.0.0.2', LOCALHOST)).url('127.0.0.2', 'nats');
    const run = (env = {}) =>
      startMetactl(url, ['node', 'list'], { NODE_EXTRA_CA_CERTS: certificates.ca, ...env }).ended;
    expect((await run()).err).toMatch(REFUSAL);
    expect((await run(LENIENT)).err).not.toMatch(REFUSAL);
  });

  it('does not demand TLS because it is strict', async () => {
    const server = await startPlainBroker();
    const connection = await connectBroker(brokerAddressFromEnv(server.url, DEFAULTS), 'test');
    expect(connection.isClosed()).toBe(false);
    await connection.close();
  });
});
