/**
 * The protocol that servers and clients share: request and reply types, error codes, NATS subjects,
 * log positions, request validation, and the mapping of keys to partitions.
 *
 * Released clients depend on the error codes, JSON keys, subjects and key hashes defined here, so
 * none of them may change.
 */
export { ERROR_CODES, MetadError } from './errors.js';
export type { ErrorCode, ErrorBody } from './errors.js';
export {
  formatNameSuggestion,
  invalidArgumentError,
  invalidField,
  unknownFieldError,
  unknownNameError,
} from './field-errors.js';
export type { FieldError } from './field-errors.js';
export { collectFieldErrors, parseWithSchema } from './schema-errors.js';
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
export { formatPosition, formatPositions, validatePosition, parsePosition } from './position.js';
export type { Position } from './position.js';
export {
  createSubjects,
  decodeSubjectToken,
  requireValidName,
  INVALID_NAME_MESSAGE,
  INBOX_PREFIX,
  inboxPrefixOf,
  hasNamespacePlaceholder,
  NAME_PATTERN,
  ALL_NAMESPACES,
} from './subjects.js';
export type { Subjects } from './subjects.js';
export {
  RESERVED_IDENTITY_PREFIX_MESSAGE,
  isAuthenticatedIdentity,
  hasReservedIdentityPrefix,
  formatIdentity,
} from './identity.js';
export { replaceInexactIntegers, parseJsonLosslessly } from './exact-json.js';
export { LIMITS } from './limits.js';
export { startsWithJsonArray, splitJsonArray } from './list-elements.js';
export { chooseVoters } from './partitioning/choose-voters.js';
export type { VoterCandidate } from './partitioning/choose-voters.js';
export { hashHigh32Bits, loadHasher } from './partitioning/key-hash.js';
export type { PartitionMapData } from './partitioning/partition-map-data.js';
export { PartitionMap } from './partitioning/partition-map.js';
export { getPartitionKey, getPrefixPartitionKey } from './partitioning/routing-key.js';
export type { HashPoint } from './partitioning/routing-key.js';
