import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT, MetadataClientModule } from '../nest/index.js';
import { MemoryMetad } from '../testing/memory-metad.js';

const placement = {
  kind: 'placement',
  about: 'Cells of tenants',
  key: ['name'],
  fields: { cell: { type: 'text' } },
};
const withTier = {
  ...placement,
  fields: { ...placement.fields, tier: { type: 'text', default: 'basic' } },
};

let folder, persist, metad, errors;
let clients: MetadClient[];

const place = async (name, cell, cluster = metad) =>
  (await cluster.client('prod')).kind(cluster.wire.kinds[0]).put({ name, cell });
const cellsOf = (cache) =>
  Object.fromEntries([...cache.all()].map(({ id, data }) => [id, data.cell]));
async function until(condition) {
  while (!condition()) await sleep(2);
}

/** Starts a cache as a new process would, whose broker is unreachable until `connect` is called. */
async function start(options = {}, clientOptions = {}, cluster = metad) {
  const { connection, ...wire } = cluster.wire;
  connection.isUp = false;
  const client = await MetadClient.over(connection, {
    ...wire,
    namespace: 'prod',
    onWarning: () => undefined,
    ...clientOptions,
  });
  clients.push(client);
  const onError = (error) => errors.push(error.message);
  const cache = client.cache('placement' as never, { persist, onError, ...options });
  return { client, cache, connect: () => connection.restore() };
}

/** Changes the header and the records of the saved file, and gives it a valid checksum. */
function rewriteFile(changeHeader, changeRecord = (record) => record) {
  const lines = readFileSync(persist, 'utf8').split('\n').slice(0, -2);
  const [header, ...records] = lines.map((line) => JSON.parse(line));
  const values = [changeHeader(header), ...records.map(changeRecord)];
  const body = values.map((value) => `${JSON.stringify(value)}\n`).join('');
  writeFileSync(persist, `${body}${createHash('sha256').update(body).digest('hex')}\n`);
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-cache-'));
  persist = join(folder, 'cache');
  [errors, clients] = [[], []];
  metad = new MemoryMetad({ kinds: [placement], gathered: 'none' });
  await place('acme', 'eu-1');
  const { client, cache, connect } = await start();
  connect();
  await cache.ready();
  await until(() => existsSync(persist));
  await place('zeta', 'us-1');
  await until(() => cache.size === 2);
  await client.close();
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await metad.close();
  rmSync(folder, { recursive: true });
});

