import { pause } from '../fixtures/eventually.js';
import { INITIAL_CPU, type CpuById } from './capacity.js';
import { initialHosting, type Hosting } from './hosting.js';
import { initialVolumes, type VolumePast, type VolumeState } from './volumes.js';

/** The records that the steps use, as `namespace/name`. All are of the custom kind `note`. */
export const KEYS = ['prod/a', 'prod/b', 'prod/c', 'prod/d', 'staging/a', 'staging/b'];

export function splitKey(key: string): { namespace: string; name: string } {
  const [namespace = '', name = ''] = key.split('/');
  return { namespace, name };
}

/** An acknowledged write or deletion. */
export interface Change {
  readonly key: string;
  /** A text that no other change has, or null for a deletion. */
  readonly value: string | null;
  readonly commandId: string;
  readonly sentAt: number;
  readonly partition: number;
  readonly index: number;
  /** `optional`: a restored backup lacked the change, but PostgreSQL may still have its row. */
  history: 'kept' | 'optional' | 'trimmed' | 'erased';
}

/** Everything that a restore takes back to an earlier moment. It must be plain data. */
export interface State {
  readonly changes: Change[];
  readonly erasedValues: string[];
  /** The optional fields that were added to the kind. */
  readonly addedFields: string[];
  cpu: CpuById;
  hosting: Hosting;
  readonly volumes: VolumeState;
}

/** A moment that a backup has reported as restorable. */
export interface RestorePoint {
  readonly location: string;
  readonly moment: number;
  readonly isInTransfer?: true;
  readonly state: State;
}

/** A time during which no step was changing the state. */
interface Period {
  readonly from: number;
  until: number;
  readonly state: State;
}

/** What the cluster and its backups must contain. */
export class Model {
  state: State = {
    changes: [],
    erasedValues: [],
    addedFields: [],
    cpu: { ...INITIAL_CPU },
    hosting: initialHosting(),
    volumes: initialVolumes(),
  };
  restorePoints: RestorePoint[] = [];
  /** The number of restores and recoveries so far. */
  incarnation = 0;
  /** The time at which the last restore or recovery had ended. */
  restoredAt = -Infinity;
  /** The time during which the kind `volume` last changed. */
  lastKindChange = { from: 0, until: 0 };
  /** The moment to which `read-past` and `undo-volumes` go back. */
  past: VolumePast | null = null;
  /** The highest fence that any history has given, including those that were lost. */
  highestFence = 0;
  /** The key of every value that was ever written, even if a restore has undone the write. */
  readonly keysByValue = new Map<string, string>();
  private periods: Period[] = [];

  newValue(key: string): string {
    const value = `value-${this.keysByValue.size + 1}-of-${key}`;
    this.keysByValue.set(value, key);
    return value;
  }

  /**
   * Runs `work`, which changes the cluster and then the state. It is unknown when exactly the change
   * takes effect, so the moments during `work` never become restore points.
   */
  async update<T>(work: (state: State) => Promise<T>): Promise<T> {
    const current = this.periods.at(-1);
    if (current) current.until = Date.now();
    await pause(5); // Timestamps in the log are rounded to milliseconds.
    const result = await work(this.state);
    await pause(5);
    this.beginPeriod();
    return result;
  }

  beginIncarnation(state: State): void {
    this.state = structuredClone(state);
    this.incarnation += 1;
    this.restoredAt = Date.now();
    this.periods = [];
    this.past = null;
    this.beginPeriod();
  }

  /** Returns a copy of each state that this incarnation had in a time range, with its last moment. */
  statesBetween(from: number, until: number): { moment: number; state: State }[] {
    return this.periods
      .filter((period) => Math.max(period.from, from) <= Math.min(period.until, until))
      .map((period) => ({
        moment: Math.min(period.until, until),
        state: structuredClone(period.state),
      }));
  }

  private beginPeriod(): void {
    this.periods.push({ from: Date.now(), until: Infinity, state: structuredClone(this.state) });
  }
}

/** Returns the value of each existing record by its key. */
export function recordsOf({ changes }: State): Record<string, string> {
  const records: Record<string, string> = {};
  for (const { key, value } of changes) {
    if (value === null) delete records[key];
    else records[key] = value;
  }
  return records;
}

/** Returns the histories that a record may have. There are several only if changes are optional. */
export function allowedHistories({ changes }: State, key: string): (string | null)[][] {
  const own = changes.filter((change) => change.key === key && change.history !== 'erased');
  const values = own.map(({ value }) => value);
  const trimmed = own.filter(({ history }) => history === 'trimmed').length;
  const optional = own.filter(({ history }) => history === 'optional').length;
  return Array.from({ length: optional + 1 }, (_, lost) => {
    const horizon = trimmed + lost;
    // A record that exists at the horizon keeps its value in a HistoryBegins row.
    return values.slice(values[horizon - 1] ? horizon - 1 : horizon);
  });
}
