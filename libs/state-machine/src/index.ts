/**
 * The replicated state machines: `PartitionMachine` for user partitions and `SystemMachine` for
 * partition 0. Also exports the log entry codec and the checks that a leader runs before it
 * proposes.
 *
 * Invariants:
 * - Applying an entry is synchronous and deterministic, so all replicas reach the same state.
 * - Rules and formats change only with the feature level.
 * - Rejection messages of user partitions are replicated state, because the deduplication table
 *   stores them in snapshots. Rewording one makes the replicas of two releases differ.
 */
export { PartitionMachine } from './partition-machine.js';
export type { DigestCheckedStateMachine } from './digest-checked-state-machine.js';
export { encodeCommand, encodeEntry, decodeEntry } from './command-codec.js';
export type { EntryStamp, ExpiringRecord, DigestAtIndex } from './command-codec.js';
export { replyOutcomeName, rejectionToError, toRecordBody } from './outcome.js';
export { dryRunReply, recordToJson, replyToJson, toCommandReply } from './record-text.js';
export type { AcceptedOutcome, ApplyResult, PositionScope } from './outcome.js';
export { DEFAULT_QUOTA } from './checks/namespace-quota.js';
export type { NamespaceQuota } from './checks/namespace-quota.js';
export { checkQuota } from './checks/quota.js';
export { MemoryShareGuard } from './checks/memory-share-guard.js';
export { checkCommandWorkLimit, maxCommandWorkBytes } from './checks/work.js';
export {
  FEATURE_LEVELS,
  AUTHENTICATED_COMMAND_LEVEL,
  SET_RECORD_LEVEL,
  UnknownLevel,
  UnreadableEntry,
} from './feature-level.js';
export type { FeatureLevels } from './feature-level.js';
export { BUILT_IN_RULES } from './system/active-rules.js';
export type { ActiveRules, RulesFingerprint } from './system/active-rules.js';
export { topNamespaceUsage, sumNamespaceUsage } from './records/namespace-usage.js';
export type { NodeNamespaceUsage } from './records/namespace-usage.js';
export type { NamespaceRecordUsage } from './records/record-names.js';
export { findConstraintViolations } from './records/constraint-violations.js';
export { decideKindCommand } from './system/kind-rules.js';
export { decideSystemCommand, newestBackupTime } from './system/system-rules.js';
export { EVERY_NAMESPACE, effectiveQuotas } from './system/quota-rules.js';
export type { KindCommand } from './system/kind-rules.js';
export { SystemMachine } from './system/system-machine.js';
export { describeMember, lacksMajority, replicaRolesOf } from './system/member-status.js';
export { memberDisks, bootstrapReplicas, desiredReplicas } from './system/placement.js';
export type { Member, SystemCommand, SystemResult, SystemState } from './system/system-state.js';
