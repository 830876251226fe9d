import { Injectable } from '@nestjs/common';
import type { CommandReply } from '@metad/contract';
import { passedSetting, settingEnvelope, type Setting } from '@metad/contract/requests';
import type { z } from 'zod';
import { RecordSetting } from '../command/record-setting.js';
import { ChangeOperation } from './admin-operation.js';
import type { ActCaller } from './admin-router.js';

/** Runs the `SetRecord` command, which is available only as an administrative operation. */
@Injectable()
export class RecordOperations {
  constructor(private readonly records: RecordSetting) {}

  @ChangeOperation('record.set', settingEnvelope)
  set(setting: Setting, caller: ActCaller): Promise<CommandReply> {
    return this.records.set(setting, caller.provedBy);
  }

  /** Handles a `record.set` that another node forwarded to the leader of the record's partition. */
  @ChangeOperation('record.change', passedSetting)
  change(body: z.infer<typeof passedSetting>, caller: ActCaller): Promise<CommandReply> {
    // Only a node is trusted to state the authenticated identity of the original caller.
    const provedBy = caller.via === 'node' ? body.provedBy : caller.provedBy;
    return this.records.lead(body.setting, provedBy);
  }
}
