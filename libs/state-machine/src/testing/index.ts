export { StateMachineHarness, EMPTY_RAFT_CONFIG } from './state-machine-harness.js';
export { applyResultToError, applyResultToReply } from './reply-of.js';
export {
  PREVIOUS_RELEASE_FEATURE_LEVELS,
  NEXT_RELEASE_KINDS,
  NEXT_RELEASE_FEATURE_LEVELS,
} from './notes.js';
export { machine, partitionWith, reservation, workload } from './control-plane.js';
