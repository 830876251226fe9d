// Injection tokens for values that have no class of their own.

/** Injection token for this node's `Configuration`. */
export const NODE_CONFIGURATION_TOKEN = Symbol('Configuration');
/** Injection token for the text of each setting, with its secrets masked. */
export const MASKED_SETTINGS_TOKEN = Symbol('MaskedSettings');
/** Injection token for this node's name. */
export const NODE_NAME = Symbol('NodeName');
/** Injection token for the version string of the running binary. */
export const SERVER_VERSION_TOKEN = Symbol('Version');
export const LOGGER = Symbol('Logger');
export const CLOCK = Symbol('Clock');
export const NATS_CONNECTION = Symbol('NatsConnection');
export const NATS_SUBJECTS_TOKEN = Symbol('Subjects');
/** Injection token for the kinds (record types) and projections compiled into the application. */
export const COMPILED_RECORD_KINDS_TOKEN = Symbol('ProgramKinds');
/** Injection token for this node's `Tracing`. The value is null if tracing is disabled. */
export const TRACING_TOKEN = Symbol('Tracing');
