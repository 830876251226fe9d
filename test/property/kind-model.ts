/**
 * A simple reference implementation of a kind's rules. It is mutable, has no events and shares no
 * code with the product. The property tests run it beside the state machine and compare every
 * outcome and every record.
 */
export interface KindModel {
  /**
   * Executes one command; called only if the `expect` precondition holds. Returns the outcome that
   * the client must see: `applied`, `noop` or an error code.
   */
  apply(command: string, data: Fields, at: ModelMoment): string;
  /** Handles a record whose time to live has ended. */
  expire?(record: ModelRecord, at: ModelMoment): void;
  /** The model's records, keyed by `<kind>:<key>`. */
  readonly records: Map<string, ModelRecord>;
  /**
   * Returns the key of the record that a command targets, or null if it targets several records.
   */
  keyOf(command: string, data: Fields): string | null;
}

/** The `data` object of a command. Ids are strings. */
export type Fields = Readonly<Record<string, unknown>>;

export const textOf = (data: Fields, name: string): string => data[name] as string;

export interface ModelMoment {
  readonly time: number;
  /** Allocates the version number for the next change. */
  nextVersion(): number;
  readonly expect: Readonly<Record<string, unknown>> | null;
}

export interface ModelRecord {
  value: Record<string, unknown>;
  version: number;
  owner: string | null;
  fence: number | null;
  /** The log time at which the time to live started. */
  since: number;
  /** The time to live, or null if the record has none. */
  ttlMs: number | null;
}

/** Creates a record with no owner and no time to live. */
export const plainRecord = (value: Record<string, unknown>, version: number): ModelRecord => ({
  value,
  version,
  owner: null,
  fence: null,
  since: 0,
  ttlMs: null,
});

export const isOver = ({ since, ttlMs }: ModelRecord, time: number): boolean =>
  ttlMs !== null && since + ttlMs <= time;

/** Returns a copy of `fields` without the properties that are undefined or null. */
export const defined = (fields: Record<string, unknown>): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined && value !== null),
  );

/** True if two values are deeply equal, ignoring the order of properties. */
export const isSame = (left: unknown, right: unknown): boolean => sorted(left) === sorted(right);

function sorted(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(sorted).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${entries.map(([name, part]) => `${name}:${sorted(part)}`).join()}}`;
}