describe('a cache with persist', () => {
  it('serves its file without a broker, and then resumes from the saved position', async () => {
    expect(statSync(persist).mode & 0o777).toBe(0o600);
    writeFileSync(`${persist}.0123456789ab.tmp`, 'left by a killed process');
    await place('acme', 'eu-2');
    await metad.advance(60_000);
    const { cache, connect } = await start({ indexes: { cell: ({ data }) => data.cell } });
    expect(cellsOf(cache)).toEqual({ acme: 'eu-1', zeta: 'us-1' });
    expect(cache.by('cell', 'us-1')).toHaveLength(1);
    expect(cache.standing()).toMatchObject({ ready: true, live: false });
    expect(cache.standing().staleMs).toBeGreaterThanOrEqual(60_000);
    const unchanged = cache.get('zeta');
    connect();
    await until(() => cache.standing().live);
    await until(() => cellsOf(cache)['acme'] === 'eu-2');
    expect(cache.get('zeta')).toBe(unchanged);
    await cache.close();
    expect(cellsOf((await start()).cache)).toEqual({ acme: 'eu-2', zeta: 'us-1' });
    expect([readdirSync(folder), errors]).toEqual([['cache'], []]);
  });

  it('throws with maxStaleMs until it is confirmed', async () => {
    await place('acme', 'eu-2');
    const { cache, connect } = await start({ maxStaleMs: 60_000 });
    expect(() => cache.get('acme')).toThrow('has not been confirmed');
    connect();
    await cache.ready();
    expect(cellsOf(cache)).toEqual({ acme: 'eu-2', zeta: 'us-1' });
  });

  it.each([
    ['truncated', (text) => text.slice(0, -70)],
    ['altered', (text) => text.replace('eu-1', 'eu-9')],
    ['empty', () => ''],
  ])('ignores a file that is %s', async (_name, damage) => {
    writeFileSync(persist, damage(readFileSync(persist, 'utf8')));
    const { cache, connect } = await start();
    expect(() => cache.size).toThrow('has not loaded');
    connect();
    await cache.ready();
    expect(cellsOf(cache)).toEqual({ acme: 'eu-1', zeta: 'us-1' });
    expect(errors).toEqual([expect.stringContaining('it is damaged')]);
  });

  it.each([
    ['filter', { filter: { id: 'acme' } }, {}],
    ['namespace', {}, { namespace: 'test' }],
    ['subjectPrefix', {}, { subjectPrefix: 'other.v1' }],
    [
      'declaration',
      {},
      { kinds: new MemoryMetad({ kinds: [withTier], gathered: 'none' }).wire.kinds },
    ],
  ])('ignores a file with another %s', async (name, options, clientOptions) => {
    const { cache } = await start(options, clientOptions);
    expect(() => cache.size).toThrow('has not loaded');
    expect(errors).toEqual([expect.stringContaining(`another ${name}`)]);
  });

  it('stops serving a file of another incarnation, and replaces it', async () => {
    const restored = new MemoryMetad({ kinds: [placement], gathered: 'none' });
    await place('acme', 'ap-1', restored);
    const duringReload: string[] = [];
    const cell = ({ data }) => {
      try {
        if (data.cell === 'ap-1') cache.get('zeta');
      } catch (error) {
        duringReload.push((error as Error).message);
      }
      return data.cell;
    };
    const { cache, connect } = await start({ indexes: { cell } }, {}, restored);
    connect();
    await until(() => cache.standing().live && duringReload.length > 0);
    await cache.ready();
    expect(duringReload).toEqual([expect.stringContaining('another cluster')]);
    await cache.close();
    expect(cellsOf((await start()).cache)).toEqual({ acme: 'ap-1' });
    await restored.close();
  });

  it('never serves the file of another cluster while its own cluster answers', async () => {
    const other = new MemoryMetad({ kinds: [placement], gathered: 'none' });
    await place('acme', 'ap-1', other);
    const changes = [];
    const onChange = (...records) => changes.push(records);
    const cache = (await other.client('prod')).cache('placement' as never, { persist, onChange });
    expect(() => cache.get('zeta')).toThrow('await ready()');
    await cache.ready();
    expect([cellsOf(cache), changes]).toEqual([{ acme: 'ap-1' }, []]);
    await other.close();
  });

  it('serves its file if the broker is connected but no node answers', async () => {
    const { connection, ...wire } = metad.wire;
    connection.publish = (_subject, _payload, { reply } = {}) => {
      const headers = { code: 503, get: () => '' };
      const inbox = [...inboxes].find(([subject]) =>
        reply?.startsWith(subject.replace(/[*>]$/, '')),
      );
      queueMicrotask(() => inbox?.[1](null, { subject: reply, data: new Uint8Array(), headers }));
    };
    const inboxes = new Map();
    connection.subscribe = (subject, { callback }) => {
      inboxes.set(subject, callback);
      return { unsubscribe: () => inboxes.delete(subject) };
    };
    const client = await MetadClient.over(connection, { ...wire, namespace: 'prod' });
    clients.push(client);
    const cache = client.cache('placement' as never, { persist });
    await cache.ready();
    expect(cellsOf(cache)).toEqual({ acme: 'eu-1', zeta: 'us-1' });
    expect(cache.standing().live).toBe(false);
  });

  it('reloads if the kind has changed in the cluster', async () => {
    await metad.applyKind(withTier);
    const { cache, connect } = await start({ maxStaleMs: 60_000 });
    const { reopened } = cache['watch'];
    connect();
    await cache.ready();
    expect(cache['watch'].reopened).toBe(reopened + 1);
  });

  it('reloads a changed kind even if its first watch loses a message at once', async () => {
    await metad.applyKind(withTier);
    const { cache, connect } = await start({ maxStaleMs: 60_000 });
    const watch = cache['watch'];
    watch['push'] = (...parameters) => {
      delete watch['push'];
      watch['push'](...parameters);
      watch['recoverLoss']();
    };
    connect();
    await cache.ready();
    expect(cache.get('acme').data).toMatchObject({ tier: 'basic' });
  });

  it('keeps running if it cannot save', async () => {
    const { cache, connect } = await start({ persist: join(persist, 'below-a-file') });
    connect();
    await until(() => errors.some((message) => message.startsWith('failed to save')));
    expect(cache.size).toBe(2);
  });

  it('is saved when a Nest application shuts down', async () => {
    const imports = [MetadataClientModule.forRoot({ ...metad.wire, namespace: 'prod' })];
    const application = await Test.createTestingModule({ imports }).compile();
    const client = application.get(METADATA_CLIENT);
    const placements = client.kind(metad.wire.kinds[0]);
    await placements.put({ name: 'acme', cell: 'eu-3' });
    const cache = placements.cache({ persist });
    await cache.ready();
    expect(cellsOf(cache)['acme']).toBe('eu-3');
    await application.close();
    expect(cellsOf((await start()).cache)).toEqual({ acme: 'eu-3', zeta: 'us-1' });
  });
});

describe('a file of an earlier release', () => {
  it('that lacks the hash of the defaults is reloaded if the kind has changed', async () => {
    rewriteFile((header) => ({ ...header, defaultsHash: undefined }));
    await metad.applyKind(withTier);
    const { cache, connect } = await start();
    expect(cache.get('acme').data).not.toHaveProperty('tier');
    connect();
    await until(() => cache.get('acme').data.tier === 'basic');
    expect(errors).toEqual([]);
  });

  it('that has flat resources and a flat position is read in the nested form, and resumes', async () => {
    persist = join(folder, 'resources');
    const client = await metad.client('prod');
    const assign = (tenantId, node) =>
      client.command('AssignResource', { tenantId, resourceId: 'db-1', node, type: 'db' });
    await Promise.all([assign('acme', 'a'), assign('globex', 'b')]);
    const writer = client.cache('resource', { persist });
    await writer.ready();
    await writer.close();
    rewriteFile(
      (header) => {
        const [prefix] = /^m1\.\w+\./.exec(header.position);
        return { ...header, position: header.position.replaceAll(',', `,${prefix}`) };
      },
      (record) => ({ ...record, ...record.data, kind: 'db', id: 'db-1' }),
    );
    expect(readFileSync(persist, 'utf8')).toContain(',m1.');

    await assign('globex', 'c');
    const reader = await metad.client('prod');
    const cache = reader.cache('resource', { persist, onError: (error) => errors.push(error) });
    await cache.ready();
    expect(cache.get('acme/db-1')).toEqual(writer.get('acme/db-1'));
    await until(() => cache.get('globex/db-1').data.node === 'c');
    expect([cache.size, errors]).toEqual([2, []]);
  });
});
