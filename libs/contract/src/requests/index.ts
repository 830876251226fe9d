// Request parsing has its own entry point because it depends on zod. The client imports the main
// entry point, and must neither load zod nor expose its types, which need TypeScript 5.4.
export {
  commandEnvelopeSchema,
  ifExistsSchema,
  knownFieldsSchema,
  lockWaitSchema,
  omitCommandZeroValues,
  parseCommandEnvelope,
  forwardedSetRecordSchema,
  setRecordSchema,
} from './command-envelope.js';
export type { SetRecordRequest } from './command-envelope.js';
export {
  checkQueryNamespaceScope,
  requireSingleNamespaceForCommand,
  resolveRequestName,
  resolveRequestNamespace,
} from './names.js';
export { encodeJson, PreEncodedJsonReply } from './pre-encoded-json-reply.js';
export { omitQueryZeroValues, parseQueryRequest, queryOptionsSchema } from './query-request.js';
export type { ValidatedQueryRequest } from './query-request.js';
export {
  extractClientProxyPacketId,
  readRequestBody,
  requestTooLargeError,
  withRequestValue,
} from './request-body.js';
export type { RequestBody } from './request-body.js';
export { omitZeroValues, rejectZeroValue } from './zero-values.js';
export {
  namedWatchSchema,
  readerIdentitySchema,
  readerReportSchema,
  readerWaitSchema,
  unregisterReaderSchema,
} from './reader-requests.js';
export {
  countRequestSchema,
  defaultsRequestSchema,
  failedEntrySchema,
  lineageRequestSchema,
  modelAnswerSchema,
  modelIdentitySchema,
} from './read-model-requests.js';
export { isKeysRequest, parseKeysRequest } from './keys-request.js';
