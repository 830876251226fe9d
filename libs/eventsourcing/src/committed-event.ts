import type { AppliedEntry } from './applied-entry.js';
import type { RecordChange, StoredRecord, Value } from './record.js';

/**
 * An event that a committed log entry has caused, as `@EventsHandler` classes receive it. An event
 * whose type has a class of its own is an instance of that subclass.
 */
export class CommittedEvent<Data = Value> {
  /** The name of the event, such as `ResourceAssigned`. */
  readonly type: string;
  /** The fields of the event, as its kind declares them. */
  readonly data: Data;
  readonly kind: string;
  readonly namespace: string;
  /** The id of the record, which is unique within its kind and namespace. */
  readonly id: string;
  /** The version of the record after the change, or the version of its removal. */
  readonly version: number;
  /** The record before the change, or null if the change created it. */
  readonly before: StoredRecord | null;
  /** The record after the change, or null if the change removed it. */
  readonly after: StoredRecord | null;
  /** Together, `partition`, `index` and `step` identify the event and order it in its partition. */
  readonly partition: number;
  readonly index: number;
  /** The position of the event among those of its log entry, counted from 0. */
  readonly step: number;
  /** The log time of the entry, in milliseconds since the Unix epoch. */
  readonly time: number;
  /** The name of the command, or null if the cluster made the change itself, as on lease expiry. */
  readonly command: string | null;
  readonly commandId: string | null;
  /** The name that the caller gave for itself. */
  readonly actor: string | null;
  /** The authenticated caller, such as `token:billing`; null if there was none. */
  readonly provedBy: string | null;
  readonly reason: string | null;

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
    this.commandId = entry.commandId;
    this.actor = entry.actor;
    this.provedBy = entry.provedBy;
    this.reason = entry.reason;
  }
}

/** `CommittedEvent` or a subclass. The name of a subclass is the type of its events. */
export type EventClass = new (change: RecordChange, entry: AppliedEntry) => CommittedEvent<unknown>;

/** The registered classes, by kind and then by event type. */
const eventClasses = new Map<string, Map<string, EventClass>>();

/** Registers a subclass of `CommittedEvent` for the events of `kind` that have the class's name. */
export function KindEvent(kind: string): (target: EventClass) => void {
  return (target) => {
    const classes = eventClasses.get(kind) ?? new Map<string, EventClass>();
    eventClasses.set(kind, classes.set(target.name, target));
  };
}

/** Returns the class that is registered for an event type, if there is one. */
export const eventClassOf = (kind: string, type: string): EventClass | undefined =>
  eventClasses.get(kind)?.get(type);

/** Creates the event for one change of an entry. */
export function createEvent(change: RecordChange, entry: AppliedEntry): CommittedEvent {
  const type = eventClassOf(change.kind, change.type) ?? CommittedEvent;
  return new type(change, entry) as CommittedEvent;
}
