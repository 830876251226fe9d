/**
 * Custom kinds and projections, which an application writes in TypeScript and compiles into its own
 * server binary. Custom rules must be deterministic, and only nodes whose rules have the same
 * fingerprint decide commands together.
 */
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
