// The two parts of the protocol with which a client keeps its commands for one record in order.
import { MetadError } from './errors.js';

/** The number of command ids in the field `after`. */
export const AFTER_IDS_MAX = 32;

/** The number of command names in a `KeysRequest`. */
export const KEYS_REQUEST_NAMES_MAX = 256;

/** The error of a command that has reached its partition before a command that its `after` names. */
export const earlyCommandError = (): MetadError =>
  new MetadError(
    'OVERLOADED',
    'a command in the field after has no outcome in this partition; retry when it has one, or without the field',
    { limit: 'after' },
  );

export const isEarlyCommandError = ({ details }: MetadError): boolean =>
  details['limit'] === 'after';

/**
 * Asks which records the named commands change. It is sent to the subject of any command, so it needs
 * no permission of its own. A node before release 0.9 rejects it as an invalid command.
 */
export interface KeysRequest {
  readonly keysOf: readonly string[];
}

export interface KindKeys {
  readonly kind: string;
  readonly key: readonly [string, ...string[]];
  readonly partitionKey: string;
  /** The names of all commands of the kind. */
  readonly commands: readonly string[];
}

export interface KeysReply {
  readonly featureLevel: number;
  /** True if the namespace in the subject is gathered. */
  readonly gathered: boolean;
  /** The kinds of the named commands. An unknown command has none. */
  readonly kinds: readonly KindKeys[];
}
