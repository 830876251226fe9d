import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { MetadClient, uuidV7 } from '@metad/client';
import { connect } from '@nats-io/transport-node';
import { NatsServer } from '../../test/cluster/process/nats-server.js';
import { LinkProxy } from '../../test/cluster/topology/link-proxy.js';
import { normalizeOutput, parseGuideCommands } from '../../test/fixtures/cli/console-session.js';
import { retryMetactl } from '../../test/fixtures/cli/metactl-retries.js';
import { runMetactl } from '../../test/fixtures/cli/metactl.js';
import { generateFieldKey } from '../../test/fixtures/cluster/field-keys.js';
import { DEFAULT_LAYOUT, TestNode } from '../../test/fixtures/cluster/test-node.js';
import { eventually, patienceMs, pause } from '../../test/fixtures/eventually.js';
import { copyExample } from '../../test/fixtures/example-copy.js';
import { HeldLink } from '../../test/fixtures/held-link.js';
import { filesHolding } from '../../test/fixtures/marked-value.js';
import { describeWith, missingNatsServer } from '../../test/fixtures/needs.js';
import { testPort } from '../../test/fixtures/ports.js';
import { ProcessUnderTest, whileStopped } from '../../test/fixtures/process-under-test.js';

// The verdict rests on the order of events, and not on a clock. The mover releases an epoch when it
// has waited for the routers. A router that uses this epoch for a request which was sent afterwards
// has made a stale read, even though the cell rejects the request.

const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8');

/** Makes the router count a cache's age from its last message, which may have been delayed. */
const PLANTED_BUG = `
import { MetadClient, MetadError } from '@metad/client';
const { cache } = MetadClient.prototype;
MetadClient.prototype.cache = function (kind, { maxStaleMs }) {
  let receivedAt = -Infinity;
  const records = cache.call(this, kind, { onChange: () => (receivedAt = performance.now()) });
  return {
    standing: () => records.standing(),
    get(id) {
      if (performance.now() - receivedAt <= maxStaleMs) return records.get(id);
      throw new MetadError('NO_LEADER', 'the cache is stale');
    },
  };
};
await import('./router.mjs');
`;

it('is quoted word for word in the guide', () => {
  const blocks = read('../../docs/guides/placement.md').match(/(?<=^```(js|yaml)\n).*?(?=^```)/gms);
  const sources = ['kinds/tenants.yaml', 'router.mjs', 'tenants.mjs'].map(read).join('');
  expect(blocks.length).toBeGreaterThan(2);
  const unindented = (text: string) => text.replace(/^ +/gm, '');
  for (const block of blocks) expect(unindented(sources)).toContain(unindented(block));
});

it('does not report a customer as absent before it has loaded, even without maxStaleMs', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'metad-tenant-moves-'));
  copyExample(import.meta.dirname, folder);
  const unbounded = read('router.mjs').replace('{ maxStaleMs, ', '{ ');
  expect(unbounded).not.toBe(read('router.mjs'));
  writeFileSync(join(folder, 'unbounded.mjs'), unbounded);
  const env = { PORT: '0', NATS_URL: `nats://127.0.0.1:${await testPort()}` };
  const router = new ProcessUnderTest(join(folder, 'unbounded.mjs'), [], env);
  try {
    const [, port] = await router.says(/on port (\d+)\n/);
    expect((await fetch(`http://127.0.0.1:${port}/acme`)).status).toBe(503);
  } finally {
    await router.kill();
    rmSync(folder, { recursive: true, force: true });
  }
});

