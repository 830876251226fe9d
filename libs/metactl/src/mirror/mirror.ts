import { createHash, randomUUID } from 'node:crypto';
import { canonicalJson } from '@metad/foundation';
import { DeletionGuard } from './deletion-guard.js';
import type {
  KeyValueStoreSource,
  MirroredKeyRevisions,
  SourceKeyValueBatch,
} from './key-source.js';
import type { MirroredRecord, MirrorState } from './mirror-state.js';
import {
  addressId,
  UnreadableValue,
  type ExpectedRecord,
  type MappedKey,
  type RecordAddress,
  type RecordMapper,
} from './record-mapper.js';
import { RecordRejected, type RecordStore } from './record-store.js';
import { SourceImage } from './source-image.js';

/** Maximum number of records that are compared or written at the same time. */
const concurrencyMax = 64;
/** Maximum number of rejected records that are retried after a batch, longest waiting first. */
const retriesMax = 100;
/** Interval between comparisons of all records, which find the changes made in metad. */
const fullComparisonMs = 300_000;

/** A key that could not be mirrored, and the reason. */
export interface RejectedKey {
  readonly key: string;
  readonly reason: string;
}

/** One line of the result of `metactl mirror --verify`. */
export interface Difference {
  readonly type: 'missing' | 'different' | 'extra' | 'rejected' | 'unchecked';
  /** The record's key fields, joined with slashes. */
  readonly record: string;
  /** The record's first source key, if it has or had one. */
  readonly key: string | null;
  readonly detail: string;
}

export interface MirrorCounts {
  /** Number of keys that have been copied from the source store. */
  readonly keys: number;
  /** Number of keys whose records could not be written or removed. */
  readonly refused: number;
  /** Number of keys that no rule matches. */
  readonly leftOut: number;
  /** Number of deleted keys whose deletion is held back. */
  readonly held: number;
}

export interface MirrorOptions {
  readonly mapper: RecordMapper;
  readonly state: MirrorState;
  readonly store: RecordStore;
  readonly allowMassDelete?: boolean;
  readonly now?: () => number;
  onProgress?(done: number, total: number): void;
  /** Called after each batch, with the number of records that the source store changed. */
  onBatch?(standing: string, changes: number): Promise<void> | void;
}

/**
 * Keeps records equal to the keys of an external store. The mirror holds an image of the source,
 * compares records with it, and writes those that differ. It compares all records whenever it
 * connects and periodically after that, and otherwise only those whose keys have changed.
 * Rejected records are retried after each change, up to a limit, and all of them at a full comparison.
 */
export class Mirror {
  readonly image: SourceImage;
  private readonly guard = new DeletionGuard();
  private readonly rejections = new Map<string, readonly RejectedKey[]>();
  /** The number of deleted keys of each record whose change is held back. */
  private held = new Map<string, number>();

  constructor(private readonly options: MirrorOptions) {
    this.image = new SourceImage(options.mapper);
  }

  get counts(): MirrorCounts {
    return {
      keys: this.options.state.keyCount,
      refused: this.rejected().length,
      leftOut: this.image.unmapped.size,
      held: sum(this.held.values()),
    };
  }

  rejected(): RejectedKey[] {
    return [...this.rejections.values()].flat();
  }

  /** Copies the keys and then their changes until `signal` aborts, or only once if `isOnce`. */
  async run(source: KeyValueStoreSource, signal: AbortSignal, isOnce = false): Promise<void> {
    const { state, allowMassDelete = false, now = () => performance.now() } = this.options;
    this.releaseUnmappedKeys();
    let comparedAt = -Infinity;
    for await (const batch of source.follow(signal, this.copiedKeys(!allowMassDelete))) {
      const changed = this.image.apply(batch);
      const isFull = now() - comparedAt >= fullComparisonMs;
      const due = isFull ? this.allIds() : new Set([...changed, ...this.held.keys()]);
      try {
        if (!allowMassDelete) this.holdMassDeletion(due);
        await this.synchronize([...due], signal);
        // The changes may have removed the cause of a rejection, such as a missing parent record.
        await this.synchronize([...this.rejections.keys()].slice(0, retriesMax), signal);
      } finally {
        await state.save();
      }
      if (isFull) comparedAt = now();
      await this.options.onBatch?.(batch.standing, changed.size);
      if (isOnce || signal.aborted) return;
    }
  }

