// Request parsing has its own entry point because it depends on zod. The client imports the main
// entry point, and must neither load zod nor expose its types, which need TypeScript 5.4.
export {
  commandEnvelope,
  parseEnvelope,
  passedSetting,
  settingEnvelope,
} from './command-envelope.js';
export type { Setting } from './command-envelope.js';
export { mustBeAboutOne, mustBeForOne, nameOf, namespaceOf } from './names.js';
export { parseRequest, queryEnvelope } from './query-request.js';
export type { CheckedRequest } from './query-request.js';
export { packetIdIn, readRequestBody, tooLarge } from './request-body.js';
export type { RequestBody } from './request-body.js';
