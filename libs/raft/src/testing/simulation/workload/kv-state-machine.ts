import { asLogIndex } from '@metad/foundation';
import type { LogIndex } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../../../core/index.js';
import type { StateSnapshot, StateMachine } from '../../../node/state-machine-port.js';
import { decodeCommand } from './kv-command.js';

/**
 * Receives a notification for every entry that the state machine applies and every snapshot that it
 * restores.
 */
interface ApplyObserver {
  applied(entry: Entry, effect: string | null, digest: number): void;
  restored(index: LogIndex, digest: number): void;
}

/** Deliberate state machine bugs, used to prove that the simulation detects them. */
export interface KvStateMachineBugs {
  readonly deduplicationNotInSnapshot: boolean;
}

export const NO_STATE_MACHINE_BUGS: KvStateMachineBugs = { deduplicationNotInSnapshot: false };

/** The horizons are stored as ordinary values, so that snapshots and the digest include them. */
const HORIZON_KEY = 'horizon';
const FUTURE_HORIZONS_KEY = 'futureHorizons';

interface Image {
  readonly index: number;
  readonly values: readonly (readonly [string, string])[];
  readonly done: readonly string[];
}

/** FNV-1a over a string, 32 bits. */
function hash(text: string): number {
  let result = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    result = Math.imul(result ^ text.charCodeAt(at), 0x01000193);
  }
  return result >>> 0;
}

/**
 * The simulation's state machine: a small key-value map that deduplicates commands, like the real
 * one. Its digest is the XOR of one hash per key, so it does not depend on order.
 */
export class KvStateMachine implements StateMachine {
  private index = asLogIndex(0);
  private values = new Map<string, string>();
  private done = new Set<string>();
  private digest = 0;

  constructor(
    private readonly observer: ApplyObserver,
    private readonly bugs: KvStateMachineBugs,
  ) {}

  appliedIndex(): LogIndex {
    return this.index;
  }

  get(key: string): string {
    return this.values.get(key) ?? '';
  }

  apply(entry: Entry): unknown {
    this.index = entry.index;
    const effect = entry.kind === 'command' ? this.execute(entry.data) : null;
    this.observer.applied(entry, effect, this.digest);
    return entry.index;
  }

  /** Executes a command and returns its id, or returns null if the command is a duplicate. */
  private execute(data: Uint8Array): string | null {
    const { id, kind, key, value } = decodeCommand(data);
    if (this.done.has(id)) return null;
    this.done.add(id);
    if (kind === 'retain') this.retain(key, Number(value));
    else this.put(key, kind === 'set' ? value : String(Number(this.get(key)) + 1));
    return id;
  }

  /**
   * Moves the horizon so that `count` periods or entries remain after it. A period is the time
   * between two `retain` commands that count periods.
   */
  private retain(unit: string, count: number): void {
    const noted = [...this.futureHorizons(), ...(unit === 'periods' ? [this.index] : [])];
    const wanted = unit === 'periods' ? (noted.at(-count - 1) ?? 0) : this.index - count;
    const horizon = Math.max(this.horizonIndex(), wanted);
    this.put(HORIZON_KEY, String(horizon));
    this.put(FUTURE_HORIZONS_KEY, noted.filter((index) => index > horizon).join());
  }

  horizonIndex(): LogIndex {
    return asLogIndex(Number(this.get(HORIZON_KEY)));
  }

  futureHorizons(): readonly LogIndex[] {
    return this.get(FUTURE_HORIZONS_KEY).split(',').filter(Boolean).map(Number).map(asLogIndex);
  }

  private put(key: string, value: string): void {
    const before = this.values.get(key);
    if (before !== undefined) this.digest ^= hash(`${key}=${before}`);
    this.values.set(key, value);
    this.digest ^= hash(`${key}=${value}`);
  }

  /** Serializes the whole state as of `appliedIndex()`. */
  serialize(): Uint8Array {
    const { index, values, done } = this;
    const kept = this.bugs.deduplicationNotInSnapshot ? [] : [...done];
    const image: Image = { index, values: [...values], done: kept };
    return new TextEncoder().encode(JSON.stringify(image));
  }

  load(bytes: Uint8Array): void {
    const image = JSON.parse(new TextDecoder().decode(bytes)) as Image;
    this.index = asLogIndex(image.index);
    this.values = new Map();
    this.digest = 0;
    for (const [key, value] of image.values) this.put(key, value);
    this.done = new Set(image.done);
    this.observer.restored(this.index, this.digest);
  }

  capture(): StateSnapshot {
    const bytes = this.serialize();
    return {
      index: this.index,
      // The snapshot cost varies, so that the simulation covers both ways of making a base
      // snapshot: capturing the state in advance, and replaying the log.
      entriesWorth: this.values.has(HORIZON_KEY) ? this.index % 64 : 0,
      chunks: async function* () {
        for (let at = 0; at < bytes.length; at += 512) yield bytes.slice(at, at + 512);
      },
      release: () => undefined,
    };
  }

  async restore(_meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    this.load(Buffer.concat(parts));
  }
}
