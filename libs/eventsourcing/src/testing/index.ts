export { createTestEvent, deciderScenario } from './scenario.js';
export type { RecordMetadata, ScenarioGivenStep, ScenarioWhenStep } from './scenario.js';
export { createTestRecord } from './record-of.js';
export { deepFreeze } from '@metad/foundation';
