import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { Msg } from '@nats-io/transport-node';
import { buildGoProgram, missingGo } from '../../test/cluster/process/go-build.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../test/fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../test/fixtures/eventually.js';
import { describeWith } from '../../test/fixtures/needs.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';

const SEEDED = Array.from({ length: 300 }, (_, at) => `seed-${at % 6}/r${at}`);
const RELAY = `relay-${randomUUID()}`;

let cluster: TestCluster;
let router: Router;
const routers: Router[] = [];
/** Returns what the router receives in place of a reply or watch message, or null to lose it. */
let intercept = (body: any): object | null => body;

/** Passes the routers' requests to the cluster, and everything that comes back to `intercept`. */
function startRelay(): void {
  const subscribe = (subject: string, handle: (message: Msg) => void) =>
    cluster.nats.subscribe(subject, { callback: (_error, message) => handle(message) });
  const divert = (inbox: string) => `_INBOX.${RELAY}.${inbox}`;
  subscribe(`${RELAY}.>`, (message) => {
    const body = message.json<{ inbox?: string }>();
    if (body.inbox) body.inbox = divert(body.inbox);
    const subject = message.subject.replace(RELAY, cluster.broker.prefix);
    const options = message.reply ? { reply: divert(message.reply) } : {};
    cluster.nats.publish(subject, JSON.stringify(body), options);
  });
  // Like a secured cluster, the relay serves only the inboxes of the namespace.
  subscribe(divert('_INBOX.prod.>'), (message) => {
    const body = message.data.length > 0 && intercept(message.json());
    const options = message.reply ? { reply: message.reply } : {};
    const inbox = message.subject.replace(divert(''), '');
    if (body) cluster.nats.publish(inbox, JSON.stringify(body), options);
  });
}

/** Replaces the next message that matches, or loses it. */
function interceptOnce(matches: (body: any) => boolean, replacement: object | null = null): void {
  intercept = (body) => {
    if (!matches(body)) return body;
    intercept = (later) => later;
    return replacement;
  };
}

class Router extends ProcessUnderTest {
  constructor(...flags: string[]) {
    const addresses = ['-nats', cluster.broker.url, '-prefix', RELAY, '-listen', '127.0.0.1:0'];
    // The binary takes the place of Node, and its first flag takes the place of the script.
    super(
      `-timeout=${patienceMs}ms`,
      [...addresses, ...flags],
      {},
      join(cluster.folder, 'go-router'),
    );
    routers.push(this);
  }

  /** Returns the JSON of a successful response, or the status and text of another. */
  async send(method: string, path: string): Promise<any> {
    const [, url] = await this.says(/listening on (\S+)\n/);
    const response = await fetch(`${url}/${path}`, { method });
    return response.ok ? response.json() : `${response.status} ${await response.text()}`;
  }

  async caches(id: string, node: string): Promise<void> {
    await eventually(`${id} is cached on ${node}`, async () => {
      const reply = await this.send('GET', id);
      if (reply.source === 'cache' && reply.node === node) return true;
      throw new Error(`${JSON.stringify(reply)}\n${this.text}`);
    });
  }

  /** The node that serves the latest watch. */
  get watchedNode(): string {
    return [...this.text.matchAll(/watching on (\S+)/g)].at(-1)?.[1] ?? '';
  }
}

async function command(name: string, data: object): Promise<void> {
  const reply = await cluster.request(`cmd.prod.${name}`, { commandId: randomUUID(), data });
  expect(reply.error).toBeUndefined();
}

/** Assigns resources of one tenant in a Batch. */
function assign(ids: string[], node: string, tier = 'gold'): Promise<void> {
  const commands = ids.map((id) => {
    const [tenantId, resourceId] = id.split('/');
    return { command: 'AssignResource', data: { tenantId, resourceId, node, labels: { tier } } };
  });
  return command('Batch', { commands });
}

