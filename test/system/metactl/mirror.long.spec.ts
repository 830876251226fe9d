import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import {
  missingKeyStores,
  pathWithKeyStores,
  startConsul,
  startEtcd,
  type KeyStore,
} from '../../fixtures/key-stores.js';
import { describeWith } from '../../fixtures/needs.js';
import { Operator, type Row } from './verbs/operator.js';

// Keys of a real etcd and a real Consul are carried over to real nodes, and followed.

const MANUAL = ['guides/migrate-from-etcd-or-consul.md', 'reference/file-formats.md']
  .map((page) => readFileSync(join(import.meta.dirname, '../../../docs', page), 'utf8'))
  .join('');
const [MAP = '', LAYOUT_KINDS = '', LAYOUT_MAP = ''] = Array.from(
  MANUAL.matchAll(/```yaml\n([\s\S]*?)```/g),
  ([, text]) => text,
);

let operator: Operator;
let searchPath: string;
const started: KeyStore[] = [];

describeWith(missingKeyStores(), 'metactl mirror', () => {
  beforeAll(async () => {
    operator = await Operator.start();
    searchPath = await pathWithKeyStores(join(operator.folder, 'stores'));
  });
  afterAll(async () => {
    for (const store of started) await store.stop();
    await operator.stop();
  });

  describe.each([startEtcd, startConsul])('from %p', (open) => {
    it('carries keys over, follows them, and finds what changed while it was away', async () => {
      const store = await open(searchPath, operator.folder);
      started.push(store);
      const tenants = store.name === 'etcd' ? '/tenants' : 'tenants';
      const write = (key: string, value: string | null) => store.put(`${tenants}/${key}`, value);
      await write('acme', 'eu-1');
      const map = join(operator.folder, `${store.name}.yaml`);
      writeFileSync(map, MAP.replaceAll('/tenants', tenants));
      for (let at = 0; at < 1_200; at += 1) await write(`acme/db/r${at}`, `{"host":"n${at % 3}"}`);

      const verb = ['mirror', store.name, store.url, '--map', map, '-n', store.name];
      const records = async (): Promise<Record<string, unknown>> => {
        const rows = (await operator.json('list', 'resources', '-n', store.name, '--all')) as Row[];
        const nodes = rows.map(({ id, data }): [string, unknown] => [
          String(id),
          (data as Row)['node'],
        ]);
        return Object.fromEntries(nodes);
      };
      const mirror = operator.start(...verb);
      await eventually('it is level', () => mirror.text.err.includes('caught up with'));
      expect(mirror.text.err).toMatch(/: 1201 keys, 0 rejected, 0 unmapped/);
      expect(await records()).toMatchObject({ 'acme/r0': 'n0', 'acme/r1199': 'n2' });
      await write('acme/db/r0', '{"host":"n9"}');
      await write('acme/db/r1', null);
      await eventually('the changes are here', async () => {
        const now = await records();
        return now['acme/r0'] === 'n9' && !('acme/r1' in now);
      });
      mirror.signal('SIGINT');
      expect((await mirror.ended).out).toMatch(/keys +1200\n/);

      await write('acme/db/r2', null);
      await write('acme/db/r3', 'no JSON');
      const once = await operator.metactl(...verb, '--once');
      expect(once).toMatchObject({
        code: 4,
        err: expect.stringMatching(/r3: the value is not valid JSON/),
      });
      expect(once.err).toContain('not in sync with');
      expect(once.out).toMatch(/\nrejected +1\nunmapped +\d+\n/);
      expect(Object.keys(await records())).toHaveLength(1_198);
    });

    it('copies the layouts of Traefik and Patroni, and survives the loss of the store', async () => {
      const store = await open(searchPath, operator.folder);
      started.push(store);
      const namespace = `${store.name}-layouts`;
      const kinds = join(operator.folder, 'layout-kinds.yaml');
      const map = join(operator.folder, `${namespace}.yaml`);
      writeFileSync(kinds, LAYOUT_KINDS);
      writeFileSync(map, `\uFEFF${LAYOUT_MAP}`);
      expect(await operator.metactl('kind', 'apply', '-f', kinds)).toMatchObject({ code: 0 });
      const keys = Object.entries({
        'traefik/http/routers/shop/rule': 'Host(`shop.example`)',
        'traefik/http/routers/shop/entrypoints/0': 'web',
        'traefik/http/routers/shop/entrypoints/1': 'websecure',
        'traefik/http/routers/shop/tls': 'true',
        'traefik/http/routers/shop/tls/domains/0/main': 'shop.example',
        'service/main/initialize': '7312345678901234567',
        'service/main/config': '{"ttl":30,"postgresql":{"use_slots":true},"standby_cluster":null}',
      });
      const verb = ['mirror', store.name, store.url, '--map', map, '-n', namespace];
      await eventually('a verification without any matching key fails', async () => {
        const { code, err } = await operator.metactl(...verb, '--verify');
        return code === 7 && err.includes('nothing was compared');
      });
      for (const [key, value] of keys) await store.put(key, value);
      const dataOf = async (kind: string, id: string) =>
        ((await operator.json('get', kind, id, '-n', namespace)) as { item: Row }).item['data'];

      const mirror = operator.start(...verb);
      await eventually('it has caught up', () => mirror.text.err.includes('caught up with'));
      const router = await dataOf('router', 'shop');
      expect(router).toEqual({
        name: 'shop',
        rule: 'Host(`shop.example`)',
        entrypoints: ['web', 'websecure'],
        options: { tls: 'true', 'tls/domains/0/main': 'shop.example' },
      });
      expect(await dataOf('database', 'main')).toEqual({
        scope: 'main',
        systemId: '7312345678901234567',
        config: { ttl: 30, postgresql: { use_slots: true } },
      });

      await store.replaceWithEmpty();
      await eventually('it reports the loss', () => /lost data|held back/.test(mirror.text.err));
      expect(await dataOf('router', 'shop')).toEqual(router);
      for (const [key, value] of keys) await store.put(key, value.replace(':30', ':60'));
      await eventually('it follows the new store', async () =>
        JSON.stringify(await dataOf('database', 'main')).includes('"ttl":60'),
      );
      mirror.signal('SIGINT');
      await mirror.ended;
      await eventually('the lists of the new kinds are ready, and both sides are equal', async () =>
        (await operator.metactl(...verb, '--verify')).err.startsWith('in sync with'),
      );

      await store.put('service/main/config', '{"id":9007199254740993}');
      for (const [key] of keys.slice(0, 5)) await store.put(key, null);
      const verified = await operator.metactl(...verb, '--verify', '-o', 'json');
      expect(verified.code).toBe(7);
      expect(JSON.parse(verified.out)).toMatchObject([
        { type: 'rejected', record: 'main', detail: expect.stringMatching(/stored exactly/) },
        { type: 'extra', record: 'shop' },
      ]);
      await store.put('service/main/config', '{}');
      expect(await operator.metactl(...verb, '--once')).toMatchObject({
        code: 4,
        err: expect.stringMatching(/held back the deletion of 5 keys.*--allow-mass-delete/),
      });
      expect(await dataOf('router', 'shop')).toEqual(router);
      expect(await operator.metactl(...verb, '--once', '--allow-mass-delete')).toMatchObject({
        code: 0,
      });
      expect(await operator.metactl(...verb, '--verify')).toMatchObject({ code: 0 });
    });
  });
});
