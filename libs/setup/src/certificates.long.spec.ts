import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer } from 'node:tls';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { checkHttpsFiles, findCertificateWarnings, readHttpsFiles } from './certificates.js';
import { runInit } from './init.js';
import { applySettingFlags } from './options.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-certificates-'));
const path = (name: string) => join(folder, name);
const pemOf = (names: string) =>
  names
    .split(' ')
    .map((name) => readFileSync(path(`${name}.pem`), 'utf8'))
    .join('');

const OPENSSL_CONFIGURATION = `
[ca]
default_ca = main
[main]
database = index
unique_subject = no
rand_serial = yes
new_certs_dir = .
default_md = sha256
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = critical, CA:TRUE
[node]
subjectAltName = DNS:metad.test
`;

/** `root-expired` has the name and the key of `root`. The dates are in days from now. */
function issue(file: string, issuer: string, from = -100, to = 100) {
  const [name] = file.split('-');
  const openssl = (args: string) =>
    execFileSync('openssl', args.split(' '), { cwd: folder, stdio: 'pipe' });
  const dateOf = (days: number) =>
    new Date(Date.now() + days * 86_400_000).toISOString().replace(/[-:T]|\.\d+/g, '');
  if (!existsSync(path(`${name}.key`)))
    openssl(
      `req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=${name} -keyout ${name}.key -out ${name}.csr`,
    );
  const signer = `${issuer === name ? '-selfsign' : `-cert ${issuer}.pem`} -keyfile ${issuer}.key`;
  const dates = `-startdate ${dateOf(from)} -enddate ${dateOf(to)}`;
  const extensions = name === 'node' ? 'node' : 'authority';
  openssl(
    `ca -batch -notext -config openssl.cnf ${signer} ${dates} -extensions ${extensions} -in ${name}.csr -out ${file}.pem`,
  );
}

beforeAll(() => {
  writeFileSync(path('openssl.cnf'), OPENSSL_CONFIGURATION);
  writeFileSync(path('index'), '');
  issue('root', 'root');
  issue('other', 'other');
  issue('root-expired', 'root', -100, -1);
  issue('root-future', 'root', 1, 1_000);
  issue('root-crossed', 'other', -100, 200);
  issue('middle', 'root');
  issue('middle-expired', 'root', -100, -1);
  issue('node', 'middle');
  issue('node-expired', 'middle', -100, -1);
  issue('node-future', 'middle', 1, 100);
  issue('node-soon', 'middle', -95, 5);
  issue('node-short', 'middle', -1, 1);
  issue('node-self', 'node');
});
afterAll(() => rmSync(folder, { recursive: true }));

function readChain(names: string, key = 'node') {
  writeFileSync(path('chain'), pemOf(names));
  return readHttpsFiles(path('chain'), path(`${key}.key`));
}

async function isAcceptedByNode(https, ca: string | null) {
  const server = createServer(https, (socket) => socket.on('error', () => undefined));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const options = { servername: 'metad.test', ca: ca ?? undefined, rejectUnauthorized: false };
  const client = connect(port, '127.0.0.1', options);
  await once(client, 'secureConnect');
  client.destroy();
  server.close();
  return client.authorized;
}

async function examine(chain: string, authorities: string | null) {
  const [https, ca] = [readChain(chain), authorities && pemOf(authorities)];
  checkHttpsFiles(https, ['metad.test']);
  const certificates = { https, authorities: { broker: ca, database: ca, https: ca } };
  return {
    warnings: findCertificateWarnings(certificates, Date.now()),
    isAccepted: await isAcceptedByNode(https, ca),
  };
}

it.each([
  ['node middle', 'root'],
  ['root middle node', 'root'],
  ['node', 'middle root'],
  ['node-short middle', 'root'],
  ['node-self', 'node-self'],
  ['node middle root-expired', 'root'],
  ['node middle-expired', 'middle root'],
  ['node middle-expired middle', 'root'],
  ['node middle root-crossed', 'root'],
  ['node middle root-crossed', 'other'],
  ['node middle', 'root-expired root root-future other'],
  ['node middle', 'root root-crossed'],
])(
  'does not warn of the chain %s with the authorities %s, which Node accepts',
  async (...files) => {
    expect(await examine(...files)).toEqual({ warnings: [], isAccepted: true });
  },
);