describeWith(missingGo(), 'the Go router', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 3, partitions: 4, env: DEFAULT_LAYOUT });
    await buildGoProgram(import.meta.dirname, join(cluster.folder, 'go-router'));
    for (let tenant = 0; tenant < 6; tenant += 1) {
      const ids = SEEDED.filter((id) => id.startsWith(`seed-${tenant}/`));
      await assign(ids, 'node-a');
    }
    startRelay();
    await cluster.nats.flush();
    router = new Router('-selector', 'tier=gold');
  });

  afterEach(() => {
    intercept = (body) => body;
  });

  afterAll(async () => {
    await Promise.all(routers.map((one) => one.kill()));
    await cluster.close();
  });

  it('caches a snapshot, and looks up the resources outside its filter', async () => {
    for (const id of SEEDED) await router.caches(id, 'node-a');
    await router.send('PUT', 'acme/plain?to=node-a');
    expect(await router.send('GET', 'acme/plain')).toEqual({ node: 'node-a', source: 'lookup' });
    expect(await router.send('GET', 'acme/missing')).toMatch(/^404 NOT_FOUND/);
  });

  it('applies a Batch of two assignments without suspecting a loss', async () => {
    await assign(['acme/db-1', 'acme/db-2'], 'node-b');
    await router.caches('acme/db-1', 'node-b');
    await router.caches('acme/db-2', 'node-b');
    expect(router.text).not.toContain('lost');
  });

  it('drops a resource that leaves its filter or is released', async () => {
    await assign(['acme/leaves', 'acme/released'], 'node-a');
    await router.caches('acme/leaves', 'node-a');
    await assign(['acme/leaves'], 'node-b', 'silver');
    await command('ReleaseResource', { tenantId: 'acme', resourceId: 'released' });
    await assign(['acme/later'], 'node-a');
    await router.caches('acme/later', 'node-a');
    expect(await router.send('GET', 'acme/leaves')).toEqual({ node: 'node-b', source: 'lookup' });
    expect(await router.send('GET', 'acme/released')).toMatch(/^404 NOT_FOUND/);
  });

  it('bypasses its cache while every node is stale, and leaves its node once another is current', async () => {
    const isPingReply = (body) => body.node !== undefined && body.watchId === undefined;
    const isMarked = (body) => body.event === 'heartbeat' || body.event === 'progress';
    intercept = (body) =>
      isMarked(body) || isPingReply(body) ? { ...body, staleMs: 5_000 } : body;
    await eventually(
      'the router looks the resource up',
      async () => (await router.send('GET', SEEDED[0]!)).source === 'lookup',
    );
    expect(router.text).not.toContain('the node is stale');
    intercept = (body) => (isMarked(body) ? { ...body, staleMs: 5_000 } : body);
    await router.says(/the node is stale/);
    intercept = (body) => body;
    await router.caches(SEEDED[0]!, 'node-a');
  });

  it('gets the first outcome when it retries a command whose reply was lost', async () => {
    await assign(['acme/moved'], 'node-a');
    interceptOnce((body) => 'outcome' in body);
    const move = () => router.send('PUT', 'acme/moved?from=node-a&to=node-b');
    expect(await move()).toMatchObject({ outcome: 'duplicate' });
    await router.caches('acme/moved', 'node-b');
    expect(await move()).toMatch(/^409 PRECONDITION_FAILED/);
  });

  it('reports an unknown outcome if no attempt is answered', async () => {
    intercept = (body) => (body.outcome || body.error ? null : body);
    // The watch outlives this router, and must not receive the changes that later tests intercept.
    const impatient = new Router('-timeout', '200ms', '-selector', 'tier=none');
    expect(await impatient.send('PUT', 'acme/unknown?to=a')).toMatch(/^504 .*outcome is unknown/);
    await impatient.kill();
  });

  it('recovers a lost change at the start of a Batch, at its end, and on its own', async () => {
    const assigned: string[] = [];
    for (const lost of ['start', 'end', 'single']) {
      const since = router.text.length;
      interceptOnce((body) => body.id === `${lost}/${lost}`);
      for (const entry of [['start', 'end'], ['single'], ['later']]) {
        const ids = entry.map((name) => `${lost}/${name}`);
        await assign(ids, 'node-a');
        assigned.push(...ids);
      }
      await router.says(/watching on \S+ from m1/, since);
    }
    for (const id of assigned) await router.caches(id, 'node-a');
  });

  it('repeats a snapshot of which a message was lost', async () => {
    interceptOnce((body) => body.records?.some(({ id }) => id === 'seed-0/r0'));
    const unfiltered = new Router();
    await unfiltered.caches('seed-0/r0', 'node-a');
    await unfiltered.says(/the watch ended: a message was lost/);
    await unfiltered.kill();
  });

  it('answers with lookups while its watch is silent', async () => {
    intercept = (body) => (body.event ? null : body);
    await assign(['seed-2/r2'], 'node-b');
    await router.says(/the node is silent/, router.text.length);
    expect(await router.send('GET', 'seed-2/r2')).toEqual({ node: 'node-b', source: 'lookup' });
  });

  it('takes a new snapshot if its position was compacted', async () => {
    const since = router.text.length;
    const reset = { event: 'reset', reason: 'POSITION_COMPACTED' };
    intercept = (body) => (body.id === 'seed-1/r1' ? reset : body);
    await assign(['seed-1/r1'], 'node-b', 'silver');
    await router.says(/from snapshot/, since);
    await router.caches('seed-0/r0', 'node-a');
    expect(await router.send('GET', 'seed-1/r1')).toEqual({ node: 'node-b', source: 'lookup' });
  });

  it('uses its cache with -max-stale only while confirmations arrive', async () => {
    const bounded = new Router('-max-stale', '1s');
    await bounded.caches('seed-0/r0', 'node-a');
    intercept = (body) => ({ ...body, confirmed: undefined });
    await eventually(
      'the router looks the resource up',
      async () => (await bounded.send('GET', 'seed-0/r0')).source === 'lookup',
    );
    intercept = (body) => body;
    await bounded.caches('seed-0/r0', 'node-a');
    await bounded.kill();
  });

  it('is a named reader until it is stopped', async () => {
    const named = new Router('-reader', 'router', '-instance', 'pod-1');
    const list = async () => (await cluster.admin('_any', 'reader.list', {}))['items'];
    await eventually('the router is current', async () => (await list())[0]?.state === 'current');
    expect(await list()).toMatchObject([
      { reader: 'router', instance: expect.stringMatching(/^pod-1\//) },
    ]);
    expect(await named.stop()).toBe(0);
    expect(await list()).toEqual([]);
  });

  it('exits if its selector is invalid', async () => {
    const invalid = new Router('-selector', 'tier in (');
    expect(await invalid.exited()).toBe(1);
    await invalid.says(/INVALID_ARGUMENT/);
  });

  it('resumes on another node while the node of its watch is frozen', async () => {
    const frozen = router.watchedNode;
    cluster.node(frozen).signal('SIGSTOP');
    try {
      await eventually('the watch has moved', () => router.watchedNode !== frozen);
    } finally {
      cluster.node(frozen).signal('SIGCONT');
    }
    await assign(['seed-0/r0'], 'node-b');
    await router.caches('seed-0/r0', 'node-b');
  });

  it('resumes from its position after the node of its watch is killed', async () => {
    const since = router.text.length;
    const killed = router.watchedNode;
    await cluster.kill(killed);
    const ids = SEEDED.slice(-6);
    await Promise.all(ids.map((id) => router.send('PUT', `${id}?from=node-a&to=node-c`)));
    for (const id of ids) await router.caches(id, 'node-c');
    expect(router.watchedNode).not.toBe(killed);
    expect(router.text.slice(since)).not.toContain('from snapshot');
  });
});
