/**
 * The event-sourcing building blocks: records, deciders (the rules that turn a command into
 * events), committed events, content hashes and digests.
 *
 * Invariants:
 * - Deciders are pure and synchronous, so every replica computes the same result.
 * - Records and values are never mutated. The hash and JSON caches rely on this.
 */
export type {
  JsonRecordData,
  Lease,
  RecordOwnerLease,
  StoredRecord,
  RecordChange,
} from './record.js';
export { LEASE_PROLONGED_EVENT_TYPE } from './record.js';
export { commandIdOf } from './applied-entry.js';
export type { AppliedEntry, EntryLink, ErasureScope } from './applied-entry.js';
export { accept, acceptAndRenewLease, reject, rejection, ABSENT_RECORD_STATE } from './decider.js';
export type {
  Decider,
  Decision,
  DecideContext,
  DomainEvent,
  DomainEventUnion,
  RecordCommand,
  LeaseRenewalTarget,
  RecordState,
  Rejection,
} from './decider.js';
export { hashContent } from './content-hash.js';
export type { ContentHash } from './content-hash.js';
export { keyToJson, stringifyJsonCached } from './json-text.js';
export { hasSameJsonContent, isJsonEqual } from './same-content.js';
export { sha256Hex } from './sha256.js';
export { RecordSetDigest, recordHash } from './record-set-digest.js';
export { canonicalTime, parseIsoTime, parseRfc3339Time, formatIsoTime } from './iso-time.js';
export { CommittedEvent, createEvent, findEventClass, KindEvent } from './committed-event.js';
export type { EventClass } from './committed-event.js';
export { inputBytesOf } from './input-bytes.js';