it.each([
  ['node-expired middle', 'root', 'in --https-cert, "CN=node" expired at 20'],
  ['node-future middle', 'root', 'in --https-cert, "CN=node" is not valid before 20'],
  ['node middle-expired', 'root', 'in --https-cert, "CN=middle" expired'],
  ['node middle', 'root-expired', 'in --ca, "CN=root" expired'],
  ['node middle root', 'root-expired', 'in --ca, "CN=root" expired'],
  ['node', 'root', 'in --https-cert, the chain lacks "CN=middle"'],
  ['node root', 'root', 'the chain lacks "CN=middle"'],
  ['node', null, 'the chain lacks "CN=middle"'],
  ['node middle', 'other', 'the chain lacks "CN=root"'],
  ['node middle root', 'other', 'the chain ends with "CN=root", which clients do not trust'],
  ['node-self', null, 'the chain ends with "CN=node"'],
  ['node middle', 'middle', 'in --ca, "CN=middle" is not a root'],
  ['node middle root', 'middle', 'add its issuer "CN=root"'],
  ['node', 'node', 'in --ca, "CN=node" is not a root'],
])('warns of the chain %s with the authorities %s, which Node rejects', async (chain, ca, text) => {
  expect(await examine(chain, ca)).toEqual({
    warnings: [expect.stringContaining(text)],
    isAccepted: false,
  });
});

it('warns of a certificate in the last tenth of its life', async () => {
  expect(await examine('node-soon middle', 'root')).toEqual({
    warnings: [expect.stringContaining('"CN=node" expires soon')],
    isAccepted: true,
  });
});

it('checks the authorities of each server, and those of the nodes only with HTTPS', () => {
  const authorities = { broker: pemOf('middle'), database: null, https: pemOf('root-expired') };
  expect(findCertificateWarnings({ https: null, authorities }, Date.now())).toEqual([
    expect.stringContaining('--broker-ca, "CN=middle" is not a root'),
  ]);
});

it('warns of authorities that an edit has made unreadable', () => {
  const authorities = { broker: 'hello', database: 'hello', https: null };
  expect(findCertificateWarnings({ https: null, authorities }, Date.now())).toEqual([
    '--ca could not be checked: it has no certificate in PEM format',
  ]);
});

it('puts a chain into order, and keeps certificates that are not part of it', () => {
  expect(readChain('other root middle node').cert).toBe(pemOf('node middle root other'));
});

it('rejects a key that belongs to no certificate of the chain', () => {
  expect(() => checkHttpsFiles(readChain('root middle node', 'other'), [])).toThrow(
    '--https-key is not the key of --https-cert',
  );
});

it('lets metad init write doubtful certificates, with a warning for each', () => {
  writeFileSync(path('chain'), pemOf('middle node-expired'));
  const flags = `--nodes n1=metad.test --namespace prod --broker tls://nats --database postgres://db
    --backup /backup --ca ${path('middle.pem')} --https-cert ${path('chain')} --https-key ${path('node.key')}`;
  const { isDone, warnings } = runInit([path('setup'), ...flags.split(/\s+/)]);
  expect([isDone, warnings.join('\n')]).toEqual([
    true,
    expect.stringMatching(/a root.*\n.*expired/),
  ]);
});

it.each([
  ['a file, as in release 0.8', (name) => writeFileSync(name, pemOf('root')), true],
  ['the public authorities if it is a folder', (name) => mkdirSync(name), false],
  ['the public authorities if it does not exist', () => undefined, false],
])('takes the name public for %s', (_, create, isPrivate) => {
  const current = mkdtempSync(path('current-'));
  create(join(current, 'public'));
  const setup = { ca: 'former', brokerCa: null, secrets: {} };
  const former = process.cwd();
  process.chdir(current);
  try {
    applySettingFlags(setup as never, { ca: 'public', 'broker-ca': 'public' });
  } finally {
    process.chdir(former);
  }
  expect([setup.ca, setup.brokerCa]).toEqual(
    isPrivate ? [pemOf('root'), pemOf('root')] : [null, 'public'],
  );
});
