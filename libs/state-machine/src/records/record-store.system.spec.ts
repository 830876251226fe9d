import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asCumulativeLeaderTimeMs, asLogIndex, asLogTime } from '@metad/foundation';
import { RecordSetDigest, recordHash, type Lease, type StoredRecord } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { same } from '../../../../test/fixtures/same.js';
import { dueRuns } from '../../../../test/fixtures/share.js';
import {
  SNAPSHOT_BLOCK_HEADER_BYTES,
  readRecordBlock,
  type RecordStoreSnapshot,
} from './record-store-snapshot.js';
import { RecordStore } from './record-store.js';

const kinds = ['tenant', 'resource', 'instance'];
const namespaces = ['prod', 'dev'];
const keys = ['a', 'b', 'ä', '😀/x', 'k'.repeat(512), 'ab'];
const sizes = [0, 10, 1_000, 9_000, 70_000];

const change = fc.record({
  kind: fc.constantFrom(...kinds),
  namespace: fc.constantFrom(...namespaces),
  key: fc.constantFrom(...keys),
  what: fc.constantFrom('put', 'put', 'put', 'remove', 'renew', 'image', 'release'),
  bytes: fc.constantFrom(...sizes),
  text: fc.constantFrom('x', 'é', '😀'),
  leased: fc.boolean(),
});
type Change = typeof change extends fc.Arbitrary<infer C> ? C : never;

const nameOf = ({ kind, namespace, key }: Pick<Change, 'kind' | 'namespace' | 'key'>): string =>
  `${kind} ${namespace} ${key}`;

const leaseUntil = (end: number): Lease => ({
  ttlMs: 5,
  end: asCumulativeLeaderTimeMs(end),
  endsAt: asLogTime(end + 5),
  shownEnd: asLogTime(end),
});
const ownedUntil = (owner: string, fence: number, end: number) => ({
  owner,
  fence,
  lease: leaseUntil(end),
});

/** A record store paired with a simple reference model. */
class Both {
  readonly store = new RecordStore(BUILT_IN_KINDS, 7);
  readonly model = new Map<string, StoredRecord>();
  readonly images: { image: RecordStoreSnapshot; held: StoredRecord[] }[] = [];
  private index = 0;

  step({ what, kind, namespace, key, bytes, text, leased }: Change): void {
    this.index += 1;
    const name = nameOf({ kind, namespace, key });
    const before = this.model.get(name) ?? null;
    switch (what) {
      case 'put': {
        const value = { tenantId: 't', text: text.repeat(bytes / text.length), n: this.index };
        this.put(before, {
          kind,
          namespace,
          key,
          value,
          version: (before?.version ?? 0) + 1,
          lease: leased ? leaseUntil(1e9) : null,
          ownership: leased ? ownedUntil(text, this.index, 2e9) : null,
          createdAt: before?.createdAt ?? asLogTime(this.index),
          index: asLogIndex(this.index),
          updatedAt: asLogTime(this.index),
        });
        break;
      }
      case 'remove':
        if (before === null) break;
        this.store.replace(before, null);
        this.model.delete(name);
        break;
      case 'renew':
        if (before === null || before.lease === null) break;
        this.renew(before, { ...before, lease: leaseUntil(1e9 + this.index) });
        break;
      case 'image':
        this.images.push({ image: this.store.image(), held: this.sorted() });
        break;
      case 'release':
        this.images.shift()?.image.release();
    }
  }

  put(before: StoredRecord | null, after: StoredRecord): void {
    this.store.replace(before, after);
    this.model.set(nameOf(after), after);
  }

  renew(before: StoredRecord, after: StoredRecord): void {
    this.store.renew(before, after);
    this.model.set(nameOf(after), after);
  }

  sorted(): StoredRecord[] {
    return sorted(this.model.values());
  }
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, one) => sum + one, 0);

const sorted = (records: Iterable<StoredRecord>): StoredRecord[] =>
  [...records].sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));

function fromBlocks(image: RecordStoreSnapshot): StoredRecord[] {
  const records: StoredRecord[] = [];
  for (const block of image.blocks()) {
    records.push(...readRecordBlock(block.subarray(SNAPSHOT_BLOCK_HEADER_BYTES), image.names));
  }
  return sorted(records);
}