  /** Compares all records with the source store, and changes nothing. */
  async verify(
    source: KeyValueStoreSource,
    signal: AbortSignal,
  ): Promise<{ standing: string; differences: Difference[] }> {
    this.releaseUnmappedKeys();
    const batches = source.follow(signal, this.copiedKeys(false));
    const batch = (await batches.next()).value as SourceKeyValueBatch;
    await batches.return(undefined);
    this.image.apply(batch);
    const differences: Difference[] = [];
    await this.forEach([...this.allIds()], signal, async (id) => {
      const difference = await this.differenceOf(id);
      if (difference !== null) differences.push(difference);
    });
    for (const address of await this.foreignRecords()) {
      const detail = 'no key of the source maps to this record';
      differences.push({ type: 'extra', record: nameOf(address), key: null, detail });
    }
    differences.sort((one, other) => (one.record < other.record ? -1 : 1));
    return { standing: batch.standing, differences };
  }

  /** Lists the records of the mapped kinds that neither the source nor the state file knows. */
  async foreignRecords(): Promise<RecordAddress[]> {
    const { store, state } = this.options;
    const foreign: RecordAddress[] = [];
    for await (const address of store.list()) {
      const id = addressId(address);
      if (!this.image.records.has(id) && !state.records.has(id)) foreign.push(address);
    }
    return foreign;
  }

  private allIds(): Set<string> {
    const { records } = this.options.state;
    return new Set([...this.image.records.keys(), ...records.keys(), ...this.rejections.keys()]);
  }

  /** Without `mustExplainLoss`, the source accepts missing keys even if its revision went back. */
  private copiedKeys(mustExplainLoss: boolean): MirroredKeyRevisions {
    const { state } = this.options;
    if (mustExplainLoss) return state;
    return { entries: () => Array.from(state.entries(), ([key]) => [key, '0'] as const) };
  }

  /** Removing a rule ends the mirroring of its keys, but keeps their records. */
  private releaseUnmappedKeys(): void {
    const { state, mapper } = this.options;
    for (const record of state.records.values()) {
      const keys = record.keys.filter(([key]) => mapper.keyMap.match(key) !== null);
      if (keys.length < record.keys.length) state.set({ ...record, keys });
    }
  }

  private holdMassDeletion(ids: ReadonlySet<string>): void {
    const { state } = this.options;
    const lost = new Map<string, number>();
    let records = 0;
    for (const id of ids) {
      const present = this.image.records.get(id);
      const gone = state.records.get(id)?.keys.filter(([key]) => !present?.has(key)) ?? [];
      if (gone.length === 0) continue;
      lost.set(id, gone.length);
      if (present === undefined) records += 1;
    }
    const copied = { keys: state.keyCount, records: state.records.size };
    const mustHold = this.guard.mustHold(copied, { keys: sum(lost.values()), records });
    this.held = mustHold ? lost : new Map<string, number>();
  }

  /**
   * Makes the records equal to the source. Parents must be created before their children and
   * removed after them, so writes follow the order of the rules, and removals the reverse order.
   */
  private async synchronize(ids: readonly string[], signal: AbortSignal): Promise<void> {
    const { state, mapper } = this.options;
    const steps = new Map<number, (() => Promise<void>)[]>();
    const schedule = (place: number, work: () => Promise<void>): void => {
      const step = steps.get(place) ?? [];
      step.push(work);
      steps.set(place, step);
    };
    for (const id of ids) {
      if (this.held.has(id)) continue;
      this.rejections.delete(id);
      const keys = this.image.keysOf(id);
      const before = state.records.get(id);
      if (keys.length > 0) {
        const place = keys.reduce((least, { match }) => Math.min(least, match.place), Infinity);
        const write = this.prepareWrite(id, keys, before);
        if (write !== null) schedule(place, write);
      } else if (before !== undefined && !this.hasUnreadableKey(before)) {
        const place = mapper.keyMap.match(before.keys[0]?.[0] ?? '')?.place ?? 0;
        schedule(-1 - place, () => this.remove(id, before));
      }
    }
    await state.save();
    const inOrder = [...steps].sort(([one], [other]) => one - other).map(([, step]) => step);
    const total = sum(inOrder.map((step) => step.length));
    let done = 0;
    for (const step of inOrder) {
      await this.forEach(step, signal, async (work) => {
        await work();
        this.options.onProgress?.((done += 1), total);
      });
    }
  }

  /** If a record's key comes from a value that has become unreadable, the record is kept. */
  private hasUnreadableKey({ keys }: MirroredRecord): boolean {
    return keys.some(([key]) => this.image.mapped.get(key)?.error !== undefined);
  }

