import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { createInbox } from '@nats-io/transport-node';
import { Client } from 'pg';
import { startBroker } from '../../../tools/dev-cluster/index.js';
import { eventually } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { testPort } from '../../fixtures/ports.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';
import { execute } from '../../fixtures/test-database.js';

// Stops a node that has clients on every interface: keep-alive HTTP connections, event streams and
// watches. No client may keep the node running, and none may get a reply after it has stopped.

/** Time allowed for exit: well below the 65 s idle timeout, and ample for a busy machine. */
const endMsMax = 45_000;

let cluster: TestCluster;
let node: TestNode;

beforeEach(async () => {
  cluster = await TestCluster.open();
});

afterEach(() => cluster.close());

const start = (env: NodeJS.ProcessEnv = {}): Promise<TestNode> =>
  cluster.launch('n1', { env }).ready();

interface Answer {
  /** HTTP status, or the code of the connection error. */
  readonly status: number | string;
  /** True if the connection was reused, so it may have closed just as the request was sent. */
  readonly reused: boolean;
}

/** Sends POST requests over keep-alive connections, and reports the status or the error. */
class KeptAlive {
  private readonly agent = new Agent({ keepAlive: true, maxSockets: 8 });

  constructor(private readonly http: string) {}

  post(path: string, body: object): Promise<Answer> {
    return new Promise((resolve) => {
      const headers = { 'Content-Type': 'application/json' };
      const options = { method: 'POST', agent: this.agent, headers };
      const sent = request(`${this.http}/api/v1/${path}`, options, (response) => {
        response.resume();
        const { statusCode: status = 0 } = response;
        response.on('close', () => resolve({ status, reused: sent.reusedSocket }));
      });
      sent.on('error', ({ code = '' }: NodeJS.ErrnoException) =>
        resolve({ status: code, reused: sent.reusedSocket }),
      );
      sent.end(JSON.stringify(body));
    });
  }

  command(): Promise<Answer> {
    const data = { tenantId: 'acme', resourceId: randomUUID(), node: 'node-a' };
    return this.post('commands/prod/AssignResource', { commandId: randomUUID(), data });
  }

  close(): void {
    this.agent.destroy();
  }
}

/** Opens a stream of events and reads it until it ends. */
async function readStream(url: string): Promise<{ text: string; ended: Promise<void> }> {
  const response = await fetch(url);
  const seen = { text: '', ended: Promise.resolve() };
  seen.ended = (async () => {
    try {
      const decoder = new TextDecoder();
      for await (const chunk of response.body ?? []) seen.text += decoder.decode(chunk);
    } catch {
      seen.text += '(cut off)';
    }
  })();
  return seen;
}

/** Waits for the node to exit, and sends SIGKILL if it takes longer than `endMsMax`. */
async function exitOf(): Promise<number | string | null> {
  const timer = setTimeout(() => node.signal('SIGKILL'), endMsMax);
  const code = await node.exited();
  clearTimeout(timer);
  return code;
}

describe('a node that is stopped', () => {
  it('answers the requests that it accepted, closes every stream, and exits', async () => {
    node = await start();
    const client = new KeptAlive(node.http);
    const answers: Answer[] = [];
    let over = false;
    const asking = Array.from({ length: 8 }, async () => {
      while (!over) {
        const answer = await client.command();
        answers.push(answer);
        if (answer.status === 'ECONNREFUSED') return;
      }
    });
    const inbox = createInbox();
    const messages: string[] = [];
    cluster.nats.subscribe(inbox, {
      callback: (_error, message) => {
        messages.push(message.string());
        message.respond();
      },
    });
    const open = { watchId: 'w1', filter: {}, inbox };
    await cluster.nats.request(`${cluster.broker.prefix}.watch.prod`, JSON.stringify(open));
    const watch = await readStream(`${node.http}/api/v1/watch/prod`);
    const dashboard = await readStream(`${node.http}/api/v1/admin/dashboard/stream`);
    await eventually('commands are answered', () => answers.length > 100);

    node.signal('SIGTERM');
    await node.says(/"msg":"stopped"/);
    expect((await client.command()).status).toBe('ECONNREFUSED');
    expect(await exitOf()).toBe(0);
    over = true;
    await Promise.all([...asking, watch.ended, dashboard.ended]);
    client.close();

    // The node never accepted a request that was in transit on a closing connection, nor one on a
    // connection that the kernel opened after the process had stopped accepting.
    const lost = answers.filter(({ status, reused }) => typeof status === 'string' && !reused);
    const reasons = new Set(lost.map(({ status }) => status));
    reasons.delete('ECONNRESET');
    expect(reasons).toEqual(new Set(['ECONNREFUSED']));
    expect(watch.text).toContain('NODE_STOPPING');
    expect(dashboard.text).toContain('event: closing');
    expect(messages.at(-1)).toContain('NODE_STOPPING');
  });

  it('exits at a second signal during its stop delay', async () => {
    node = await start({ METAD_STOP_DELAY: '30s' });
    node.signal('SIGTERM');
    await node.says(/serving until the stop delay has passed/);
    const client = new KeptAlive(node.http);
    for (let sent = 0; sent < 2; sent += 1)
      expect(await client.command()).toEqual({ status: 200, reused: false });
    node.signal('SIGTERM');
    expect(await exitOf()).toBe(130);
  });

  it('does not delay its stop while it is starting', async () => {
    node = cluster.launch('n1', { members: ['n1', 'n2'], env: { METAD_STOP_DELAY: '30s' } });
    await node.says(/waiting to join the cluster/);
    node.signal('SIGTERM');
    expect(await exitOf()).toBe(0);
    expect(node.text).not.toContain('stop delay');
  });

  it('exits even while the broker is unreachable', async () => {
    const own = await startBroker({ port: await testPort() });
    node = await start({ NATS_URL: own.url });
    await own.close();
    await node.says(/broker connection lost/);
    node.signal('SIGTERM');
    expect(await exitOf()).toBe(0);
  });
});

