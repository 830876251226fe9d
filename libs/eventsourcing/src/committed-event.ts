import type { ChangeOrigin } from '@metad/contract';
import { commandIdOf, type AppliedEntry } from './applied-entry.js';
import type { RecordChange, StoredRecord, JsonRecordData } from './record.js';

/**
 * An event produced by a committed log entry, as passed to `@EventsHandler` classes. If a subclass
 * is registered for the event type, an application's handlers receive an instance of that subclass.
 * Projections never do, because a subclass can hide the properties that they store.
 */
export class CommittedEvent<Data = JsonRecordData> {
  /** The name of the event, such as `ResourceAssigned`. */
  readonly type: string;
  /** The event's payload, with the fields declared for this event type. */
  readonly data: Data;
  readonly kind: string;
  readonly namespace: string;
  /** The id of the record, which is unique within its kind and namespace. */
  readonly id: string;
  /**
   * The version of the record after the change. If the change deleted the record, this is the
   * version number assigned to the deletion.
   */
  readonly version: number;
  /**
   * The record before the change, or null if the change created it. Like `after`, it has its fields
   * in `value`, including those that a past version in SQL lacks.
   */
  readonly before: StoredRecord | null;
  /** The record after the change, or null if the change removed it. */
  readonly after: StoredRecord | null;
  /**
   * The partition that produced the event. `partition`, `index` and `step` together identify the
   * event uniquely. Within a partition, events are ordered by `index` and then by `step`.
   */
  readonly partition: number;
  readonly index: number;
  /** The position of the event among those of its log entry, counted from 0. */
  readonly step: number;
  /**
   * The timestamp of the log entry that produced the event, in milliseconds since the Unix epoch.
   */
  readonly time: number;
  /** The name of the command, or null if the cluster made the change itself, as on lease expiry. */
  readonly command: string | null;
  readonly commandId: string | null;
  /**
   * The name that the command's sender supplied to identify itself. The server does not verify this
   * name.
   */
  readonly actor: string | null;
  /** The authenticated caller, such as `token:billing`; null if there was none. */
  readonly provedBy: string | null;
  readonly reason: string | null;
  /** Set if the record's kind had `history: false` when the event occurred. */
  declare readonly hasNoHistory?: true;
  /** The intent, the cause and the ids of the change. Absent if the change has none of them. */
  declare readonly origin?: ChangeOrigin;

  constructor(change: RecordChange, entry: AppliedEntry) {
    this.type = change.type;
    this.data = change.data as Data;
    this.kind = change.kind;
    this.namespace = change.namespace;
    this.id = change.key;
    this.version = change.version;
    this.before = change.before;
    this.after = change.after;
    this.partition = entry.partition;
    this.index = entry.index;
    this.step = entry.changes.indexOf(change);
    this.time = entry.time;
    this.command = entry.command;
    this.commandId = commandIdOf(change, entry);
    this.actor = entry.actor;
    this.provedBy = entry.provedBy;
    this.reason = entry.reason;
    // A subclass may have a member of its own with one of these names, such as a getter.
    if (change.hasNoHistory && !Reflect.has(this, 'hasNoHistory')) this.hasNoHistory = true;
    if (change.origin && !Reflect.has(this, 'origin')) this.origin = change.origin;
  }
}

/**
 * The constructor of `CommittedEvent` or of a subclass. The name of a subclass must equal the event
 * type that it represents, such as `ResourceAssigned`.
 */
export type EventClass = new (change: RecordChange, entry: AppliedEntry) => CommittedEvent<unknown>;

/** The registered event classes, keyed by record kind and then by event type. */
const eventClasses = new Map<string, Map<string, EventClass>>();

/**
 * Class decorator that registers a subclass of `CommittedEvent` for a record kind. The subclass is
 * used for the events whose type equals the class name.
 */
export function KindEvent(kind: string): (target: EventClass) => void {
  return (target) => {
    const classes = eventClasses.get(kind) ?? new Map<string, EventClass>();
    eventClasses.set(kind, classes.set(target.name, target));
  };
}

/** Returns the class that is registered for an event type, if there is one. */
export const findEventClass = (kind: string, type: string): EventClass | undefined =>
  eventClasses.get(kind)?.get(type);

/** Creates the event object for one record change in an applied log entry. */
export function createEvent(change: RecordChange, entry: AppliedEntry): CommittedEvent {
  const type = findEventClass(change.kind, change.type) ?? CommittedEvent;
  return new type(change, entry) as CommittedEvent;
}
