// Injection tokens for values that have no class of their own. `CoreModule` provides all of them.

/** Injection token for this node's `Configuration`. */
export const CONFIGURATION = Symbol('Configuration');
/** Injection token for this node's name. */
export const NODE_NAME = Symbol('NodeName');
/** Injection token for the version string of the running binary. */
export const VERSION = Symbol('Version');
export const LOGGER = Symbol('Logger');
export const CLOCK = Symbol('Clock');
export const NATS_CONNECTION = Symbol('NatsConnection');
export const SUBJECTS = Symbol('Subjects');
/** Injection token for the kinds (record types) and projections compiled into the application. */
export const COMPILED_KINDS_TOKEN = Symbol('ProgramKinds');
/** Injection token for this node's `Tracing`. The value is null if tracing is disabled. */
export const TRACING = Symbol('Tracing');
