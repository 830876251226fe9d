import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { connect } from '@nats-io/transport-node';
import { systemClock } from '@metad/wire';
import { TestRequest } from '../../../src/transport/testing/test-request.js';
import { FakeWatchLog } from '../../../src/watch/testing/fake-watch-log.js';
import { WatchTestNode } from '../../../src/watch/testing/watched-node.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { samplePermissions } from '../../fixtures/secured/sample-configuration.js';

// A real broker enforces the router role of deploy/nats/metad.conf, with one mistake at a time. A
// node's watch service runs in this process over a fake log, so that the test can skip its waits.

const SUBJECT = 'metad.v1.watch.acme.tenant';
const ROLE = samplePermissions('user: "router"').replace('.placement', '.tenant');
const WITHOUT_RESPONSES = ROLE.replace(/allow_responses.*/, '');
const WITHOUT_SUBJECT = ROLE.replace(`"${SUBJECT}",`, '');
const WITHOUT_INBOX = ROLE.replace('_INBOX.acme.router', '_INBOX.acme.other');

/** Timers run at five times their speed, which shortens the backoff and the wait for a reply. */
const fastClock = {
  now: () => Date.now() * 5,
  monotonic: () => performance.now() * 5,
  after: (ms, callback) => systemClock.after(ms / 5, callback),
};

const log = new FakeWatchLog(1);
const stage = new WatchTestNode(log);
const cleanups: (() => unknown)[] = [];
const clients: MetadClient[] = [];
let folder: string;
let broker: NatsServer;
let reloads = 0;
let epoch = 0;

const writeUsers = (role: string, password = 'right') =>
  writeFileSync(
    join(folder, 'users.conf'),
    `authorization { users = [
      { user: node, password: node }
      { user: router, password: ${password}, permissions: ${role} }
    ] }\n`,
  );

async function configure(role: string, password?: string) {
  writeUsers(role, password);
  broker.signal('SIGHUP');
  reloads += 1;
  await eventually('the broker has reloaded its configuration', () => {
    const text = readFileSync(join(folder, 'nats.log'), 'utf8');
    return text.split('Reloaded server configuration').length > reloads;
  });
}

function write(count = 1) {
  for (let left = count; left > 0; left -= 1) {
    const value = { tenantId: 'acme', epoch: (epoch += 1) };
    log.append(1, { kind: 'tenant', namespace: 'acme', key: 'acme', value });
  }
}

/** Lets the node send its progress messages, and reset the watches that have stalled for `ms`. */
function skip(ms: number) {
  stage.now += ms;
  stage.sessions.sweep();
}

async function startRouter(clientOptions: object = {}) {
  const warnings: string[] = [];
  const client = await MetadClient.connect({
    servers: broker.url,
    nats: { user: 'router', pass: 'right' },
    namespace: 'acme',
    watchKinds: true,
    inboxPrefix: '_INBOX.acme.router',
    onWarning: ({ code, message }) => warnings.push(`${code} ${message}`),
    ...clientOptions,
  });
  clients.push(client);
  const warned = (pattern: RegExp) =>
    eventually(`a warning matches ${pattern}`, () => warnings.some((one) => pattern.test(one)));
  return { client, warnings, warned };
}

const untilCurrent = (cache) =>
  eventually('the cache is live and has the last write', () => {
    skip(4_000);
    return (
      cache.standing().live && cache.standing().ready && cache.get('acme').data.epoch === epoch
    );
  });

