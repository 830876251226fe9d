/**
 * Custom kinds and projections, which an application writes in TypeScript and compiles into its own
 * server binary. Custom rules must be deterministic, and only nodes whose rules have the same
 * fingerprint decide commands together.
 */
export { defineKind, defineRules } from './own-kind.js';
export type {
  AnyKindRules,
  CommandOf,
  EventOf,
  KindRules,
  CustomCommands,
  CustomKind,
  RecordOf,
  CustomKindWithRules,
} from './own-kind.js';
export { defineProjection } from './own-projection.js';
export type {
  AnyProjection,
  CustomProjection,
  ProjectedKind,
  ProjectedRecord,
} from './own-projection.js';
export { buildCustomKind } from './ruled-kind.js';
export { BUILT_IN_COMPILED_KINDS, compileKinds } from './program-kinds.js';
export type { CompiledKinds } from './program-kinds.js';
