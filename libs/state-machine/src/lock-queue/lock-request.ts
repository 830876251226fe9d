import type { CommandRequest } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { ApplyResult } from '../outcome.js';

export const isLockCommand = (command: string): boolean =>
  command === '_AcquireLock' || command === '_ReleaseLock';

/** A validated `_AcquireLock` or `_ReleaseLock` at the leader of its partition. */
export interface LockRequest {
  readonly partition: PartitionId;
  readonly namespace: string;
  readonly command: string;
  readonly request: CommandRequest;
  /** False if the request must be answered without waiting, whatever its `wait.ms` is. */
  readonly mayWait: boolean;
  /** Appends the command to the log. Consecutive calls should reach the log in order. */
  readonly propose: () => Promise<ApplyResult> | ApplyResult;
  /** Called when the claim starts to wait. */
  readonly onParked?: () => void;
}
