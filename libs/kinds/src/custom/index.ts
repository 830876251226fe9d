export { defineKind, defineRules } from './own-kind.js';
export type {
  AnyRules,
  CommandOf,
  EventOf,
  KindRules,
  OwnCommands,
  OwnKind,
  RecordOf,
  RuledKind,
} from './own-kind.js';
export { defineProjection } from './own-projection.js';
export type { AnyProjection, OwnProjection, SeenKind, SeenRecord } from './own-projection.js';
export { ruledKind } from './ruled-kind.js';
export { BUILT_IN, programKinds } from './program-kinds.js';
export type { ProgramKinds } from './program-kinds.js';