describe('a node whose database hangs', () => {
  let postgres: OwnPostgres;
  beforeEach(async () => {
    postgres = await OwnPostgres.start();
    node = await start({ DATABASE_URL: postgres.url });
    const isFilled = () => execute(postgres.url, 'SELECT FROM metad.checkpoint');
    await eventually('its tables', async () => (await isFilled()).length > 0);
  });
  afterEach(() => postgres.close());

  const post = (path: string, body: object): Promise<unknown> =>
    fetch(`${node.http}/api/v1/${path}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
    }).catch(() => undefined);

  /** Gives the node a row to write and list queries that block on the database. */
  const keepBusy = async (): Promise<void> => {
    const data = { tenantId: 'acme', cell: 'c' };
    await post('commands/prod/PlaceTenant', { commandId: randomUUID(), data });
    for (let asked = 0; asked < 4; asked += 1) void post('queries/prod/ListTenants', {});
  };

  it('exits while all PostgreSQL processes are suspended', async () => {
    await whileStopped(postgres.processes(), async () => {
      await keepBusy();
      node.signal('SIGTERM');
      expect(await exitOf()).toBe(0);
    });
  });

  it('exits while another session locks the tables that it writes', async () => {
    const other = new Client({ connectionString: postgres.url });
    await other.connect();
    await other.query('BEGIN; LOCK TABLE metad.projection_checkpoint, metad.audit');
    await keepBusy();
    node.signal('SIGTERM');
    expect(await exitOf()).toBe(0);
    await other.end();
  });
});

/** Returns a Node option that preloads a module which makes fdatasync fail once `file` exists. */
const failingSync = (file: string): string => {
  const source = `import fs from 'node:fs';
    import { syncBuiltinESMExports } from 'node:module';
    const { fdatasync } = fs;
    fs.fdatasync = (descriptor, callback) => fs.existsSync(${JSON.stringify(file)})
      ? process.nextTick(callback, Object.assign(new Error('EIO: i/o error'), { code: 'EIO' }))
      : fdatasync(descriptor, callback);
    syncBuiltinESMExports();`;
  return `--import=data:text/javascript,${encodeURIComponent(source)}`;
};

describe('a node whose log fails', () => {
  it('ends its stop delay, and exits without a drain', async () => {
    const broken = join(cluster.folder, 'broken');
    node = await start({ NODE_OPTIONS: failingSync(broken), METAD_STOP_DELAY: '30s' });
    node.signal('SIGTERM');
    await node.says(/serving until the stop delay has passed/);
    writeFileSync(broken, '');
    await new KeptAlive(node.http).command();
    expect(await exitOf()).toBe(1);
    expect(node.text).not.toContain('"msg":"drained"');
  });

  it('stops serving immediately and exits', async () => {
    const broken = join(cluster.folder, 'broken');
    node = await start({ NODE_OPTIONS: failingSync(broken) });
    const client = new KeptAlive(node.http);
    const params = { tenantId: 'acme' };
    const look = () => client.post('queries/prod/GetTenant', { params, consistency: 'any' });
    const place = { commandId: randomUUID(), data: { tenantId: 'acme', cell: 'c1' } };
    expect((await client.post('commands/prod/PlaceTenant', place)).status).toBe(200);
    expect((await look()).status).toBe(200);
    const stream = await readStream(`${node.http}/api/v1/watch/prod`);

    writeFileSync(broken, '');
    const last = client.command();
    await node.says(/stopping this node after a fatal error/);
    const after: (number | string)[] = [];
    let over = false;
    const asking = Array.from({ length: 4 }, async () => {
      while (!over) after.push((await look()).status);
    });
    const subject = `${cluster.broker.prefix}.query.prod.GetTenant`;
    const body = JSON.stringify({ params, consistency: 'any' });
    const askingNats = (async () => {
      while (!over) {
        const reply = await cluster.nats.request(subject, body).catch(() => null);
        if (reply !== null) after.push(reply.headers?.get('Nats-Service-Error-Code') ?? 200);
      }
    })();
    expect(await exitOf()).toBe(1);
    over = true;
    await Promise.all([...asking, askingNats]);
    await stream.ended;
    client.close();
    expect((await last).status).toBe(504);
    expect(after.filter((status) => status === 200)).toEqual([]);
  });
});
