import type { BucketComparison } from '@metad/contract';
import { delay } from '@metad/foundation';
import { BucketError } from './bucket-error.js';
import { batchKeysMax, type BucketFeed } from './bucket-feed.js';
import { SCAN_STEP } from './bucket-index.js';
import { hashStoredValue, hashValue } from './bucket-mapping.js';
import type { BucketPorts, WriterSettings } from './bucket-ports.js';
import { BucketStatusKey } from './bucket-status-key.js';
import { BulkWork } from './bulk-work.js';

/** A comparison waits this long for the writer, and then takes the bucket as it is. */
const writerWaitMsMax = 10_000;
const writerCheckMs = 100;
const listedDifferencesMax = 10;

type Hashes = Map<string, number | null>;

export interface ComparisonOptions {
  readonly settings: WriterSettings;
  /** True if a writer may still be delivering the changes that precede the comparison. */
  readonly hasWriter: boolean;
  readonly signal: AbortSignal;
}

/**
 * Compares a bucket with a snapshot of its records, and writes nothing. It uses nothing that the
 * writer knows. A key whose record changes meanwhile is skipped, because either value would be right.
 */
export async function compareBucket(
  name: string,
  ports: BucketPorts,
  { settings, hasWriter, signal }: ComparisonOptions,
): Promise<BucketComparison> {
  const bulkWork = new BulkWork(ports, settings, signal);
  const stream = await ports.openStream(name);
  const feed = await ports.openFeed();
  try {
    const expected = await readSnapshot(feed, bulkWork);
    const readBucket = async (): Promise<Hashes> => {
      if (hasWriter) await waitForWriter(name, ports);
      const state = await stream.inspect();
      const found: Hashes = new Map();
      let count = 0;
      for await (const { key, value } of state === null ? [] : stream.read(state)) {
        if (value === null) found.delete(key);
        else found.set(key, hashStoredValue(value));
        if (++count % batchKeysMax === 0) await bulkWork.pause(found.size);
      }
      feed.requestConfirmation(0);
      return found;
    };
    const [found, skipped] = await Promise.all([readBucket(), readChangedKeys(feed, bulkWork)]);
    return { name, ...(await countDifferences(expected, found, skipped, bulkWork)) };
  } finally {
    feed.end();
  }
}

async function readSnapshot(feed: BucketFeed, bulkWork: BulkWork): Promise<Hashes> {
  const hashes: Hashes = new Map();
  for (;;) {
    const { values, endsSnapshot } = await feed.next();
    for (const [key, value] of values) hashes.set(key, hashValue(value));
    if (endsSnapshot) return hashes;
    await bulkWork.pause(hashes.size);
  }
}

/** Collects the keys that change until the feed is confirmed. */
async function readChangedKeys(feed: BucketFeed, bulkWork: BulkWork): Promise<Set<string>> {
  const keys = new Set<string>();
  for (;;) {
    const { values, confirmation } = await feed.next();
    for (const key of values.keys()) keys.add(key);
    bulkWork.requireKeyLimit(keys.size);
    if (confirmation === null) continue;
    if ('problem' in confirmation) throw new BucketError('timeout', confirmation.problem);
    return keys;
  }
}

/**
 * Waits until the bucket has been confirmed twice. The second confirmation began after this call, so
 * it covers the snapshot, whatever the clocks of the two nodes say.
 */
async function waitForWriter(name: string, ports: BucketPorts): Promise<void> {
  const { clock } = ports;
  const endsAt = clock.monotonic() + writerWaitMsMax;
  const statusKey = await BucketStatusKey.open(name, ports);
  const times = new Set<string | undefined>();
  for (;;) {
    times.add((await statusKey.read())?.confirmedAt);
    if (times.size === 3 || clock.monotonic() >= endsAt) return;
    await delay(clock, writerCheckMs);
  }
}

async function countDifferences(
  expected: Hashes,
  found: Hashes,
  skipped: ReadonlySet<string>,
  bulkWork: BulkWork,
): Promise<Omit<BucketComparison, 'name'>> {
  const counts = { matching: 0, missing: 0, changed: 0, unexpected: 0 };
  const differences: BucketComparison['differences'][number][] = [];
  let scanned = 0;
  for (const key of keysOfEither(expected, found)) {
    if (++scanned % SCAN_STEP === 0) await bulkWork.pause(0);
    const [wanted, actual] = [expected.get(key) ?? null, found.get(key) ?? null];
    if (skipped.has(key) || (wanted === null && actual === null)) continue;
    if (wanted === actual) counts.matching += 1;
    else {
      const difference = actual === null ? 'missing' : wanted === null ? 'unexpected' : 'changed';
      counts[difference] += 1;
      if (differences.length < listedDifferencesMax) differences.push({ key, difference });
    }
  }
  return { equal: differences.length === 0, ...counts, skipped: skipped.size, differences };
}

function* keysOfEither(first: Hashes, second: Hashes): Generator<string> {
  yield* first.keys();
  for (const key of second.keys()) if (!first.has(key)) yield key;
}
