import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { join } from 'node:path';
import { afterEach, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { describeWith, missingProgram } from '../../fixtures/needs.js';
import { issueCertificate } from '../../fixtures/secured/dated-certificates.js';

let cluster: TestCluster;
afterEach(() => cluster.close());

/**
 * HTTP clients that never retry, behind a balancer like a Kubernetes Service: a new connection goes
 * to one of `ports`, and an open connection stays with its node.
 */
class BalancedClients {
  readonly ports = new Set<number>();
  readonly failures: string[] = [];
  private rounds = 0;
  private connections = 0;
  private isStopped = false;
  private running: Promise<void>[] = [];

  constructor(
    private readonly protocol: typeof http | typeof https,
    private readonly ca: string | undefined,
  ) {}

  /** Resolves with the status and the body, or with the connection's error. */
  send(options: https.RequestOptions, body?: object): Promise<string> {
    return new Promise((resolve) => {
      const headers = { 'Content-Type': 'application/json' };
      const method = body ? 'POST' : 'GET';
      const all = { host: '127.0.0.1', ca: this.ca, method, headers, agent: false, ...options };
      const sent = this.protocol.request(all, (response) => {
        response.toArray().then(
          (chunks) => resolve(`${response.statusCode} ${Buffer.concat(chunks).toString()}`),
          (error) => resolve(String(error)),
        );
      });
      sent.on('error', (error) => resolve(String(error))).end(JSON.stringify(body));
    });
  }

  start(): void {
    this.running = [true, true, true, false].map((keepAlive) => this.run(keepAlive));
  }

  async waitForRounds(count: number): Promise<void> {
    const wanted = this.rounds + count;
    await eventually('the clients go on', () => this.rounds >= wanted);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.running);
  }

  private async run(keepAlive: boolean): Promise<void> {
    const agent = new this.protocol.Agent({ keepAlive });
    const connect = agent.createConnection.bind(agent);
    agent.createConnection = (options) => {
      this.connections += 1;
      return connect({ ...options, port: [...this.ports][this.connections % this.ports.size] });
    };
    while (!this.isStopped) {
      const tenantId = randomUUID();
      for (const [path, body] of Object.entries({
        'commands/prod/PlaceTenant': { commandId: randomUUID(), data: { tenantId, cell: 'c1' } },
        'queries/prod/GetTenant': { params: { tenantId } },
        'queries/prod/ListTenants': { limit: 1 },
      })) {
        const answer = await this.send({ agent, path: `/api/v1/${path}` }, body);
        if (!answer.startsWith('200 ')) this.failures.push(`${path}: ${answer}`);
      }
      this.rounds += 1;
      await pause(40);
    }
    agent.destroy();
  }
}

describeWith(missingProgram('openssl'), 'a rolling restart with a stop delay', () => {
  it.each(['http', 'https'])('fails no request of clients that use %s', async (scheme) => {
    const issuer = scheme === 'https' ? issueCertificate('authority') : undefined;
    const tls = issuer && issueCertificate('metad', { issuer });
    const env: NodeJS.ProcessEnv = { METAD_STOP_DELAY: '3s' };
    cluster = await TestCluster.open({ nodes: 3, database: true, env });
    for (const [name, text] of Object.entries(tls ?? {})) {
      env[`METAD_HTTP_TLS_${name.toUpperCase()}`] = join(cluster.folder, name);
      writeFileSync(join(cluster.folder, name), text);
    }
    await cluster.start(...cluster.nodes);
    await cluster.settled();
    const clients = new BalancedClients(tls ? https : http, issuer?.cert);
    const portOf = (name: string): number => Number(new URL(cluster.httpOf(name)).port);
    for (const name of cluster.nodes) clients.ports.add(portOf(name));
    clients.start();
    try {
      await clients.waitForRounds(8);
      for (const name of cluster.nodes) {
        const node = cluster.node(name);
        const port = portOf(name);
        node.signal('SIGTERM');
        await node.says(/"msg":"stopping"/);
        expect(await clients.send({ port, path: '/readyz' })).toMatch(/^503 .*serving: stopping/s);
        expect(await clients.send({ port, path: '/livez' })).toBe('200 ok\n');
        await clients.waitForRounds(4);
        clients.ports.delete(port);
        expect(await node.exited()).toBe(0);

        await cluster.start(name);
        const list = { port: portOf(name), path: '/api/v1/queries/prod/ListTenants' };
        expect(await clients.send(list, { limit: 1 })).toMatch(/^200 /);
        clients.ports.add(portOf(name));
        await clients.waitForRounds(8);
      }
    } finally {
      await clients.stop();
    }
    expect(clients.failures).toEqual([]);
  });
});