it('lets no second cell adopt a customer whose move was undone', async () => {
  const cells = new ProcessUnderTest(join(import.meta.dirname, 'cells.mjs'), [], { PORT: '0' });
  try {
    const CELLS_URL = `http://127.0.0.1:${(await cells.says(/on port (\d+)\n/))[1]}`;
    Object.assign(process.env, { CELLS_URL });
    const { move, callCell } = await import('./tenants.mjs');
    // Each move finds the first placement, as it would after an undo of the previous move.
    const item = { data: { jurisdiction: 'eu', cell: 'eu-1', epoch: 1 } };
    const undone = {
      query: async () => ({ item }),
      command: async () => ({}),
      waitForReaders: async () => null,
    };
    await callCell('eu-1', 'acme', { action: 'adopt', epoch: 1, count: 0 });
    await move(undone, 'acme', 'eu-2');
    await callCell('eu-2', 'acme', { epoch: 2 });

    await expect(callCell('eu-1', 'acme', { epoch: 1 })).rejects.toThrow('in epoch 1');
    await expect(move(undone, 'acme', 'eu-3')).rejects.toThrow('released the customer to eu-2');
    await move(undone, 'acme', 'eu-2');
    expect(await callCell('eu-2', 'acme', { epoch: 2 })).toEqual({ count: 2 });
  } finally {
    await cells.kill();
  }
});

