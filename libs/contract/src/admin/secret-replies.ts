/** The keys for secret fields that one member has. A key is named by its id, and never sent. */
export interface MemberKeys {
  readonly node: string;
  /** The ids in the order of the key file. Null if the member did not answer. */
  readonly keys: readonly string[] | null;
  /** The keys that the file has lost, and that the member keeps while they may be in use. */
  readonly removedKeys?: readonly string[] | undefined;
  /** Why the key file cannot be used. The member keeps the keys that it read before. */
  readonly fileError?: string | undefined;
}

export interface SecretStatusReply {
  /** The id of the key with which all nodes seal. Null until a key has been activated. */
  readonly active: string | null;
  readonly members: readonly MemberKeys[];
}

export interface SecretActivateReply {
  readonly active: string;
  /** False if the key was active already. */
  readonly changed: boolean;
}
