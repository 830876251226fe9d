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
export type { ComparedMachine } from './compared-machine.js';
export { encodeCommand, encodeEntry, decodeEntry } from './command-codec.js';
export type { EntryStamp, ExpiringRecord, StateMark } from './command-codec.js';
export { replyName, toError, toRecordBody } from './outcome.js';
export { dryRunReply, recordText, replyText, toCommandReply } from './record-text.js';
export type { Accepted, ApplyResult, PositionScope } from './outcome.js';
export { DEFAULT_QUOTA } from './checks/namespace-quota.js';
export type { NamespaceQuota } from './checks/namespace-quota.js';
export { checkQuota } from './checks/quota.js';
export { Room } from './checks/room.js';
export { checkWork, workMax } from './checks/work.js';
export {
  FEATURE_LEVELS,
  PROVED_COMMAND_LEVEL,
  SET_RECORD_LEVEL,
  UnknownLevel,
  UnreadableEntry,
} from './feature-level.js';
export type { FeatureLevels } from './feature-level.js';
export { BUILT_IN_RULES } from './system/agreed-rules.js';
export type { AgreedRules, RulesFingerprint } from './system/agreed-rules.js';
export { boundedUses, namespaceUses } from './records/namespace-use.js';
export type { NamespaceUse } from './records/namespace-use.js';
export type { NamespaceShare } from './records/record-names.js';
export { misfitsOf } from './records/misfits.js';
export { decideKinds } from './system/kind-rules.js';
export { decideSystem, newestBackup } from './system/system-rules.js';
export { EVERY_NAMESPACE, quotasIn } from './system/quota-rules.js';
export type { KindCommand } from './system/kind-rules.js';
export { SystemMachine } from './system/system-machine.js';
export { describeMember, lacksMajority, standingIn } from './system/member-standing.js';
export { disksOf, firstReplicas, wantedReplicas } from './system/placement.js';
export type { Member, SystemCommand, SystemResult, SystemState } from './system/system-state.js';