// The zone has n1, a broker and a router. The majority has n2, n3, a broker and the other routers.
describeWith(missingNatsServer(), 'tenants that move', () => {
  const folder = mkdtempSync(join(tmpdir(), 'metad-tenant-moves-'));
  const cleanups: (() => unknown)[] = [() => rmSync(folder, { recursive: true, force: true })];
  const env = { MAX_STALE_MS: '1000', CELLS_URL: '', PORT: '0' };
  const nodes: Record<string, TestNode> = {};
  const routers: Record<string, { child: ProcessUnderTest; url: string }> = {};
  const brokers: Record<string, string> = {};
  let route: LinkProxy, link: HeldLink, metad: MetadClient, tenants;

  let releasedEpoch = 0;
  let served = 0;
  let staleReads: string[] = [];
  let isLoading = true;
  let loads: Promise<void>[] = [];

  function run(program: string, args: string[], more: object) {
    const child = new ProcessUnderTest(join(folder, program), args, { ...env, ...more });
    cleanups.push(() => child.kill());
    return child;
  }

  const urlOf = async (child: ProcessUnderTest) =>
    `http://127.0.0.1:${(await child.says(/on port (\d+)\n/))[1]}`;

  async function startRouter(name: string, broker: string, program = 'router.mjs') {
    const child = run(program, [], { NATS_URL: broker, CACHE_FILE: join(folder, `${name}.cache`) });
    routers[name] = { child, url: await urlOf(child) };
  }

  function startNode(name: string) {
    nodes[name] = new TestNode(folder, {
      METAD_NODE: name,
      METAD_MEMBERS: 'n1,n2,n3',
      ...DEFAULT_LAYOUT,
      METAD_NODE_SECRET: 'a secret of this test',
      METAD_FIELD_KEYS_FILE: join(folder, 'field.keys'),
      METAD_DATA_DIR: join(folder, name),
      NATS_URL: name === 'n1' ? brokers.zone : brokers.majority,
    });
    return nodes[name].ready();
  }

  const metactl = (...args: string[]) =>
    retryMetactl([...args, '--timeout', String(patienceMs)], (line) =>
      runMetactl(brokers.majority, line),
    );

  /** Sends a request of acme through a router, and records a stale read. */
  async function request(name: string) {
    const released = releasedEpoch;
    const reply = await fetch(`${routers[name].url}/acme`, { method: 'POST' });
    const body = await reply.json();
    if (body.epoch <= released) staleReads.push(name);
    if (reply.ok) served += 1;
    return { status: reply.status, ...body };
  }

  const untilServing = (...names: string[]) =>
    Promise.all(
      names.map((name) =>
        eventually(`${name} serves acme`, async () => (await request(name)).status === 200),
      ),
    );

  /** Moves acme to its other cell. `afterWait` runs as soon as the mover has waited. */
  async function moveAcme(afterWait: () => unknown = () => request('zone')) {
    const { item } = await metad.query('GetPlacement', { customer: 'acme' });
    const target = item.data.cell === 'eu-1' ? 'eu-2' : 'eu-1';
    await tenants.move(metad, 'acme', target, async (cell, customer, query) => {
      if (query.action === 'release') {
        releasedEpoch = query.epoch;
        await afterWait();
      }
      return tenants.callCell(cell, customer, query);
    });
  }

  beforeAll(async () => {
    copyExample(import.meta.dirname, folder);
    writeFileSync(join(folder, 'planted.mjs'), PLANTED_BUG);
    writeFileSync(join(folder, 'field.keys'), `${generateFieldKey().line}\n`);

    const [zonePort, majorityPort] = [await testPort(), await testPort()];
    route = await LinkProxy.listen(zonePort + 2, majorityPort + 1);
    link = await HeldLink.listen(majorityPort);
    cleanups.push(
      () => route.close(),
      () => link.close(),
    );
    const startBroker = async (name: string, clientPort: number, routes: number[]) => {
      // Nothing listens on the advertised port, so neither brokers nor clients can bypass a proxy.
      const advertise = `127.0.0.1:${clientPort + 3}`;
      const cluster = { name: 'metad', port: clientPort + 1, routes, advertise };
      const settings = `client_advertise: "${advertise}"`;
      const broker = await NatsServer.start({
        name,
        directory: folder,
        clientPort,
        cluster,
        settings,
      });
      cleanups.push(() => broker.stop());
      brokers[name] = broker.url;
    };
    await startBroker('majority', majorityPort, []);
    await startBroker('zone', zonePort, [route.port]);
    brokers.distant = `nats://127.0.0.1:${link.port}`;
    cleanups.push(() => Promise.all(Object.values(nodes).map((node) => node.kill())));
    await Promise.all(['n1', 'n2', 'n3'].map(startNode));
    expect(await metactl('kind', 'apply', '-f', join(folder, 'kinds'))).toMatchObject({ code: 0 });

    env.CELLS_URL = await urlOf(run('cells.mjs', [], {}));
    Object.assign(process.env, { CELLS_URL: env.CELLS_URL });
    tenants = await import('./tenants.mjs');
    const options = { namespace: 'prod', timeoutMs: patienceMs };
    metad = await MetadClient.connect({ servers: brokers.majority, ...options });
    cleanups.push(() => metad.close());
    for (const cell of ['eu-1', 'eu-2', 'us-1']) {
      await metad.command('PutCell', { jurisdiction: cell.slice(0, 2), cell, capacity: 2 });
    }
    for (const customer of ['acme', 'globex']) {
      const email = `${customer}@example.com`;
      await tenants.signUp(metad, { customer, residency: 'eu', email, cell: 'eu-1' });
    }
    const names = ['majority', 'zone', 'distant'];
    await Promise.all(names.map((name) => startRouter(name, brokers[name])));
    await untilServing(...names);
    loads = names.map(async (name) => {
      while (isLoading) {
        // A request fails if its router is killed.
        await request(name).catch(() => null);
        await pause(50);
      }
    });
  });

  afterEach(async () => {
    // Jest runs this hook even if the set-up has failed, and each wait would then time out.
    if (loads.length === 0) return;
    route.heal();
    link.heal();
    await untilServing('majority', 'zone', 'distant');
    expect(staleReads.splice(0)).toEqual([]);
  });

  afterAll(async () => {
    isLoading = false;
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
    await Promise.all(loads);
  });

  it('rejects every command that would place a customer outside its residency', async () => {
    const abroad = { customer: 'acme', jurisdiction: 'us', cell: 'us-1' };
    const attempts = [
      ['PutPlacement', { ...abroad, epoch: 1 }],
      ['PatchPlacement', abroad],
      ['PatchPlacement', { customer: 'acme', cell: 'us-1' }],
      ['PatchPlacement', { customer: 'acme', movingTo: 'us-1' }],
      ['PutCustomer', { customer: 'acme', residency: 'us' }],
      ['PutCell', { jurisdiction: 'eu', cell: 'us-1', capacity: 1 }],
      ['DeleteCell', { jurisdiction: 'eu', cell: 'eu-1' }],
    ] as const;
    const violation = { code: 'RULE_VIOLATED' };
    for (const [command, data] of attempts) {
      await expect(metad.command(command, data)).rejects.toMatchObject(violation);
    }
    const replaceCustomer = metad.transaction([
      { command: 'DeleteContact', data: { customer: 'acme', residency: 'eu' } },
      { command: 'DeleteCustomer', data: { customer: 'acme', residency: 'eu' } },
      { command: 'PutCustomer', data: { customer: 'acme', residency: 'us' } },
    ]);
    await expect(replaceCustomer).rejects.toMatchObject(violation);
    // Undo writes with this operation, which is exempt from `immutable`.
    const data = { kind: 'placement', id: 'acme', data: { ...abroad, epoch: 1 } };
    expect(await setRecord(data)).toMatchObject({ error: violation });
    const mover = run('admin.mjs', ['move', 'acme', 'us-1'], { NATS_URL: brokers.majority });
    expect([await mover.exited(), mover.text]).toEqual([1, expect.stringContaining('eu/us-1')]);
  });

  async function admin(operation: string, body: object) {
    const connection = await connect({ servers: brokers.majority });
    try {
      return await eventually(`${operation} has a definite reply`, async () => {
        const reply = await connection.request(
          `metad.v1.admin.n2.${operation}`,
          JSON.stringify(body),
        );
        return reply.json<object>().error?.retryable !== true && reply.json<object>();
      });
    } finally {
      await connection.close();
    }
  }

  const setRecord = (data: object) =>
    admin('record.set', { commandId: uuidV7(Date.now()), namespace: 'prod', data });

  it("stores a customer's e-mail address only as a sealed text", async () => {
    const contacts = metad.kind({ kind: 'contact', key: ['customer', 'residency'] });
    expect((await contacts.get('globex/eu')).data.email).toMatch(/^sealed:/);
    expect((await contacts.reveal('globex/eu')).data.email).toBe('globex@example.com');
    expect(await filesHolding(join(folder, 'n2'), 'globex')).not.toEqual([]);
    expect(await filesHolding(join(folder, 'n2'), 'globex@example.com')).toEqual([]);
  });

  it("keeps a customer's e-mail address out of the audit log", async () => {
    const data = { customer: 'acme', residency: 'eu', email: 'new@example.com' };
    await setRecord({ kind: 'contact', id: 'acme/eu', data });
    const rows = await eventually('the write is audited', async () => {
      const text = JSON.stringify(await admin('audit.list', {}));
      return text.includes('"id":"acme/eu"') && text;
    });
    expect(rows).toContain('"changed":["email"]');
    expect(rows).not.toContain('@example.com');
  });

  it('ends a move into a cell that closes meanwhile, and freezes nobody for a closed cell', async () => {
    const setState = async (state) => {
      for (const cell of ['eu-1', 'eu-2'])
        await metad.command('PatchCell', { jurisdiction: 'eu', cell, state });
    };
    await moveAcme(() => setState('draining'));
    await expect(moveAcme()).rejects.toThrow('the cell takes no new customers');
    await untilServing('majority');
    await setState('active');
  });

  it("runs the README's commands, and then drains a cell as the guide shows", async () => {
    const CELLS_URL = await urlOf(run('cells.mjs', [], {}));
    // A mover that slept for this bound would outlast the test.
    const own = {
      CELLS_URL,
      NATS_URL: brokers.majority,
      METAD_NAMESPACE: 'guide',
      MAX_STALE_MS: '3600000',
    };
    const type = async (line) => {
      const [runner, program, ...args] = line.replace(' -n prod', '').split(' ');
      if (runner === 'npx') {
        const { out, err } = await metactl(...args, '-n', 'guide');
        return out + err;
      }
      const child = run(program, args, own);
      await child.exited();
      return child.text;
    };
    const router = run('router.mjs', [], own);
    const url = await urlOf(router);
    for (const line of read('README.md').match(/(npx metactl cmd|node admin).*/g)) await type(line);
    const comparable = (text) =>
      normalizeOutput(text)
        .replace(/version:? \d+/g, 'version')
        .replaceAll('guide', 'prod');
    const [_export, ...commands] = parseGuideCommands(read('../../docs/guides/placement.md'));
    for (const { command, output } of commands)
      expect([command, comparable(await type(command))]).toEqual([command, comparable(output)]);
    expect(await (await fetch(`${url}/acme`)).json()).toMatchObject({ cell: 'eu-1', epoch: 3 });

    expect(await router.stop()).toBe(0);
    expect((await metad.in('guide').waitForReaders('placement')).covered).toEqual([]);
  });

  it('serves no old cell while a node and a router are killed', async () => {
    await Promise.all([nodes.n3.kill(), routers.distant.child.kill()]);
    await moveAcme(async () => {
      // Whatever the router's file holds is from before the freeze.
      await startRouter('distant', brokers.distant);
      await request('distant');
    });
    await untilServing('majority', 'zone', 'distant');
    await startNode('n3');
  });

  it('serves no old cell while a node is silent', () =>
    whileStopped([nodes.n2.pid], async () => {
      await moveAcme();
      await untilServing('majority', 'zone', 'distant');
    }));

  it('serves nothing in a zone that is cut off', async () => {
    route.misbehave('stall', 'forward');
    await moveAcme();
    await untilServing('majority');
    expect(await request('zone')).toMatchObject({ status: 503 });
  });

  it('serves no old cell from a router that was frozen during the move', async () => {
    // The link keeps the news from the router, so that it wakes up with only the old placement.
    link.hold();
    const { waiting } = await whileStopped([routers.distant.child.pid], async () => {
      await moveAcme();
      return { waiting: request('distant') };
    });
    expect(await waiting).toMatchObject({ status: 503 });
  });

  it('serves no old cell while the link between the zones is slow', async () => {
    route.misbehave('delay', 'forward');
    await moveAcme();
  });

  it('is not misled by a delayed message, unlike a router with a planted bug', async () => {
    await startRouter('planted', brokers.distant, 'planted.mjs');
    let epoch = 1;
    const changeGlobex = () =>
      metad.command('PatchPlacement', { customer: 'globex', epoch: (epoch += 1) });
    // A slow machine can miss the second in which the planted bug shows, and then tries again.
    await eventually('the planted bug is caught', async () => {
      link.heal();
      await eventually('the planted router serves acme', async () => {
        await changeGlobex();
        return (await request('planted')).status === 200;
      });
      await untilServing('distant');
      link.hold();
      await changeGlobex();
      for (let tries = 0; tries < 100 && link.countRecipients('globex') < 2; tries += 1) {
        await pause(20);
      }
      const beforeFreeze = link.length;
      await moveAcme(async () => {
        link.deliver(beforeFreeze);
        for (let count = 0; count < 10; count += 1) {
          await Promise.all([request('planted'), request('distant'), pause(20)]);
        }
      });
      return staleReads.includes('planted');
    });
    staleReads = staleReads.filter((name) => name !== 'planted');
  });

  it('has lost no request, and holds room once for each customer', async () => {
    const before = served;
    const { count } = await eventually('acme is served', async () => {
      const reply = await request('majority');
      return reply.status === 200 && reply;
    });
    expect(count).toBeGreaterThan(before);
    const free = async (cell: string) =>
      (await metad.query('GetCell', { jurisdiction: 'eu', cell })).item.data.free;
    expect((await free('eu-1')) + (await free('eu-2'))).toBe(2);
  });
});
