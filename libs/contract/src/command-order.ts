// The two parts of the protocol with which a client keeps its commands for one record in order.
import { MetadError } from './errors.js';
import type { HashRange } from './partitioning/partition-map-data.js';

/** The number of command ids in each of the fields `after` and `afterInPartitions`. */
export const AFTER_IDS_MAX = 1_024;

/** The number of names in a `KeysRequest`. */
export const KEYS_REQUEST_NAMES_MAX = 256;

/** The error of a command that has reached its partition before one of its predecessors has an outcome. */
export const earlyCommandError = (): MetadError =>
  new MetadError(
    'OVERLOADED',
    'a command in the field after or afterInPartitions has no outcome in its partition; retry when it has one, or without the field',
    { limit: 'after' },
  );

export const isEarlyCommandError = ({ details }: MetadError): boolean =>
  details['limit'] === 'after';

/**
 * Asks which records the named commands change. It is sent to the subject of any command, so it needs
 * no permission of its own.
 */
export interface KeysRequest {
  /** The names of commands or kinds. */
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
  /** The named kinds, and those of the named commands. An unknown name has none. */
  readonly kinds: readonly KindKeys[];
  /** The ranges of the partition map. */
  readonly ranges: readonly HashRange[];
}
