import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { retryMetactl } from '../../fixtures/cli/metactl-retries.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { describeWith, missingProgram } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

const HEALTH_CHECK = join(import.meta.dirname, '../../../src/cli/bin/health-check.mjs');
/** With this library, a process gets the answer of a kernel that was booted with `ipv6.disable=1`. */
const WITHOUT_IPV6 = `
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
int socket(int family, int type, int protocol) {
  if (family != AF_INET6) return syscall(SYS_socket, family, type, protocol);
  errno = EAFNOSUPPORT;
  return -1;
}`;

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some((one) => one?.address === '::1');

describeWith(hasIpv6 ? missingProgram('gcc') : 'this machine has no address ::1', 'a node', () => {
  let cluster: TestCluster;
  beforeEach(async () => void (cluster = await TestCluster.open({ database: true })));
  afterEach(() => cluster.close());

  async function startOnAllAddresses(more = {}) {
    const tokens = join(cluster.folder, 'tokens.json');
    const token = { name: 'admin', role: 'operator', sha256: 'a'.repeat(64) };
    writeFileSync(tokens, JSON.stringify({ tokens: [token] }), { mode: 0o600 });
    const ports = [await testPort(), await testPort()];
    const env = {
      METAD_HTTP_HOST: '::',
      METAD_HTTP_PORT: String(ports[0]),
      METAD_PROBE_PORT: String(ports[1]),
      METAD_HTTP_TOKENS_FILE: tokens,
      ...more,
    };
    const node = await cluster.launch('n1', { env }).ready();
    await promisify(execFile)(process.execPath, [HEALTH_CHECK], { env });
    const statusesAt = (host: string) =>
      Promise.all(
        ports.map((port) =>
          fetch(`http://${host}:${port}/livez`).then(
            ({ status }) => status,
            ({ cause }) => cause.code,
          ),
        ),
      );
    return { node, statusesAt };
  }

  /** Returns a URL with the address ::1 that leads to the same server. */
  async function overIpv6(url: string) {
    const { host, hostname, port } = new URL(url);
    const relay = createServer((socket) =>
      pipeline(socket, connect(Number(port), hostname), socket, () => undefined),
    );
    await once(relay.listen(0, '::1').unref(), 'listening');
    return url.replace(host, `[::1]:${(relay.address() as AddressInfo).port}`);
  }

  it('serves both families on both ports of ::, and logs an IPv4 client by its own address', async () => {
    const { node, statusesAt } = await startOnAllAddresses();
    expect(await statusesAt('127.0.0.1')).toEqual([200, 200]);
    expect(await statusesAt('[::1]')).toEqual([200, 200]);
    expect((await fetch(`${node.http}/metrics`)).status).toBe(401);
    await node.says(/access refused/);
    expect(node.text).toContain('"address":"127.0.0.1"');
  });

  it('serves IPv4 on :: if the kernel has no IPv6', async () => {
    const library = join(cluster.folder, 'without-ipv6.so');
    execFileSync('gcc', ['-shared', '-fPIC', '-xc', '-o', library, '-'], { input: WITHOUT_IPV6 });
    const { statusesAt } = await startOnAllAddresses({ LD_PRELOAD: library });
    expect(await statusesAt('127.0.0.1')).toEqual([200, 200]);
    expect(await statusesAt('[::1]')).toEqual(['ECONNREFUSED', 'ECONNREFUSED']);
  });

  it('works with IPv6 addresses for itself, the broker and the database, and so does metactl', async () => {
    const env = {
      METAD_HTTP_HOST: '::1',
      NATS_URL: await overIpv6(cluster.broker.url),
      DATABASE_URL: await overIpv6(cluster.database.url),
    };
    const node = await cluster.launch('n1', { env }).ready();
    expect(node.http).toMatch(/^http:\/\/\[::1\]:\d+$/);
    expect((await fetch(`${node.http}/metrics`)).status).toBe(200);
    await cluster.settled();
    const prefix = { METAD_SUBJECT_PREFIX: cluster.broker.prefix };
    const list = await retryMetactl(['list', 'tenants', '--namespace', 'prod'], (args) =>
      runMetactl(env.NATS_URL, args, prefix),
    );
    expect(list).toEqual({ ...list, code: 0 });
  });
});
