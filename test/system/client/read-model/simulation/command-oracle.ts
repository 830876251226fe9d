// Lists the commands that the simulation has sent, and what each must do to a model's rows. It reads no
// event of the cluster, which tells it only where its logs end and which partition has a disk.
import { parseLogPosition } from '@metad/contract';
import type { MemoryMetad } from '@metad/client/testing';
import { lockKeyOfRecord } from '@metad/state-machine';
import type { Effect } from './expected-rows.js';

/** An index for each partition. */
type Cut = ReadonlyMap<number, number>;

/** A command's effects in one partition, which a model receives together. */
export interface Part {
  /** The numbers grow in the order of sending, through all restores. */
  readonly number: number;
  readonly partition: number;
  readonly time: string;
  readonly effects: readonly Effect[];
  /** The part's entry lies after `from`, and not after `to`, which is infinite until it is acknowledged. */
  readonly from: number;
  to: number;
}

interface Log {
  readonly parts: Part[];
  /** The number of the last part before each trim and erasure of the namespace, after a 0. A replay begins at one. */
  readonly beginnings: number[];
  readonly horizon: Cut;
  /** The end of the log after the last erasure of the namespace. */
  readonly erasedThrough: Cut;
  /** The entries that this log shares with each incarnation from which it descends. */
  readonly inherited: ReadonlyMap<string, Cut>;
}

const isAtOrAfter = (cut: Cut, other: Cut): boolean =>
  [...cut].every(([partition, index]) => index >= (other.get(partition) ?? 0));

export class CommandOracle {
  private readonly logs: (Log & { readonly incarnation: string })[] = [];
  private sent = 0;

  constructor(private readonly memory: MemoryMetad) {
    this.begin({
      parts: [],
      beginnings: [0],
      horizon: new Map(),
      erasedThrough: new Map(),
      inherited: new Map(),
    });
  }

  get present(): Log {
    return this.logs.at(-1);
  }

  partitionOf(id: string): number {
    const { map, now } = this.double;
    return map.partitionOf(lockKeyOfRecord(now.registry, 'disk', 'prod', id), true, 'prod');
  }

  /** Returns the number of restores before the position. */
  ageOf(position: string): number {
    const { incarnation } = parseLogPosition(position);
    return this.logs.findIndex((log) => log.incarnation === incarnation);
  }

  logOf(position: string): Log {
    return this.logs[this.ageOf(position)];
  }

  isRestoredSince(position: string): boolean {
    return this.logOf(position) !== this.present;
  }

  /** Sends a command at a time of its own. The caller sends one at a time. */
  async record<Result>(effects: readonly Effect[], send: () => Promise<Result>): Promise<Result> {
    await this.memory.advance(1);
    const [number, time] = [(this.sent += 1), new Date(this.double.time).toISOString()];
    const parts = [...this.end].flatMap(([partition, from]): Part[] => {
      const own = effects.filter(({ id }) => this.partitionOf(id) === partition);
      return own.length === 0
        ? []
        : [{ number, partition, time, effects: own, from, to: Infinity }];
    });
    this.present.parts.push(...parts);
    const result = await send();
    const end = await this.double.whileNoPartIsOpen(() => this.end);
    for (const part of parts) part.to = end.get(part.partition);
    return result;
  }

  /** Records that a trim or an erasure of the namespace is about to take place. */
  private markBeginning(): void {
    this.present.beginnings.push(this.sent);
  }

  async trim(): Promise<void> {
    this.markBeginning();
    await this.memory.trim();
    Object.assign(this.present, { horizon: this.end });
  }

  async eraseNamespace(): Promise<void> {
    this.markBeginning();
    await this.memory.erase({ namespace: 'prod' });
    Object.assign(this.present, { erasedThrough: this.end });
  }

  /** Returns a function that restores the cluster to the present. */
  backup(): () => Promise<void> {
    const backup = this.memory.backup();
    const { horizon, erasedThrough, incarnation, ...log } = this.logs.at(-1);
    const [parts, beginnings] = [[...log.parts], [...log.beginnings]];
    const inherited = new Map([...log.inherited, [incarnation, this.end]]);
    return async () => {
      await this.memory.advance(1);
      await this.memory.restore(backup);
      this.begin({
        parts: [...parts],
        beginnings: [...beginnings],
        horizon,
        erasedThrough,
        inherited,
      });
    };
  }

  /** Returns true if a restore has followed the position, and the log still has all that led to it and all after it. */
  isContinuable(position: string): boolean {
    const { incarnation, indexes } = parseLogPosition(position);
    const { inherited, horizon } = this.present;
    const shared = inherited.get(incarnation);
    return shared !== undefined && isAtOrAfter(shared, indexes) && isAtOrAfter(indexes, horizon);
  }

  /** Returns true if a disk was deleted by a command that tables at `position` may not have received. */
  hasDeletionAfter(position: string): boolean {
    const { indexes } = parseLogPosition(position);
    const received = this.logOf(position).parts.filter(
      ({ partition, to }) => to <= indexes.get(partition),
    );
    return this.logs
      .slice(this.ageOf(position))
      .flatMap(({ parts }) => parts)
      .some((one) => !received.includes(one) && one.effects.some(({ type }) => type === 'delete'));
  }

  private begin(log: Log): void {
    this.logs.push({ ...log, incarnation: this.double.incarnation });
  }

  private get double() {
    return this.memory['partitions'];
  }

  private get end(): Cut {
    const { double } = this;
    return new Map(double.partitions().map((one) => [one, double.machine(one).appliedIndex()]));
  }
}
