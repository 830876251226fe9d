import { hashRequest } from '../../deduplication/repeated-command.js';
import type { ApplyResult } from '../../outcome.js';
import type { DrivenCommand } from './transaction-plan.js';

const nameOf = ({ namespace, request }: DrivenCommand): string =>
  `${namespace}/${request.commandId.toLowerCase()}`;

/**
 * Lets a retry share the result of the transaction that this node is still driving.
 *
 * A transaction can outlast several of its client's attempts. A retry that waited for its locks
 * instead would time out, and would at best get the remembered result, which has no `reads`. The
 * quota `commands` bounds the number of transactions and retries.
 */
export class RunningTransactions {
  private readonly byName = new Map<string, [DrivenCommand, Promise<ApplyResult>]>();

  /** Returns null unless a transaction with the same command id and content is running. */
  join(retry: DrivenCommand): Promise<ApplyResult> | null {
    const running = this.byName.size === 0 ? undefined : this.byName.get(nameOf(retry));
    if (running === undefined) return null;
    const [driven, pending] = running;
    const [first, second] = [hashRequest(driven), hashRequest(retry)];
    if (first.high !== second.high || first.low !== second.low) return null;
    retry.onWait?.();
    return pending.then((result) => ({ ...result, duplicate: true }));
  }

  /** Offers a transaction's result to its retries until it is known. */
  async track(driven: DrivenCommand, pending: Promise<ApplyResult>): Promise<ApplyResult> {
    const name = nameOf(driven);
    if (this.byName.has(name)) return pending;
    this.byName.set(name, [driven, pending]);
    try {
      return await pending;
    } finally {
      this.byName.delete(name);
    }
  }
}
