import type {
  AcquireLockCommandData,
  lockKindDeclaration,
  ReleaseLockCommandData,
} from '@metad/kinds';
import type { GetRecordQueryTypes, ListRecordsQueryTypes, RecordOf } from './declared.js';

type LockKind = typeof lockKindDeclaration;
type LockKey = Pick<ReleaseLockCommandData, 'group' | 'name'>;

export type LockRecord = RecordOf<LockKind>;

export interface LockCommands {
  _AcquireLock: AcquireLockCommandData;
  _ReleaseLock: ReleaseLockCommandData;
}

export interface LockQueries {
  _GetLock: GetRecordQueryTypes<LockKind>;
  _ListLocks: ListRecordsQueryTypes<LockKind>;
}

export interface LockEvents {
  _LockAcquired: AcquireLockCommandData;
  _LockTtlChanged: AcquireLockCommandData;
  _LockReleased: LockKey;
  _LockExpired: LockKey;
}
