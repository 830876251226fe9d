import { LOWEST_SERVED_LEVEL, MetadError } from '@metad/contract';
import { asLogTime, delay, seededRandom } from '@metad/foundation';
import { FEATURE_LEVELS, type KindChangePorts } from '@metad/state-machine';
import { ManualClock } from '../../../libs/client/src/testing/manual-clock.js';

export function check(holds: boolean, invariant: string, facts: unknown): asserts holds {
  if (!holds) throw new Error(`${invariant}: ${JSON.stringify(facts)}`);
}

/** Returns null for an error that faults explain, and throws any other. */
export function ignoreFault(error: unknown) {
  if (error instanceof MetadError) return null;
  throw error;
}

/** What a schedule does besides transactions. Fewer features make a rare interleaving more likely. */
export interface ScheduleFeatures {
  /** The clients write referrers and targets instead of the other kinds. */
  readonly hasReferences?: boolean;
  /** The schedule adds and drops a unique constraint. It cannot also have references. */
  readonly changesConstraints?: boolean;
  /** The clients send declared commands and correlation ids. */
  readonly declaresCommands?: boolean;
  /** Table writers follow the logs. */
  readonly hasTables?: boolean;
}

const staleStampsMax = 30;

/** The time, randomness and concurrent tasks of one schedule. */
export class World {
  readonly clock = new ManualClock();
  /** False once the schedule starts no more requests and injects no more faults. */
  isActive = true;
  runningTasks = 0;
  /** The cluster's feature level, which the schedule raises. */
  level = LOWEST_SERVED_LEVEL;
  private staleStamps = 0;
  /** Counts what happened, so that a test can tell that the schedules are not trivial. */
  readonly counts = new Map<string, number>();
  private readonly errors: unknown[] = [];
  private readonly random;
  private jobCommands = 0;

  readonly hasReferences: boolean;
  readonly changesConstraints: boolean;
  readonly declaresCommands: boolean;

  constructor(seed: number, features: ScheduleFeatures = {}) {
    this.random = seededRandom(seed);
    this.hasReferences = features.hasReferences ?? false;
    this.changesConstraints = features.changesConstraints ?? false;
    this.declaresCommands = features.declaresCommands ?? false;
  }

  below = (bound: number) => this.random.below(bound);
  chance = (probability: number) => this.random.fraction() < probability;
  pick = <Item>(items: readonly Item[]) => items[this.below(items.length)]!;
  pause = (msMax: number) => delay(this.clock, 1 + this.below(msMax));
  count = (event: string) => this.counts.set(event, (this.counts.get(event) ?? 0) + 1);

  /** Returns the ports of a `KindChangeJob`. */
  jobPorts = (driver: KindChangePorts['driver']) => ({
    clock: this.clock,
    driver,
    isGathered: () => false,
    newCommandId: () => `00000000-0000-4000-9000-${String(++this.jobCommands).padStart(12, '0')}`,
    onRejected: (rejected: object) => check(false, 'kinds: a rewrite was rejected', rejected),
  });

  stamp = () => ({
    time: asLogTime(this.clock.now()),
    monotonic: this.clock.monotonic(),
    // After a raise, some leaders do not know of it yet.
    level: this.staleStamps > 0 && this.staleStamps-- % 3 === 0 ? LOWEST_SERVED_LEVEL : this.level,
  });

  raiseLevel() {
    [this.level, this.staleStamps] = [FEATURE_LEVELS.length, staleStampsMax];
  }

  spawn(task: Promise<unknown>) {
    this.runningTasks += 1;
    void task
      .catch(ignoreFault)
      .catch((error) => this.errors.push(error))
      .then(() => (this.runningTasks -= 1));
  }

  /** Repeats an action, with random pauses, while the schedule is active. */
  async repeat(pauseMsMax: number, action: () => Promise<unknown>) {
    for (await this.pause(pauseMsMax); this.isActive; await this.pause(pauseMsMax)) {
      await action().catch(ignoreFault);
    }
  }

  /** Advances the time, and throws the first error of a task. */
  async advance(ms: number) {
    await this.clock.advance(ms);
    if (this.errors.length > 0) throw this.errors[0];
  }
}
