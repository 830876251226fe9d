/**
 * All modules of docs/guides/server-modules.md in one application, built against the packed server.
 * The nodes have the least privileges in PostgreSQL and use three routed brokers.
 */
import 'reflect-metadata';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { ClientNats } from '@nestjs/microservices';
import { lastValueFrom, timeout } from 'rxjs';
import { NatsServer } from '../../test/cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../test/fixtures/broker/test-broker.js';
import { answerMs, retryUntilFinalReply } from '../../test/fixtures/cluster/replies.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT, type TestNode } from '../../test/fixtures/cluster/test-node.js';
import { eventually } from '../../test/fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../test/fixtures/needs.js';
import { OwnPostgres } from '../../test/fixtures/own-postgres.js';
import {
  installExample,
  installTimeoutMs,
  npmInstall,
  runIn,
  tarballOf,
} from '../../test/fixtures/packages.js';
import { testPort } from '../../test/fixtures/ports.js';
import { whileStopped } from '../../test/fixtures/process-under-test.js';
import { execute } from '../../test/fixtures/test-database.js';

const read = (...path: string[]) => readFileSync(join(...path), 'utf8');

it('has every file as the manual shows it, and loads every module', () => {
  const guide = read(import.meta.dirname, '../../docs/guides/server-modules.md');
  const listings = [...guide.matchAll(/```ts\n\/\/ (\S+)\n(.*?)```/gs)];
  expect(listings).toHaveLength(guide.split('```ts').length - 1);
  for (const [, path, text] of listings) expect(text).toBe(read(import.meta.dirname, path!));
  // The manual shows some modules, and links to the others.
  const modules = [...guide.matchAll(/(?:\/\/ |event-handlers\/)(src\/\w+\.module\.ts)/g)].map(
    ([, path]) => /(?<=export class )\w+Module/.exec(read(import.meta.dirname, path!))![0],
  );
  expect(read(import.meta.dirname, 'src/main.ts')).toContain(`[${modules.join(', ')}]`);
});

