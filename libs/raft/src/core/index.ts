/**
 * The Raft algorithm for one replica of one partition, with PreVote, CheckQuorum, ReadIndex, joint
 * consensus and leadership transfer. "Thesis" refers to Diego Ongaro's dissertation on Raft.
 *
 * Invariants:
 * - The core is synchronous and deterministic, and performs no I/O. It returns its effects as a
 *   `Ready`, which the driver carries out.
 * - A vote or acknowledgement is sent only after the state that it promises is durable.
 * - An entry is applied only after it is both committed and durable on this replica.
 * - An invalid message from a peer is rejected and changes nothing.
 */
export type { Entry, EntryKind, ConfChange, SingleNodeConfChange, ConfState } from './entry.js';
export { entryBytes, totalEntryBytes } from './entry.js';
export type { Message, MessageKind, MessageOf } from './message.js';
export type { Ready, HardState, SnapshotMeta, ReadState, StoredLog, Role } from './ready.js';
export type {
  Replica,
  ReplicaOptions,
  ReplicaStatus,
  ProposeResult,
  LogPosition,
} from './replica.js';
export type { MessageRejectionReason } from './state/validate-message.js';
export { isAtLeastAsUpToDate } from './log/raft-log.js';
export { createReplica, readStoredConfs } from './create-replica.js';
export { applyConfChange, namesNode } from './membership/configuration.js';
export type { ConfAt } from './membership/membership-history.js';
export { nextMembershipStep } from './membership/next-step.js';
export type { MembershipChangeStep, DesiredReplicaSet } from './membership/next-step.js';
export { highestValueReachedByQuorum } from './membership/quorum.js';
