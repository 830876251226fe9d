export { event, deciderScenario } from './scenario.js';
export type { RecordMetadata, GivenStep, WhenStep } from './scenario.js';
export { createTestRecord } from './record-of.js';
export { deepFreeze } from './deep-freeze.js';
