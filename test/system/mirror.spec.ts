import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../fixtures/eventually.js';
import { startConsul, startEtcd, type KeyStore } from '../fixtures/key-stores.js';
import { describeWith, installFromCondaForge, missingMicromamba } from '../fixtures/needs.js';
import { Operator, type Row } from './cli-verbs/operator.js';

// Keys of a real etcd and a real Consul are carried over to real nodes, and followed.

const GUIDE = readFileSync(
  join(import.meta.dirname, '../../docs/guides/migrate-from-etcd-or-consul.md'),
  'utf8',
);
const [, MAP = ''] = /```yaml\n([\s\S]*?)```/.exec(GUIDE) ?? [];

let operator: Operator;
let bin: string;
const started: KeyStore[] = [];

describeWith(missingMicromamba(), 'metactl mirror', () => {
  beforeAll(async () => {
    operator = await Operator.start();
    bin = await installFromCondaForge(join(operator.folder, 'stores'), 'etcd', 'consul');
  });
  afterAll(async () => {
    for (const store of started) await store.stop();
    await operator.stop();
  });

  describe.each([startEtcd, startConsul])('from %p', (open) => {
    it('carries keys over, follows them, and finds what changed while it was away', async () => {
      const store = await open(bin, operator.folder);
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
      expect(Object.keys(await records())).toHaveLength(1_198);
    });
  });
});
