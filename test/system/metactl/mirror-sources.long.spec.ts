import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { ConsulSource } from '@metad/metactl/mirror/consul-source.js';
import { EtcdSource } from '@metad/metactl/mirror/etcd-source.js';
import type { SourceKeyValueBatch, KeyValueStoreSource } from '@metad/metactl/mirror/key-source.js';
import { eventually } from '../../fixtures/eventually.js';
import {
  missingKeyStores,
  pathWithKeyStores,
  startConsul,
  startEtcd,
  type KeyStore,
} from '../../fixtures/key-stores.js';
import { MirrorTarget } from '../../fixtures/mirror-target.js';
import { describeWith } from '../../fixtures/needs.js';

// The mirror against a real Consul and a real etcd, with the in-memory double as the cluster.

const RULES = [
  { keys: 'tenants/{tenantId}', put: 'PlaceTenant', remove: 'EvictTenant', fields: { cell: '.' } },
];

let folder: string;
let searchPath: string;
const cleanups: (() => unknown)[] = [];

async function started(start: typeof startConsul, rootToken?: string) {
  const store = await start(searchPath, mkdtempSync(join(folder, 'store-')), rootToken);
  cleanups.push(() => store.stop());
  return store;
}

/** Starts an HTTP server and resolves with its URL. */
async function serve(handle: (request: IncomingMessage, response: ServerResponse) => unknown) {
  const server = createServer((request, response) => {
    Promise.resolve(handle(request, response)).catch(() => response.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanups.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A proxy that sends each GET to the URL that `route` returns for its path. */
const proxy = (route: (path: string) => string) =>
  serve(async (request, response) => {
    const reply = await fetch(route(request.url ?? ''));
    const headers = [...reply.headers].filter(([name]) => name.startsWith('x-consul'));
    response.writeHead(reply.status, Object.fromEntries(headers)).end(await reply.text());
  });

/** Mirrored tenants, and a state file that is kept from one run to the next. */
class Target {
  standing = '';
  private readonly target = new MirrorTarget();

  constructor() {
    cleanups.push(() => this.target.close());
  }

  async mirror(
    source: KeyValueStoreSource,
    { signal = new AbortController().signal, isOnce = true, allowMassDelete = false } = {},
  ) {
    const onBatch = (at: string) => void (this.standing = at);
    const mirror = await this.target.open(RULES, { onBatch, allowMassDelete });
    await mirror.run(source, signal, isOnce);
  }

  async names() {
    return Object.keys(await this.target.records('ListTenants'));
  }
}

/** Writes two tenants to the store and mirrors them. */
async function mirrored(store: KeyStore, source: KeyValueStoreSource) {
  await store.put('tenants/acme', 'eu-1');
  await store.put('tenants/zeta', 'eu-2');
  const target = new Target();
  await target.mirror(source);
  expect(await target.names()).toEqual(['acme', 'zeta']);
  return target;
}

async function expectNoRemoval(target: Target, source: KeyValueStoreSource, reason: RegExp) {
  const error = await target.mirror(source).catch((thrown: unknown) => thrown);
  expect(await target.names()).toEqual(['acme', 'zeta']);
  expect(error).toMatchObject({ name: 'SourceFault', message: expect.stringMatching(reason) });
}

describeWith(missingKeyStores(), 'a mirror', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-mirror-sources-'));
    searchPath = await pathWithKeyStores(join(folder, 'programs'));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  describe('of Consul', () => {
    const ROOT = 'root-token';
    const consulAt = (url: string, token: string | null = null) =>
      new ConsulSource({ url, prefix: 'tenants/', token });

    async function tokenFor(consul: KeyStore, rules: string) {
      const create = async (what: string, body: object) => {
        const headers = { 'x-consul-token': ROOT };
        const request = { method: 'PUT', headers, body: JSON.stringify(body) };
        const reply = await fetch(`${consul.url}/v1/acl/${what}`, request);
        return (await reply.json()) as { ID: string; SecretID: string };
      };
      const { ID } = await create('policy', { Name: crypto.randomUUID(), Rules: rules });
      return (await create('token', { Policies: [{ ID }] })).SecretID;
    }

    it('removes every record when the keys were really deleted', async () => {
      const consul = await started(startConsul, ROOT);
      const reader = await tokenFor(consul, 'key_prefix "tenants/" { policy = "read" }');
      const source = consulAt(consul.url, reader);
      const target = await mirrored(consul, source);
      await consul.put('tenants/acme', null);
      await consul.put('tenants/zeta', null);
      await target.mirror(source, { allowMassDelete: true });
      expect(await target.names()).toEqual([]);
      await target.mirror(source); // An empty prefix is no error at a later start either.
    });

    it('removes nothing that an ACL hides', async () => {
      const consul = await started(startConsul, ROOT);
      const target = await mirrored(consul, consulAt(consul.url, ROOT));
      const none = await tokenFor(consul, 'key_prefix "other/" { policy = "read" }');
      const some = await tokenFor(consul, 'key "tenants/acme" { policy = "read" }');
      for (const token of [null, none, some]) {
        await expectNoRemoval(target, consulAt(consul.url, token), /may not read.*_TOKEN/);
      }
      const firstRun = new Target().mirror(consulAt(consul.url));
      await expect(firstRun).rejects.toThrow(/may not read "tenants\/"/);
    });

    it('removes nothing when a proxy or another server answers', async () => {
      const consul = await started(startConsul);
      const target = await mirrored(consul, consulAt(consul.url));
      const notFound = await serve((_request, response) => response.writeHead(404).end());
      await expectNoRemoval(target, consulAt(notFound), /X-Consul-Index/);
      await expectNoRemoval(target, consulAt(`${consul.url}/wrong`), /X-Consul-Index/);
      await consul.put('other', 'a later write');
      const misrouted = await proxy((path) => `${consul.url}/v1/kv/wrong${path}`);
      await expectNoRemoval(target, consulAt(misrouted), /not the root of Consul's API/);
      const page = await serve((_request, response) =>
        response.writeHead(200, { 'x-consul-index': '99' }).end('<html>'),
      );
      await expectNoRemoval(target, consulAt(page), /not a list of keys/);
    });

    it('removes nothing when an empty Consul has replaced the old one', async () => {
      const consul = await started(startConsul);
      const target = await mirrored(consul, consulAt(consul.url));
      const empty = await started(startConsul);
      await expectNoRemoval(target, consulAt(empty.url), /lost data/);
    });

    it('reports that ACLs hide keys, which only newer versions of Consul indicate', async () => {
      const headers = { 'x-consul-index': '7', 'x-consul-results-filtered-by-acls': 'true' };
      const body = JSON.stringify([{ Key: 'tenants/acme', Value: null, ModifyIndex: 7 }]);
      const url = await serve((_request, response) => response.writeHead(200, headers).end(body));
      const target = new Target();
      await target.mirror(consulAt(url));
      expect(target.standing).toBe('index 7 (ACLs hide some keys)');
    });

    it('follows the deletion of the last key', async () => {
      const consul = await started(startConsul);
      const target = await mirrored(consul, consulAt(consul.url));
      const stop = new AbortController();
      const running = target.mirror(consulAt(consul.url), {
        signal: stop.signal,
        isOnce: false,
        allowMassDelete: true,
      });
      await consul.put('tenants/acme', null);
      await eventually('one is removed', async () => (await target.names()).length === 1);
      await consul.put('tenants/zeta', null);
      await eventually('both are removed', async () => (await target.names()).length === 0);
      stop.abort();
      await running.catch((error: Error) => expect(error.name).toBe('AbortError'));
    });
  });

  describe('of etcd', () => {
    const etcdAt = (url: string) => new EtcdSource({ url, prefix: 'tenants/', login: null });

    /** A proxy to `urlOf()` that ends each watch after its first message with events. */
    const cuttingProxy = (urlOf: () => string, onMessage?: () => void) =>
      serve(async (request, response) => {
        const body = await text(request);
        const reply = await fetch(`${urlOf()}${request.url}`, { method: 'POST', body });
        if (request.url !== '/v3/watch') return response.end(await reply.text());
        let rest = '';
        for await (const chunk of reply.body?.pipeThrough(new TextDecoderStream()) ?? []) {
          const lines = (rest + chunk).split('\n');
          rest = lines.pop() ?? '';
          for (const line of lines) {
            response.write(`${line}\n`);
            onMessage?.();
            if (line.includes('"events"')) return response.end();
          }
        }
        return response.end();
      });

    /** Returns a function that resolves with the next batch of the source. */
    function follow(url: string) {
      const stop = new AbortController();
      cleanups.push(() => stop.abort());
      const batches = etcdAt(url).follow(stop.signal, new Map());
      return async () => (await batches.next()).value as SourceKeyValueBatch;
    }

    it('loses no key when a watch is interrupted in the middle of a backlog', async () => {
      const etcd = await started(startEtcd);
      const next = follow(await cuttingProxy(() => etcd.url));
      expect(await next()).toMatchObject({ isWhole: true, entries: [] });
      // etcd sends a backlog in messages of 1,000 revisions, each headed by its current revision.
      const keys = Array.from({ length: 1_050 }, (_, at) => `tenants/t${at}`);
      for (let at = 0; at < keys.length; at += 50) {
        await Promise.all(keys.slice(at, at + 50).map((key) => etcd.put(key, 'eu-1')));
      }
      const first = await next();
      expect(first.entries.length).toBeLessThan(keys.length);
      await etcd.put('tenants/last', 'eu-1');
      const second = await next();
      expect(second.isWhole).toBe(true);
      expect(new Set(second.entries.map(({ key }) => key))).toEqual(
        new Set([...keys, 'tenants/last']),
      );
      expect(first.standing).toBe(`revision ${first.entries.at(-1)?.revision}`);
    });

    it('lists the keys again when the changes that it missed were compacted', async () => {
      const etcd = await started(startEtcd);
      const next = follow(etcd.url);
      await next();
      for (const name of ['a', 'b', 'c']) await etcd.put(`tenants/${name}`, 'eu-1');
      const body = JSON.stringify({ revision: 4, physical: true });
      expect((await fetch(`${etcd.url}/v3/kv/compaction`, { method: 'POST', body })).ok).toBe(true);
      expect(await next()).toMatchObject({ isWhole: true, entries: { length: 3 } });
    });

    it('does not watch an etcd that is behind it', async () => {
      const [etcd, empty] = [await started(startEtcd), await started(startEtcd)];
      await etcd.put('tenants/acme', 'eu-1');
      let { url } = etcd;
      let isWatching = false;
      const onMessage = () => (isWatching = true);
      const next = follow(await cuttingProxy(() => url, onMessage));
      await next();
      url = empty.url;
      const resumed = next().catch((error: Error) => error.message);
      // Without the check, the watch would skip the first of these writes and report the second.
      await eventually('the watch is open', () => isWatching);
      for (const name of ['one', 'two']) await empty.put(`tenants/${name}`, 'eu-1');
      expect(await resumed).toMatch(/has gone back from revision 2 to 1/);
    });

    it('removes nothing when another server or an empty etcd answers', async () => {
      const etcd = await started(startEtcd);
      const target = await mirrored(etcd, etcdAt(etcd.url));
      for (const body of ['{}', 'null', '<html>']) {
        const other = await serve((_request, response) => response.end(body));
        await expectNoRemoval(target, etcdAt(other), /URL points to etcd/);
      }
      await expectNoRemoval(target, etcdAt((await started(startEtcd)).url), /lost data/);
      await etcd.put('tenants/acme', null);
      await etcd.put('tenants/zeta', null);
      await target.mirror(etcdAt(etcd.url), { allowMassDelete: true });
      expect(await target.names()).toEqual([]);
    });
  });
});
