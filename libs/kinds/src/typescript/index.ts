/**
 * Custom kinds (record types) and projections, which an application writes in TypeScript and
 * compiles into its own server binary. The command logic of a custom kind must be deterministic. A
 * node executes commands only if the fingerprint of its custom kinds matches the cluster's.
 */
export { defineKind, defineRules } from './define-kind.js';
export type {
  UntypedCustomKindRules,
  CommandOf,
  EventOf,
  KindRules,
  CustomCommands,
  CustomKind,
  RecordOf,
  CustomKindWithRules,
} from './define-kind.js';
export { defineProjection } from './define-projection.js';
export type {
  UntypedCustomProjection,
  CustomProjection,
  ProjectionSourceKind,
  ProjectedRecord,
} from './define-projection.js';
export { buildCustomKind } from './build-kind.js';
export {
  BUILT_IN_COMPILED_KINDS,
  compileKinds,
  findPermanentOptionChange,
} from './compiled-in-kinds.js';
export type { CompiledInKinds } from './compiled-in-kinds.js';
