import {
  resultToJson,
  type ApplyResult,
  type CommandResult,
  type PartitionAndIncarnation,
} from '@metad/state-machine';

/**
 * Encodes the reply to one command.
 *
 * The JSON of a record is cached only until the next entry is applied, and a command's handler
 * resumes only after a whole batch of entries. The reply is therefore prepared as soon as the
 * command's entry has been applied.
 */
export class CommandReplyEncoder {
  private preparedResult: ApplyResult | null = null;
  private preparedJson = '';

  constructor(
    private readonly scope: PartitionAndIncarnation,
    private readonly isBrief: boolean,
  ) {}

  /** Never throws, because it is called from the loop that applies Raft entries. */
  prepare(result: CommandResult): void {
    if (result.status !== undefined || !result.outcome.accepted) return;
    try {
      this.preparedJson = this.encode(result);
      this.preparedResult = result;
    } catch {
      // The handler gets the same error from `encode`.
    }
  }

  /** Returns the reply for the command's final result. Throws if the command was rejected. */
  encode(result: ApplyResult): string {
    if (result === this.preparedResult) return this.preparedJson;
    return resultToJson(result, this.scope, this.isBrief);
  }
}
