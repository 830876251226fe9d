import { Injectable } from '@nestjs/common';
import type { CommandReply } from '@metad/contract';
import {
  forwardedSetRecordSchema,
  setRecordSchema,
  type SetRecordRequest,
} from '@metad/contract/requests';
import type { z } from 'zod';
import { SetRecordService } from '../command/set-record.service.js';
import { MutatingAdminOperation } from './admin-operation.js';
import type { AdminCaller } from './admin-router.js';

/**
 * Admin operation that overwrites a record directly, using the `SetRecord` command. Ordinary
 * clients cannot send that command.
 */
@Injectable()
export class RecordOperations {
  constructor(private readonly records: SetRecordService) {}

  @MutatingAdminOperation('record.set', setRecordSchema)
  set(setting: SetRecordRequest, caller: AdminCaller): Promise<CommandReply> {
    return this.records.set(setting, caller.provedBy);
  }

  /** Handles a `record.set` that another node forwarded to the leader of the record's partition. */
  @MutatingAdminOperation('record.change', forwardedSetRecordSchema)
  change(
    body: z.infer<typeof forwardedSetRecordSchema>,
    caller: AdminCaller,
  ): Promise<CommandReply> {
    // Accept the caller identity in the request body only if a peer node sent the request. A client
    // could forge that identity.
    const provedBy = caller.via === 'node' ? body.provedBy : caller.provedBy;
    return this.records.executeAsLeader(body.setting, provedBy);
  }
}
