// This file imports nothing, because `@metad/client/testing` needs the token and must load without Nest.

/** The injection token behind `@InjectMetadataClient()`. Tests can override it. */
export const METADATA_CLIENT = Symbol('MetadClient');
