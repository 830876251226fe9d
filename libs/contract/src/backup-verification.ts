/** The latest verification of the backup in one place. */
export interface BackupVerification {
  /** An absolute path or `s3://bucket/prefix`. */
  readonly place: string;
  /** When the result was reported, in milliseconds since 1970. */
  readonly at: number;
  /** Why the verification failed, or null if it succeeded. */
  readonly fault: string | null;
  /** True if the verification reached the replay of the log. */
  readonly replayed: boolean;
}

export type BackupVerificationResult = Pick<BackupVerification, 'fault' | 'replayed'>;

/** A run of `metactl backup create` or `backup verify` that could not finish. */
export interface BackupFailure {
  readonly place: string;
  readonly step: 'create' | 'verify';
  /** When the failure was reported, in milliseconds since 1970. */
  readonly at: number;
  readonly error: string;
}

/** Maximum length of a place, a fault and an error. `metactl` shortens longer ones. */
export const BACKUP_TEXT_CHARS_MAX = 1_000;

/** A fault that only a replay could find stays until a replay succeeds. */
export const supersedesVerification = (
  result: BackupVerificationResult,
  earlier: BackupVerificationResult | null | undefined,
): boolean => result.replayed || !earlier?.replayed || earlier.fault === null;
