// Injection tokens for values that have no class of their own. `CoreModule` provides all of them.

/** The `Configuration` of this node. */
export const CONFIGURATION = Symbol('Configuration');
/** The name of this node, a `NodeName`. */
export const NODE_NAME = Symbol('NodeName');
/** The version of the running binary, a string. */
export const VERSION = Symbol('Version');
export const LOGGER = Symbol('Logger');
export const CLOCK = Symbol('Clock');
export const NATS_CONNECTION = Symbol('NatsConnection');
export const SUBJECTS = Symbol('Subjects');
/** The `ProgramKinds`: the kinds and projections that are compiled into the application. */
export const PROGRAM_KINDS = Symbol('ProgramKinds');
/** The `Tracing` of this node, or null if tracing is disabled. */
export const TRACING = Symbol('Tracing');