describeWith(missingNatsServer(), 'a cache that the broker denies', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-denied-'));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    writeUsers(ROLE);
    const options = { name: 'nats', directory: folder, clientPort: await testPort() };
    broker = await NatsServer.start({ ...options, settings: 'include users.conf' });
    cleanups.push(() => broker.stop());
    const connection = await connect({ servers: broker.url, user: 'node', pass: 'node' });
    cleanups.push(() => connection.close());
    const service = stage.createService({}, stage.createDelivery(connection));
    service.start();
    cleanups.push(() => service.stop());
    connection.subscribe(SUBJECT, {
      callback: (_error, message) =>
        void service
          .openOrClose(new TestRequest(['acme', 'tenant'], message.data))
          .catch((error) => error.toBody())
          .then((reply) => connection.isClosed() || message.respond(JSON.stringify(reply))),
    });
    await connection.flush();
    write();
  });

  afterEach(async () => {
    for (const client of clients.splice(0)) await client.close();
    await configure(ROLE);
  });

  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it('has no warning with the documented role, even after a burst', async () => {
    const { client, warnings } = await startRouter();
    const cache = client.cache('tenant');
    await cache.ready();
    write(6_000);
    await eventually('the cache has the burst', () => cache.get('acme')?.data.epoch === epoch);
    await untilCurrent(cache);
    expect(warnings).toEqual([]);
  });

  it('names the inbox and inboxPrefix, and loads once the inbox is allowed', async () => {
    const { client, warnings, warned } = await startRouter({
      inboxPrefix: undefined,
      clock: fastClock,
    });
    const cache = client.cache('tenant');
    await warned(/^BROKER_DENIED .* subscription to _INBOX\.acme\.metad.* inboxPrefix/);
    await configure(ROLE.replace('_INBOX.acme.router', '_INBOX.acme'));
    await cache.ready();
    expect(warnings).toHaveLength(1);
  });

  it('names the inbox of a call', async () => {
    const { client, warned } = await startRouter({ inboxPrefix: undefined, routing: 'any' });
    const call = client.query('GetPlacement', { customer: 'acme' }, { timeoutMs: 100 });
    await expect(call).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    await warned(/subscription to _INBOX\.acme\.metad.* inboxPrefix/);
  });

  it('is not live after it has lost its inbox, until the inbox is allowed again', async () => {
    const { client, warned } = await startRouter();
    const cache = client.cache('tenant');
    await cache.ready();
    await configure(WITHOUT_INBOX);
    await warned(/subscription to _INBOX\.acme\.router\.metad/);
    write();
    await eventually('the cache is not live', () => !cache.standing().live);
    await configure(ROLE);
    await untilCurrent(cache);
  });

  it('names allow_responses, and is not live until it can acknowledge again', async () => {
    await configure(WITHOUT_RESPONSES);
    const { client, warnings, warned } = await startRouter();
    const liveAtChanges: boolean[] = [];
    const cache = client.cache('tenant', {
      onChange: () => liveAtChanges.push(cache.standing().live),
    });
    await cache.ready();
    await warned(/^BROKER_DENIED .* publishing to _INBOX\..* allow_responses/);
    // The flow-control window holds about 2,300 of these changes.
    write(10_000);
    await eventually('the first window has arrived', () => liveAtChanges.length >= 2_000);
    skip(15_000);
    await eventually('the watch has resumed', () => liveAtChanges.length >= 4_000);
    expect(cache.get('acme')?.data.epoch).toBeLessThan(epoch);
    expect([...liveAtChanges, cache.standing().live]).not.toContain(true);
    await configure(ROLE);
    await untilCurrent(cache);
    expect(warnings).toHaveLength(1);
  });

  it('outlives a denied subject', async () => {
    const { client, warned } = await startRouter();
    const errors: unknown[] = [];
    const onError = (error) => errors.push(error.code);
    const retrying = client.cache('tenant', { onError });
    await retrying.ready();
    await configure(WITHOUT_SUBJECT);
    stage.sessions.stop();
    await warned(/^BROKER_DENIED .* publishing to metad\.v1\.watch\.acme\.tenant,/);
    expect([retrying.standing().live, retrying.size]).toEqual([false, 1]);
    write();
    await configure(ROLE);
    await untilCurrent(retrying);
    expect(errors).toEqual([]);
  });

  it('names watchKinds if only the subject of the kind is allowed', async () => {
    const { client, warned } = await startRouter({ watchKinds: false });
    client.cache('tenant');
    await warned(/publishing to metad\.v1\.watch\.acme,.* watchKinds/);
  });

  it('names a rejected login, and loads once the login is accepted', async () => {
    await configure(ROLE, 'wrong');
    const { client, warned } = await startRouter({ waitForConnection: false, clock: fastClock });
    const cache = client.cache('tenant');
    await warned(/^BROKER_DENIED the broker denied the login/);
    await configure(ROLE);
    await cache.ready();
  });
});