describe('the record store', () => {
  it('stores, finds, counts and digests records, and leaves snapshots unchanged', () => {
    fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 150 }), (changes) => {
        const both = new Both();
        const { store, model } = both;
        for (const each of changes) {
          both.step(each);
          const { kind, namespace, key } = each;
          same(store.get(kind, namespace, key), model.get(nameOf(each)) ?? null);
        }
        same(sorted(store.records()), both.sorted());
        expect(store.size).toBe(model.size);
        const anew = new RecordStore(BUILT_IN_KINDS);
        for (const record of model.values()) anew.replace(null, record);
        expect(store.shares).toEqual(anew.shares);
        const shares = [...store.shares.values()];
        expect(sumOf(shares.map(({ records }) => records))).toBe(model.size);
        expect(sumOf(shares.map(({ bytes }) => bytes))).toBe(store.bytes.live);
        for (const kind of kinds) {
          const digest = new RecordSetDigest();
          for (const record of model.values()) {
            if (record.kind === kind) digest.add(recordHash(record));
            same(store.get(record.kind, record.namespace, record.key), record);
          }
          expect(store.digestOf(kind).toString()).toBe(digest.toString());
          for (const namespace of namespaces) {
            const some = both.sorted().filter((one) => one.kind === kind);
            const wanted = some.filter((one) => one.namespace === namespace);
            same(sorted(store.records(kind, namespace)), wanted);
          }
        }
        for (const { image, held } of both.images) {
          same(sorted(image.records()), held);
          same(fromBlocks(image), held);
        }
      }),
      { numRuns: dueRuns(200).numRuns },
    );
  });

  it('has the same content when writes are deferred', () => {
    const groups = fc.array(fc.array(change, { maxLength: 12 }), { maxLength: 12 });
    const isChange = ({ what }: Change): boolean => what !== 'image' && what !== 'release';
    fc.assert(
      fc.property(groups, (drawn) => {
        const [late, early] = [new Both(), new Both()];
        for (const changes of drawn.map((group) => group.filter(isChange))) {
          late.store.withDeferredWrites(() => {
            for (const each of changes) {
              late.step(each);
              const { kind, namespace, key } = each;
              same(late.store.get(kind, namespace, key), late.model.get(nameOf(each)) ?? null);
            }
          });
          for (const each of changes) early.step(each);
          same(sorted(late.store.records()), late.sorted());
          expect(late.store.digest().toString()).toBe(early.store.digest().toString());
          expect(late.store.bytes.live).toBe(early.store.bytes.live);
        }
      }),
      { numRuns: dueRuns(200).numRuns },
    );
  });

  it('is as before once deferred writes are undone', () => {
    const changes = fc.array(
      change.map((one) => ({ ...one, kind: 'tenant', namespace: 'prod', bytes: 10 })),
    );
    fc.assert(
      fc.property(changes, changes, (first, undone) => {
        const both = new Both();
        const { store } = both;
        for (const each of first) both.step(each);
        const [records, digest] = [both.sorted(), store.digest().toString()];
        const read = ({ kind, namespace, key }: Change) => store.get(kind, namespace, key);
        store.withDeferredWrites(() => {
          const log = undone.map((each) => [read(each), (both.step(each), read(each))] as const);
          for (const [before, after] of log.reverse())
            if (before !== after) store.replace(after, before);
        });
        same([sorted(store.records()), store.digest().toString()], [records, digest]);
      }),
      { numRuns: dueRuns(200).numRuns },
    );
  });

  it('keeps the deferred writes made before an exception, and later writes', () => {
    const both = new Both();
    const put: Change = {
      kind: 'tenant',
      namespace: 'prod',
      key: 'a',
      what: 'put',
      bytes: 10,
      text: 'x',
      leased: false,
    };
    both.step(put);
    const broken = () =>
      both.store.withDeferredWrites(() => {
        both.step({ ...put, text: 'é' });
        throw new Error('broken');
      });
    expect(broken).toThrow('broken');
    both.step({ ...put, key: 'b' });
    same(sorted(both.store.records()), both.sorted());
  });

  it('finds ten thousand keys, and none that was removed', () => {
    const both = new Both();
    const blank = { kind: 'tenant', namespace: 'prod', what: 'put', bytes: 10, text: 'x' } as const;
    for (let n = 0; n < 10_000; n += 1) {
      both.step({ ...blank, key: `tenant-${n}`, leased: false });
    }
    for (let n = 0; n < 10_000; n += 3) {
      both.step({ ...blank, key: `tenant-${n}`, what: 'remove', leased: false });
    }
    for (let n = 0; n < 10_000; n += 1) {
      const found = both.store.get('tenant', 'prod', `tenant-${n}`);
      same(found?.key, n % 3 === 0 ? undefined : `tenant-${n}`);
    }
    expect(both.store.size).toBe(both.model.size);
  });

  it('keeps dead bytes within its limit, whatever is replaced', () => {
    const both = new Both();
    const blank = { kind: 'resource', namespace: 'prod', what: 'put', text: 'x' } as const;
    let most = 0;
    for (let n = 0; n < 60_000; n += 1) {
      // Records that change constantly are stored next to records that rarely change.
      const key = n % 7 === 0 ? `cold-${n % 1_400}` : `hot-${n % 50}`;
      both.step({ ...blank, key, bytes: 100 + (n % 300), leased: false });
      const { live, dead } = both.store.bytes;
      most = Math.max(most, dead - live / 2);
    }
    expect(most).toBeLessThanOrEqual(64 * 1024);
    expect(sorted(both.store.records())).toEqual(both.sorted());
  });
});
