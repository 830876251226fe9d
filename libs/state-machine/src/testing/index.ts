export { StateMachineHarness, NO_MEMBERS } from './machine-log.js';
export { errorOf, replyOf } from './reply-of.js';
export { PREVIOUS_RELEASE_LEVELS, NEXT_RELEASE_KINDS, NEXT_RELEASE_LEVELS } from './notes.js';
