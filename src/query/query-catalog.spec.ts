import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import { applyTestKind, GPU_POOL_TEST_KIND } from '../consensus/kinds/testing/applied.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { queryCatalogOf } from '@metad/kinds/queries';
import { createQueryService } from './testing/create-query-service.js';
import type { ReadBarrier, ProjectionTables } from './query-ports.js';
import { spreadMap } from './testing/spread-map.js';
import type { RecordLookup } from '@metad/reads';

const known = new KnownKinds();
const before = queryCatalogOf(known.now);
applyTestKind(known, GPU_POOL_TEST_KIND);

describe('the available queries', () => {
  it('are built once per generation of the kinds', () => {
    expect(queryCatalogOf(known.now)).toBe(queryCatalogOf(known.now));
    expect(before.find('GetGpuPool')).toBeNull();
    const names = queryCatalogOf(known.now).names();
    expect(names.filter((name) => !before.names().includes(name))).toEqual([
      'GetGpuPool',
      'ListGpuPools',
    ]);
  });

  it.each([
    ['GetHistory', { kind: 'gpu-pool', id: 'eu/a' }],
    ['GetAsOf', { kind: 'gpu-pool', id: 'eu/a', at: '2026-01-01T00:00:00Z' }],
    ['CountBy', { kind: 'gpu-pool', field: 'size' }],
    ['GetGpuPool', { region: 'eu', pool: 'a' }],
    ['ListGpuPools', { region: 'eu', size: '8', state: 'ready', label: 'a=b', owner: 'me' }],
  ])('include those of an applied kind: %s %j', (name, params) => {
    const isGood = (catalog = before) => catalog.find(name)?.params.safeParse(params).success;
    expect([isGood(), isGood(queryCatalogOf(known.now))]).toEqual([
      name.includes('Gpu') ? undefined : false,
      true,
    ]);
  });
});

describe('the outcome of a command', () => {
  it('can be queried even after its kind has been removed', () => {
    const params = { commandId: randomUUID(), key: 'kinds/gpu-pool/prod/eu' };
    expect(before.find('GetCommandOutcome')?.params.safeParse(params).success).toBe(true);
  });
});

describe('a query about an applied kind', () => {
  const asked: string[] = [];
  const lookup = {
    map: spreadMap((key) => {
      asked.push(key);
      return asPartitionId(1);
    }),
    findJson: () => null,
    find: (_partition, kind, namespace, key) => {
      asked.push(`${kind} ${namespace} ${key}`);
      return null;
    },
  } as Partial<RecordLookup> as RecordLookup;
  const barrier = {
    partitions: () => [asPartitionId(1)],
    incarnation: () => 'x',
    appliedIndex: () => 0,
    lagMs: () => 0,
  } as unknown as ReadBarrier;
  const statements: string[] = [];
  const tables = {
    select: async (projection, text) => {
      statements.push(`${projection}: ${text.replace(/\s+/g, ' ')}`);
      throw new Error('enough');
    },
    waitUntilOpened: () => undefined,
    awaitAbsorbed: async () => undefined,
    writtenIndex: () => 0,
    lagMs: () => 0,
  } as ProjectionTables;
  const service = createQueryService(
    known,
    lookup,
    { ...barrier, appliedIndex: () => 1, incarnation: () => 'aa' } as unknown as ReadBarrier,
    tables,
  );
  const ask = (name: string, params: object) =>
    service
      .execute('prod', name, { params: { ...params }, consistency: 'any' })
      .catch((error: MetadError) => error.message);

  it('reads the partition that holds its records', async () => {
    expect(await ask('GetGpuPool', { region: 'eu', pool: 'a' })).toBe('no such gpu-pool in prod');
    expect(asked).toEqual(['kinds/gpu-pool/prod/eu', 'gpu-pool prod eu/a']);
  });

  it('quotes names that may be SQL keywords', async () => {
    await ask('ListGpuPools', { region: 'eu', node: 'n1' });
    expect(statements[0]).toContain(
      'FROM "gpu_pool" WHERE namespace = $1 AND "region" = $2 AND "node" = $3 ' +
        'ORDER BY "namespace", "region", "pool"',
    );
  });
});
