/**
 * The kinds (record types) and custom projections that an application writes in TypeScript and
 * compiles into its own server binary. The command logic of a TypeScript kind must be deterministic. A
 * node executes commands only if the fingerprint of its TypeScript kinds matches the cluster's.
 */
export { defineKind, defineRules } from './define-kind.js';
export type {
  UntypedKindRules,
  CommandOf,
  EventOf,
  KindRules,
  CustomCommands,
  CustomKind,
  RecordOf,
  TypeScriptKind,
} from './define-kind.js';
export { defineProjection } from './define-projection.js';
export type {
  UntypedCustomProjection,
  CustomProjection,
  ProjectionSourceKind,
  ProjectedRecord,
} from './define-projection.js';
export { buildTypeScriptKind } from './build-kind.js';
export {
  BUILT_IN_COMPILED_KINDS,
  compileKinds,
  findPermanentOptionChange,
} from './compiled-in-kinds.js';
export type { CompiledInKinds } from './compiled-in-kinds.js';
