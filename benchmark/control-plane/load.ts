import assert from 'node:assert/strict';
import type { KindHandle, KindRecord, AnyKindDeclaration } from '@metad/client';
import { SystemUnderTest } from '../load/system-under-test.js';
import type { BenchKind } from '../peers/metad/records.js';
import type { MetadServers } from '../peers/metad/servers.js';

export const PLAN = { arrival: { kind: 'closed', outstanding: 256 }, valueBytes: 256 } as const;

type LoadSettings = {
  readonly kind: BenchKind;
  readonly namespace: string;
  readonly records: number;
  readonly tenants?: number;
};

/** Starts a load process on a running cluster and inserts its records. `stop` ends only the load. */
export async function startFilledLoad(
  servers: MetadServers,
  directory: string,
  { records, ...settings }: LoadSettings,
): Promise<SystemUnderTest> {
  const label = `${settings.kind}-${settings.namespace}`;
  const side = await SystemUnderTest.start(label, directory, async () => ({
    ...servers,
    address: { ...servers.address, settings: { ...servers.address.settings, ...settings } },
    stop: async () => undefined,
  }));
  const plan = { ...PLAN, operation: 'insert', records, warmupSeconds: 0, seconds: 0 } as const;
  const { failed, firstError } = await side.run(plan);
  if (failed === 0) return side;
  await side.stop();
  return assert.fail(`${label}: ${failed} inserts failed: ${firstError}`);
}

/** Reads all records of a kind without SQL, and checks their number. */
export async function readRecords<K extends AnyKindDeclaration>(
  handle: KindHandle<K>,
  expected: number,
): Promise<KindRecord<K>[]> {
  const cache = handle.cache({ consistency: 'linearizable' });
  try {
    await cache.ready();
    const records = [...cache.all()];
    const { kind } = handle.declaration;
    assert(records.length === expected, `${kind} has ${records.length} of ${expected} records`);
    return records;
  } finally {
    await cache.close();
  }
}