describeWith(missingNatsServer() ?? missingPostgres(), 'the modules of the guide', () => {
  const TENANTS = Array.from({ length: 12 }, (_, at) => `tenant-${at}`);
  const brokers: NatsServer[] = [];
  const processes = new Set<TestNode>();
  /** The targets of the assignments so far. Each round moves every resource to a new target. */
  const rounds: string[] = [];
  let folder: string;
  let cluster: TestCluster;

  function runSchemaScript(...flags: string[]) {
    const args = ['schema', 'print', '--schema', 'metad', '--role', 'metad_node', ...flags];
    return execute(cluster.database.url, runIn(folder, 'node_modules/.bin/metad', args));
  }

  beforeAll(async () => {
    folder = await installExample('event-handlers');
    runIn(folder, 'npm', ['run', '--silent', 'build']);
    const port = await testPort();
    const routes = [port + 3, port + 4, port + 5];
    for (const [at, routePort] of routes.entries()) {
      const options = { name: `broker-${at}`, directory: folder, clientPort: port + at };
      const routing = { name: 'guide', port: routePort, routes };
      brokers.push(await NatsServer.start({ ...options, cluster: routing }));
    }
    const database = await OwnPostgres.start();
    const login = { username: 'metad_node', password: 'a-password' };
    cluster = await TestCluster.open({
      nodes: 3,
      partitions: 3,
      database,
      // The test's own connection uses the first broker, which never fails.
      broker: { url: brokers[0]!.url, ...DEFAULT_NAMES, close: async () => undefined },
      program: join(folder, 'dist/main.js'),
      env: {
        ...DEFAULT_LAYOUT,
        DATABASE_URL: Object.assign(new URL(database.url), login).href,
        MOVES_FILE: join(folder, 'moves.log'),
        ASSIGNMENTS_DIR: join(folder, 'assignments'),
      },
    });
    await execute(database.url, `CREATE ROLE metad_node LOGIN PASSWORD '${login.password}'`);
    await runSchemaScript();
    for (const [at, name] of cluster.nodes.entries()) {
      processes.add(cluster.launch(name, { env: { NATS_URL: brokers[at]!.url } }));
    }
    await cluster.ready(...cluster.nodes);
    await cluster.settled();
  }, installTimeoutMs);

  afterAll(async () => {
    await cluster?.close();
    await Promise.all(brokers.map((broker) => broker.stop()));
    if (folder) rmSync(folder, { recursive: true, force: true });
  });

  /** Retries early, because a frozen process never answers the requests that it is sent. */
  function send(command: string, data: object) {
    const body = { commandId: randomUUID(), data };
    return retryUntilFinalReply(command, () =>
      cluster.requestOnce(`cmd.prod.${command}`, body, 3_000),
    );
  }

  async function writeRound(node: string) {
    rounds.push(node);
    const replies = await Promise.all([
      ...TENANTS.map((tenantId) => send('AssignResource', { tenantId, resourceId: 'db', node })),
      ...TENANTS.map((tenant) =>
        send('PlaceTenant', { tenantId: `${tenant}-${node}`, cell: 'eu' }),
      ),
    ]);
    expect(replies.filter(({ error }) => error)).toEqual([]);
  }

  async function countOverHttp(node: string, asked = 'n1') {
    const response = await fetch(`${cluster.httpOf(asked)}/assignments/count`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ node }),
    });
    return Number(await response.text());
  }

  const counted = (node: string, asked?: string) =>
    eventually(
      `the assignments to ${node} are counted`,
      async () => (await countOverHttp(node, asked)) >= TENANTS.length,
    );

  it('share one copy of Nest with the server in a new project', async () => {
    // `installExample` starts from an installation of the server, which would hide a second copy.
    const project = join(cluster.folder, 'new-project');
    mkdirSync(project);
    cpSync(join(import.meta.dirname, 'package.json'), join(project, 'package.json'));
    npmInstall(project, '--package-lock-only', await tarballOf('server'));
    const { packages } = JSON.parse(read(project, 'package-lock.json')) as { packages: object };
    const shared = Object.keys(packages).filter((path) =>
      /\/(@nestjs\/[^/]+|rxjs|reflect-metadata)$/.test(path),
    );
    expect(shared).toContain('node_modules/@nestjs/common');
    expect(shared.filter((path) => path.includes('/node_modules/'))).toEqual([]);
  });

  it("reject a command with the guard's exception", async () => {
    const { error } = await send('PlaceTenant', { tenantId: 'acme', cell: 'legacy' });
    expect(error).toMatchObject({ code: 'FORBIDDEN', message: 'the cell legacy is closed' });
  });

  it.each(['Batch', 'Transaction'])("reject a %s with the guard's exception", async (name) => {
    const step = { command: 'PlaceTenant', data: { tenantId: 'acme', cell: 'legacy' } };
    const { error } = await send(name, { commands: [step] });
    expect(error).toMatchObject({ code: 'FORBIDDEN', message: 'the cell legacy is closed' });
  });

  it('receive events with the least privileges', async () => {
    await writeRound('first');
    await counted('first');
  });

  it('make the node unready while the cursor table is missing, and name the remedy', async () => {
    const readiness = () => fetch(`${cluster.httpOf('n1')}/readyz`);
    await cluster.rows('n1', 'DROP TABLE _event_cursor');
    await eventually('the probe fails', async () => {
      const response = await readiness();
      return (await response.text()).includes('schema print --upgrade') && !response.ok;
    });
    await runSchemaScript('--upgrade');
    await eventually('the probe passes', async () => (await readiness()).ok);
    await writeRound('upgraded');
    await counted('upgraded');
  });

  it('count what the history holds after nodes and a broker are killed and frozen', async () => {
    const otherThan = (name: string) => cluster.nodes.find((other) => other !== name);

    await writeRound('before-freeze');
    await whileStopped([brokers[2]!.pid], () => writeRound('broker-frozen'));
    await Promise.all([writeRound('broker-killed'), brokers[1]!.restart(500)]);

    const killed = await cluster.busiest();
    await Promise.all([writeRound('node-killed'), cluster.kill(killed)]);
    await counted('node-killed', otherThan(killed));
    await cluster.start(killed);
    processes.add(cluster.node(killed));

    const frozen = await cluster.busiest();
    await whileStopped([cluster.node(frozen).pid], async () => {
      await writeRound('node-frozen');
      await counted('node-frozen', otherThan(frozen));
    });

    await writeRound('last');
    await counted('last');
    await cluster.settled();
    const history = await cluster.rows(
      'n1',
      `SELECT record ->> 'node' AS node, count(*)::int FROM history
       WHERE type = 'ResourceAssigned' GROUP BY 1`,
    );
    expect(history).toHaveLength(rounds.length);
    const client = new ClientNats({ servers: [cluster.broker.url] });
    try {
      for (const { node, count } of history) {
        const overNats = await eventually('a node answers', () =>
          lastValueFrom(client.send<number>('assignments.count', { node }).pipe(timeout(answerMs))),
        );
        const overHttp = await countOverHttp(node as string);
        expect({ node, overHttp, overNats }).toEqual({ node, overHttp: count, overNats: count });
      }
    } finally {
      await client.close();
    }

    // These two modules are not idempotent, so a failure may repeat their last events.
    const moves = TENANTS.flatMap((tenant) =>
      rounds.slice(1).map((node, at) => `${tenant}/db moved from ${rounds[at]} to ${node}`),
    );
    const placed = await cluster.rows(
      'n1',
      "SELECT record_id FROM change WHERE type = 'TenantPlaced'",
    );
    await eventually('every move is announced and every tenant is welcomed', () => {
      expect(new Set(read(folder, 'moves.log').trim().split('\n'))).toEqual(new Set(moves));
      const welcomed = [...processes].flatMap(
        ({ text }) => text.match(/(?<=welcome, )[^"]+/g) ?? [],
      );
      expect(new Set(welcomed)).toEqual(new Set(placed.map((row) => row['record_id'])));
      return true;
    });
  });
});
