import { UnreadableValue, type KeyMappings, type Meant } from './key-mapping.js';
import type { Batch, Entry, KeySource, MirroredKeys } from './key-source.js';

/** Commands under way at once. */
const underWayMax = 64;
/** Of what was refused, so much is tried again after each batch, the oldest refusals first. */
const againMax = 100;

/** A key whose meaning was refused, and why. */
export interface Refusal {
  readonly key: string;
  readonly reason: string;
}

interface MirrorCounts {
  /** Keys that are here as they are there. */
  readonly keys: number;
  readonly refused: number;
  /** Keys that no mapping is about. */
  readonly leftOut: number;
}

interface MirrorEvents {
  /** Of the changes of one batch. */
  onProgress(done: number, total: number): void;
  /** All that the other store had then is here, but for what was refused. */
  onLevel(standing: string, changes: number, counts: MirrorCounts): void;
}

/** Sends one command until its fate is known, and resolves with why it was refused, or null. */
type Carry = (meant: Meant) => Promise<string | null>;

/** What was carried over already, so that a restart finds what was removed meanwhile. */
export interface KnownKeys extends MirroredKeys {
  get(key: string): string | undefined;
  /** Null: it is gone. */
  set(key: string, revision: string | null): void;
  /** After each batch. */
  save(): Promise<void>;
}

/** Keeps records equal to the keys of another store. */
export class Mirror {
  private readonly refusals = new Map<string, { readonly entry: Entry; readonly reason: string }>();
  private readonly leftOut = new Set<string>();
  private keys = 0;

  constructor(
    private readonly mappings: KeyMappings,
    private readonly known: KnownKeys,
    private readonly carry: Carry,
    private readonly events: MirrorEvents,
  ) {
    for (const _key of known.entries()) this.keys += 1;
  }

  get counts(): MirrorCounts {
    const { keys, refusals, leftOut } = this;
    return { keys, refused: refusals.size, leftOut: leftOut.size };
  }

  refused(): Refusal[] {
    return Array.from(this.refusals, ([key, { reason }]) => ({ key, reason }));
  }

  /** Until `signal`; with `isOnce`, until all is here that there is now. */
  async run(source: KeySource, signal: AbortSignal, isOnce = false): Promise<void> {
    for await (const batch of source.follow(signal, this.known)) {
      const changes = this.changesIn(batch);
      await this.bring(changes);
      // What it needed, or what needed it, may have come or gone by now.
      const refused = Array.from(this.refusals.values(), ({ entry }) => entry);
      await this.bring(refused.slice(0, againMax));
      await this.known.save();
      this.events.onLevel(batch.standing, changes.length, this.counts);
      if (isOnce || signal.aborted) return;
    }
  }

  /** What was refused as it is now comes by itself, and not with each batch. */
  private changesIn({ isWhole, entries }: Batch): Entry[] {
    const isNews = ({ key, revision }: Entry): boolean =>
      this.known.get(key) !== revision && this.refusals.get(key)?.entry.revision !== revision;
    const changed = entries.filter(isNews);
    if (!isWhole) return changed;
    const there = new Set(entries.map(({ key }) => key));
    const gone = [...this.known.entries()].filter(([key]) => !there.has(key));
    const removed = gone.map(([key, was]) => ({ key, value: null, revision: `-${was}` }));
    this.leftOut.clear();
    for (const [key, { entry }] of this.refusals) {
      if (!there.has(key) && entry.value !== null) this.refusals.delete(key);
    }
    return [...removed.filter(isNews), ...changed];
  }

  /**
   * What belongs to something comes after it, and goes before it: puts in the order of the
   * mappings, removals in the opposite one.
   */
  private async bring(changes: readonly Entry[]): Promise<void> {
    const steps = new Map<number, (readonly [Entry, Meant])[]>();
    for (const entry of latest(changes)) {
      const meant = this.meant(entry);
      if (meant === null) continue;
      const place = meant.isRemoval ? -1 - meant.place : meant.place;
      const step = steps.get(place) ?? [];
      step.push([entry, meant]);
      steps.set(place, step);
    }
    let done = 0;
    const work = async ([entry, meant]: readonly [Entry, Meant]): Promise<void> => {
      this.settle(entry, await this.carry(meant));
      this.events.onProgress((done += 1), changes.length);
    };
    const inOrder = [...steps].sort(([one], [other]) => one - other);
    for (const [, step] of inOrder) await eachOf(step, work);
  }

  private meant(entry: Entry): Meant | null {
    try {
      const meant = this.mappings.meant(entry);
      if (meant !== null) return meant;
      if (entry.value === null) this.leftOut.delete(entry.key);
      else this.leftOut.add(entry.key);
      return null;
    } catch (error) {
      if (!(error instanceof UnreadableValue)) throw error;
      this.refuse(entry, error.message);
      return null;
    }
  }

  /** It goes behind the others that are refused. */
  private refuse(entry: Entry, reason: string): void {
    this.refusals.delete(entry.key);
    this.refusals.set(entry.key, { entry, reason });
  }

  private settle(entry: Entry, refusal: string | null): void {
    if (refusal !== null) return this.refuse(entry, refusal);
    const { key, value, revision } = entry;
    this.refusals.delete(key);
    const was = this.known.get(key) === undefined ? 0 : 1;
    this.known.set(key, value === null ? null : revision);
    this.keys += (value === null ? 0 : 1) - was;
  }
}

/** Of several changes of a key, the last. */
const latest = (changes: readonly Entry[]): Iterable<Entry> =>
  new Map(changes.map((entry) => [entry.key, entry])).values();

async function eachOf<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const rest = items.values();
  const worker = async (): Promise<void> => {
    for (const item of rest) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(underWayMax, items.length) }, worker));
}
