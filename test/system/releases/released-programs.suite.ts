import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import { eventually } from '../../fixtures/eventually.js';
import { currentBuild } from '../../fixtures/releases.js';
import type { Row } from './cluster.js';
import { storeRecords, type DataSet } from './data-set.js';
import { readUntil, withoutAllowedChanges } from './observations.js';

const transferred = { tenantId: 'acme', resourceId: 'transferred' };

const hostKind = {
  kind: 'host',
  about: 'Hosts',
  key: ['host'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: {
    host: { type: 'id', pattern: '^[a-z]+$' },
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
  },
};
const guestKind = {
  kind: 'guest',
  about: 'Guests',
  key: ['host', 'name'],
  parent: { kind: 'host', by: ['host'], required: true },
  fields: { cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
};

/** Declares the tests of the newest release's client and metactl on its upgraded cluster. */
export function describeReleasedPrograms(upgrade: () => any): void {
  let release, cluster, oldClient, oldCache, client, data;
  const metactl = (line: string) => cluster.metactl(currentBuild, line);
  const oldMetactl = (line: string): Promise<Row> => cluster.metactl(release, line);

  beforeAll(() => void ({ release, cluster, oldClient, oldCache, client, data } = upgrade()));

  describe("the release's client", () => {
    it('gets the same replies to every command', async () => {
      const summarize = (name: string, { events, record }: DataSet['accepted'][0]['reply']) => ({
        name,
        events,
        record: record && { id: record.id, owner: record.owner, data: record.data },
      });
      const fresh = oldClient.in('fresh');
      const replies: unknown[] = [];
      await storeRecords(async (name, fields, options) => {
        const reply = await fresh.command(name, fields, options);
        replies.push(summarize(name, reply));
        return reply;
      });
      const released = data.accepted.filter(({ namespace }) => namespace === 'staging');
      expect(replies).toEqual(released.map(({ name, reply }) => summarize(name, reply)));
    });

    it('reads its own writes and understands rejections', async () => {
      const session = oldClient.newSession().in('fresh');
      const key = { tenantId: 'acme', resourceId: 'session' };
      const { record } = await session.command('AssignResource', { ...key, node: 'node-s' });
      const options = { consistency: 'session' } as const;
      expect(await session.query('GetResource', key, options)).toMatchObject({ item: record });
      expect(await session.query('ListResources', { node: 'node-s' }, options)).toMatchObject({
        items: [record],
      });
      await expect(
        session.command('AssignResource', { ...key, node: 'x' }, { expect: { absent: true } }),
      ).rejects.toMatchObject({ code: 'PRECONDITION_FAILED', definite: true });
      await expect(session.command('EvictTenant', { tenantId: 'acme' })).rejects.toMatchObject({
        code: 'RULE_VIOLATED',
        details: { rule: 'removed-without-dependents' },
      });
    });

    it('watches from a snapshot, and from a position of the release', async () => {
      const snapshot = oldClient.watch({ kind: 'shard-map' }, { from: 'snapshot' });
      const ids = (await readUntil(snapshot, 'snapshot-end')).flatMap((message) =>
        message.event === 'snapshot' ? message.record.id : [],
      );
      expect(ids.sort()).toEqual(['orders', 'users']);

      const commandId = randomUUID();
      const meta = { actor: 'mover' };
      await oldClient.command(
        'PlaceTenant',
        { tenantId: 'acme', cell: 'eu-3' },
        { commandId, meta },
      );
      // The position of a session omits the partitions that the session has not written.
      const { position: end } = await oldClient.query('Catchup', { after: 'now' });
      const { incarnation, indexes } = parseLogPosition(data.position);
      const partitions = [...parseLogPosition(end).indexes.keys()];
      const from = formatMultiPartitionPosition(
        incarnation,
        partitions.map((one) => [one, indexes.get(one) ?? 0]),
      );
      const resumed = oldClient.watch({ kind: 'tenant' }, { from });
      expect(await readUntil(resumed, 'change')).toMatchObject([
        { type: 'TenantPlaced', commandId, actor: 'mover', record: { data: { cell: 'eu-3' } } },
      ]);
    });

    it('keeps a cache up to date that was opened before the upgrade', async () => {
      await oldClient.command('ReleaseResource', { tenantId: 'acme', resourceId: 'batched' });
      await oldClient.command('AssignResource', { ...transferred, node: 'node-z' });
      await eventually('the cache has the move', () => oldCache.by('node', 'node-z').length > 0);
      const { items } = await client.query('ListResources', {});
      const cached = [...oldCache.all()].sort((a, b) => a.id.localeCompare(b.id));
      expect(cached).toEqual(withoutAllowedChanges(items, cached));
      expect(await client.waitForReaders('resource', { expect: ['owners'] })).toMatchObject({
        covered: [{ answered: 1 }],
      });
      await oldCache.close();
    });
  });

  describe("the release's metactl", () => {
    it('sends commands, and exits with code 4 when one is rejected', async () => {
      const place = 'cmd PlaceTenant -n cli --set tenantId=acme cell=eu-1 --expect absent';
      expect(await oldMetactl(place)).toMatchObject({ record: { data: { cell: 'eu-1' } } });
      expect(await cluster.tryMetactl(release, place)).toMatchObject({
        code: 4,
        err: expect.stringContaining('PRECONDITION_FAILED'),
      });
    });

    it('exports and imports records', async () => {
      const exported = 'export tenants resources -n staging --as commands --file export.ndjson';
      expect(await cluster.tryMetactl(release, exported)).toMatchObject({ code: 0 });
      const file = join(cluster.nodes.folder, 'export.ndjson');
      writeFileSync(file, readFileSync(file, 'utf8').replaceAll('"staging"', '"copy"'));
      expect(await cluster.tryMetactl(release, 'import export.ndjson')).toMatchObject({
        code: 0,
      });
      const contents = async (namespace: string) => {
        const { items } = await client.in(namespace).query('ListResources', {});
        return items.map(({ data }) => data);
      };
      expect(await contents('copy')).toHaveLength(4);
      expect(await contents('copy')).toEqual(await contents('staging'));
    });

    it('applies and removes a kind', async () => {
      const declaration = { kind: 'lock', about: 'Locks', key: ['name'], owner: true };
      writeFileSync(join(cluster.nodes.folder, 'lock.json'), JSON.stringify(declaration));
      expect(await oldMetactl('kind apply -f lock.json')).toMatchObject([{ kind: 'lock' }]);
      expect(await oldClient.command('PutLock', { name: 'a' })).toMatchObject({
        record: { kind: 'lock', id: 'a' },
      });
      await oldMetactl('kind remove lock --with-records --yes --no-backup');
      expect(await metactl('kind list')).not.toContainEqual(
        expect.objectContaining({ kind: 'lock' }),
      );
    });

    it('administers nodes, quotas, projections and the audit', async () => {
      expect(await oldMetactl('node drain n2')).toMatchObject({ state: 'drained' });
      expect(await oldMetactl('node undrain n2')).toMatchObject({ state: 'serving' });
      expect(await oldMetactl('quota set cli --records 5')).toMatchObject([
        { namespace: 'cli', quota: { records: 5 } },
      ]);
      const job = await oldMetactl('projection rebuild tenant --node n1');
      expect(await oldMetactl(`job show ${String(job['jobId'])} --node n1`)).toMatchObject({
        state: 'done',
        report: { equalsLive: true },
      });
      expect(await oldMetactl('projection verify tenant --node n1')).toMatchObject({
        report: { verification: { equal: true } },
      });
      expect(await oldMetactl('audit verify')).toContainEqual(
        expect.objectContaining({ kind: 'administration', fault: null }),
      );
      for (const check of ['health', 'lag', 'digest']) {
        await eventually(`check ${check} passes`, () => oldMetactl(`check ${check}`));
      }
    });

    it('makes a backup that the current code can replay', async () => {
      const { incarnation, until } = await oldMetactl('backup create second-backup');
      expect(await metactl('backup verify second-backup --replay')).toMatchObject({
        incarnation,
        until,
      });
    });
  });

  it("gives the release's client its turns at a lock whose queue is never empty", async () => {
    const fences: number[] = [];
    const takeTurn = async (contender: MetadClient) => {
      const lock = await contender.in('queue').lock('busy');
      fences.push(lock.fence);
      await lock.release();
    };
    let isRunning = true;
    const loops = Array.from({ length: 8 }, async () => {
      const contender = await cluster.connect(currentBuild);
      while (isRunning) await takeTurn(contender);
    });
    try {
      await eventually('the queue is busy', () => fences.length > 16);
      for (let turn = 0; turn < 3; turn += 1) await takeTurn(oldClient);
    } finally {
      isRunning = false;
      await Promise.all(loops);
    }
    expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b));
  });

  it("serves kinds with managed fields to the release's client and metactl", async () => {
    for (const declaration of [hostKind, guestKind]) {
      writeFileSync(join(cluster.nodes.folder, 'managed.json'), JSON.stringify(declaration));
      await oldMetactl('kind apply -f managed.json');
    }
    const session = oldClient.newSession().in('managed');
    const key = { host: 'a' };
    const { record } = await session.command('PutHost', { ...key, cpu: 8 });
    expect(await oldMetactl('cmd PutGuest -n managed --set host=a name=g cpu=3')).toMatchObject({
      record: { id: 'a/g' },
    });
    await expect(
      session.command('PutGuest', { ...key, name: 'big', cpu: 6 }),
    ).rejects.toMatchObject({ details: { rule: 'capacity' } });

    // A record that was read can be written back with its outdated managed fields.
    await session.command('PutHost', { ...record?.data, cpu: 9 });
    const item = { data: { cpu: 9, freeCpu: 6, generation: expect.any(Number) } };
    expect(await session.query('GetHost', key, { consistency: 'session' })).toMatchObject({
      item,
    });
    await eventually('the list has the remainder', async () => {
      expect(await oldMetactl('list hosts -n managed')).toMatchObject([item]);
      return true;
    });
    for (const line of [
      'kind show host',
      'kind types host',
      'get host a -n managed',
      'export -n managed',
    ]) {
      await eventually(`${line} shows the remainder`, async () => {
        expect(await cluster.tryMetactl(release, line)).toMatchObject({
          code: 0,
          out: expect.stringContaining('freeCpu'),
        });
        return true;
      });
    }

    await session.command('DeleteGuest', { ...key, name: 'g' });
    expect(await session.command('DeleteHost', key)).toMatchObject({
      record: { data: { finalizers: ['cloud'] } },
    });
    await session.command('FinalizeHost', { ...key, finalizer: 'cloud' });
    await expect(session.query('GetHost', key, { consistency: 'session' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
}
