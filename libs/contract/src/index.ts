/**
 * The protocol that servers and clients share: request and reply types, error codes, NATS subjects,
 * log positions, request validation, and the mapping of keys to partitions.
 *
 * Released clients depend on the error codes, JSON keys, subjects and key hashes defined here, so
 * none of them may change.
 */
export { ERROR_CODES, MetadError } from './errors.js';
export type { ErrorCode, ErrorBody } from './errors.js';
export { didYouMean, invalidArgument, invalidField, unknownField, unknownName } from './faults.js';
export type { FieldFault } from './faults.js';
export { faultsOf, readWith } from './schema-faults.js';
export type {
  CommandRequest,
  CommandReply,
  CommandMeta,
  Expectation,
  EventBody,
  RecordBody,
  QueryRequest,
  QueryReply,
  Consistency,
} from './envelope.js';
export { formatPosition, formatPositions, indexesIn, parsePosition } from './position.js';
export type { Position } from './position.js';
export {
  subjectsUnder,
  subjectText,
  mustBeName,
  NAME_RULE,
  INBOX_PREFIX,
  inboxPrefixOf,
  isByNamespace,
  NAME_TOKEN,
  ALL_NAMESPACES,
} from './subjects.js';
export type { Subjects } from './subjects.js';
export { CLAIM_RULE, isProvedName, looksProved, provedName } from './identity.js';
export { lostNumbersInfinite, parseExactly } from './exact-json.js';
export { LIMITS } from './limits.js';
export { isList, listElements } from './list-elements.js';
export { chooseVoters } from './partitioning/choose-voters.js';
export type { Place } from './partitioning/choose-voters.js';
export { hashHigh, loadHasher } from './partitioning/key-hash.js';
export type { PartitionMapData } from './partitioning/partition-map-data.js';
export { PartitionMap } from './partitioning/partition-map.js';
export { getPartitionKey, getPrefixPartitionKey } from './partitioning/routing-key.js';
export type { Point } from './partitioning/routing-key.js';