  /**
   * Notes the record in the state before it is written, so that a crash cannot leave a record that
   * the mirror would never remove. Returns the function that writes it, or null if it is invalid.
   */
  private prepareWrite(
    id: string,
    keys: readonly MappedKey[],
    before: MirroredRecord | undefined,
  ): (() => Promise<void>) | null {
    const { state, store, mapper } = this.options;
    const revisions = keys.map(({ entry }) => [entry.key, entry.revision] as const);
    let assembled: ExpectedRecord;
    try {
      assembled = mapper.assemble(keys);
    } catch (error) {
      this.reject(id, revisions, error);
      return null;
    }
    const expected = withEarlierFields(assembled, before);
    const { address, put, data } = expected;
    const isComparable = store.canCompare(put);
    const sent = isComparable ? undefined : saltedHashOf([put, data], before?.sent);
    const after = { ...address, keys: revisions, fields: assembled.fields, sent };
    const wasSent =
      canonicalJson(before?.keys.toSorted()) === canonicalJson(revisions.toSorted()) &&
      (before?.sent ?? sent) === sent;
    state.set({ ...(before ?? { ...after, sent: sent && '' }), fields: expected.fields });
    return async () => {
      try {
        const unsent = wasSent ? undefined : data;
        const correction = isComparable ? (await store.compare(expected))?.correction : unsent;
        if (correction !== undefined) await store.write(expected, correction);
        state.set(after);
      } catch (error) {
        this.reject(id, revisions, error);
        if (before === undefined) state.forget(address);
        else state.set(before);
      }
    };
  }

  private async remove(id: string, record: MirroredRecord): Promise<void> {
    try {
      await this.options.store.remove(record);
      this.options.state.forget(record);
    } catch (error) {
      this.reject(id, record.keys, error);
    }
  }

  private reject(id: string, keys: MirroredRecord['keys'], error: unknown): void {
    const reason = reasonOf(error);
    this.rejections.set(
      id,
      keys.map(([key]) => ({ key, reason })),
    );
  }

  private async differenceOf(id: string): Promise<Difference | null> {
    const { state, store, mapper } = this.options;
    const keys = this.image.keysOf(id);
    const before = state.records.get(id);
    const [first] = keys;
    if (first === undefined) {
      if (before === undefined || !(await store.exists(before))) return null;
      const detail = 'the key no longer exists or now maps to another record';
      return { type: 'extra', record: nameOf(before), key: before.keys[0]?.[0] ?? null, detail };
    }
    const found = (type: Difference['type'], detail: string): Difference => ({
      type,
      record: nameOf(first.address),
      key: first.entry.key,
      detail,
    });
    try {
      const expected = withEarlierFields(mapper.assemble(keys), before);
      if (!store.canCompare(expected.put)) {
        return found('unchecked', `the effect of ${expected.put} cannot be compared`);
      }
      const mismatch = await store.compare(expected);
      return mismatch && found(mismatch.type, mismatch.detail);
    } catch (error) {
      return found('rejected', reasonOf(error));
    }
  }

  /** Runs `work` concurrently. After a failure, it waits for the calls under way and then throws. */
  private async forEach<Item>(
    items: readonly Item[],
    signal: AbortSignal,
    work: (item: Item) => Promise<void>,
  ): Promise<void> {
    const rest = items.values();
    const errors: unknown[] = [];
    const worker = async (): Promise<void> => {
      for (const item of rest) {
        if (errors.length > 0 || signal.aborted) return;
        await work(item).catch((error: unknown) => errors.push(error));
      }
    };
    await Promise.all(Array.from({ length: Math.min(concurrencyMax, items.length) }, worker));
    if (errors.length > 0) throw errors[0];
    signal.throwIfAborted();
  }
}

/** Returns the message of an error that concerns only one record, and throws any other error. */
function reasonOf(error: unknown): string {
  if (error instanceof UnreadableValue || error instanceof RecordRejected) return error.message;
  throw error;
}

/** Adds the fields that the mirror set earlier, so that they are removed if the source lacks them. */
const withEarlierFields = (record: ExpectedRecord, before?: MirroredRecord): ExpectedRecord => ({
  ...record,
  fields: [...new Set([...record.fields, ...(before?.fields ?? [])])].sort(),
});

const nameOf = ({ key }: RecordAddress): string => Object.values(key).join('/');

const hashOf = (value: unknown): string =>
  createHash('sha256').update(canonicalJson(value)).digest('base64url');

/**
 * Returns `salt.hash`, because the command may be a batch with secret values. Returns `earlier` if that
 * is a hash of the same value, with any salt or, as releases up to 0.6 wrote it, without one.
 */
function saltedHashOf(value: unknown, earlier = ''): string {
  const withSalt = (salt: string): string => `${salt}.${hashOf([salt, value])}`;
  const [salt = '', hash] = earlier.split('.');
  const isSame = earlier === (hash === undefined ? hashOf(value) : withSalt(salt));
  return isSame ? earlier : withSalt(randomUUID());
}

const sum = (numbers: Iterable<number>): number => [...numbers].reduce((all, one) => all + one, 0);
