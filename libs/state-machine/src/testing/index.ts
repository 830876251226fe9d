export { MachineLog, NO_MEMBERS } from './machine-log.js';
export { errorOf, replyOf } from './reply-of.js';
export { LAST_LEVELS, NEXT_KINDS, NEXT_LEVELS } from './notes.js';
