import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { formatByteSize, type Clock } from '@metad/foundation';
import { needsOtherPartitions, TransactionDriver, type ApplyResult } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { KindsPropagator } from '../../consensus/kinds/kinds-propagator.js';
import { QuotaCache } from '../../consensus/quotas/quota-cache.js';
import { ByteAllowance } from '../../limits/byte-allowance.js';
import { StorageGuard } from './storage-guard.js';
import { addsNoData } from './command-effect.js';
import { toDrivenCommand, type RoutedCommand } from '../command-router.js';

/**
 * Number of bytes of each command that the quota does not count. Small rejected commands are normal
 * traffic, such as the claims of clients that wait for a lock, and only the rate limit applies.
 */
export const uncountedBytes = 1_024;
/** The period in which a namespace may log up to `recordBytes` bytes of rejected commands. */
const refillMs = 600_000;
/** Maximum time that a command waits for the namespace's commands in flight. */
const waitMsMax = 2_000;
const retryAfterMs = 5_000;
/** The accounts of idle namespaces are discarded once there are this many accounts. */
const accountsMin = 1_000;

interface Account {
  readonly namespace: string;
  readonly allowance: ByteAllowance;
  /** Counted bytes of the commands in flight, any of which may still be rejected. */
  inFlight: number;
  /** The waiting commands in order of arrival, as functions that start them if they fit. */
  readonly waiting: Set<() => boolean>;
}

/** Proposes a command. `hasWaited` is true if the call was deferred. */
type Propose = (hasWaited: boolean) => Promise<ApplyResult>;

/**
 * Limits the bytes that a namespace's rejected and repeated commands add to the log. Replicas decide
 * a command after it is logged, so these commands take disk space although they store no record.
 *
 * A command is proposed unexamined while the allowance would cover its rejection together with that
 * of all commands in flight. Beyond that, commands go one at a time, and the leader predicts each
 * result with a dry run. Once the allowance is spent, a command that would be rejected gets
 * QUOTA_EXCEEDED. It does not get the predicted rejection, because clients rely on a rejection being
 * final for its `commandId`, and only a logged one is.
 */
@Injectable()
export class RejectedBytesQuota {
  private readonly accounts = new Map<string, Account>();
  private accountsMax = accountsMin;

  constructor(
    @Inject(QuotaCache) private readonly quotas: Pick<QuotaCache, 'of'>,
    @Inject(StorageGuard)
    private readonly storageGuard: Pick<StorageGuard, 'predict'>,
    @Inject(KindsPropagator)
    private readonly kinds: Pick<KindsPropagator, 'propagate'>,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic' | 'after'>,
    @Inject(TransactionDriver)
    private readonly transactionDriver: Pick<TransactionDriver, 'dryRun'>,
  ) {}

  /**
   * Calls `propose` when the quota allows a command of `bytes` bytes, and returns its result. Fails
   * with QUOTA_EXCEEDED or OVERLOADED. An explicit renewal never waits, and a command that adds no data
   * neither waits nor fails.
   */
  run(
    routed: RoutedCommand,
    bytes: number,
    isExplicitRenewal: boolean,
    propose: Propose,
  ): Promise<ApplyResult> {
    const counted = bytes - uncountedBytes;
    const account = this.accountOf(routed.namespace);
    const isNext = account.waiting.size === 0;
    if (isExplicitRenewal || (isNext && this.mayStart(account, counted))) {
      return this.start(account, routed, counted, propose, false);
    }
    const { checked } = routed;
    if (checked.parts === undefined && addsNoData(checked, this.storageGuard.predict(routed))) {
      return this.track(account, counted, propose(false));
    }
    return this.wait(account, routed, counted, propose);
  }

  private mayStart(account: Account, counted: number): boolean {
    return account.inFlight === 0 || account.inFlight + counted <= this.leftOf(account);
  }

  private start(
    account: Account,
    routed: RoutedCommand,
    counted: number,
    propose: Propose,
    hasWaited: boolean,
  ): Promise<ApplyResult> {
    if (this.leftOf(account) <= 0 && this.hasCurrentKinds(routed)) {
      const predicted =
        routed.checked.parts === undefined ? this.storageGuard.predict(routed) : null;
      if (predicted === null || needsOtherPartitions(predicted)) {
        return this.track(account, counted, this.proposeAfterDryRun(account, routed, propose));
      }
      if (predicted.duplicate) return Promise.resolve(predicted);
      if (!predicted.outcome.accepted) throw this.exceeded(account, predicted.outcome.rejection);
    }
    return this.track(account, counted, propose(hasWaited));
  }

  /** Predicts the result of a command that other partitions can reject too. */
  private async proposeAfterDryRun(
    account: Account,
    routed: RoutedCommand,
    propose: Propose,
  ): Promise<ApplyResult> {
    const predicted = await this.transactionDriver.dryRun(toDrivenCommand(routed));
    if (predicted.duplicate) return predicted;
    if (!predicted.outcome.accepted) throw this.exceeded(account, predicted.outcome.rejection);
    return propose(true);
  }

  /** A prediction would be wrong while the partition has yet to apply a change of the kinds. */
  private hasCurrentKinds({ partition }: RoutedCommand): boolean {
    const propagation = this.kinds.propagate(partition);
    void propagation?.catch(() => undefined);
    return propagation === null;
  }

  private wait(
    account: Account,
    routed: RoutedCommand,
    counted: number,
    propose: Propose,
  ): Promise<ApplyResult> {
    return new Promise((resolve, reject) => {
      const cancel = this.clock.after(waitMsMax, () => {
        account.waiting.delete(tryStart);
        reject(this.overloaded(account));
      });
      const tryStart = (): boolean => {
        if (!this.mayStart(account, counted)) return false;
        cancel();
        // The executor turns an exception into a rejection.
        resolve(new Promise((ok) => ok(this.start(account, routed, counted, propose, true))));
        return true;
      };
      account.waiting.add(tryStart);
    });
  }

  private track(
    account: Account,
    counted: number,
    proposed: Promise<ApplyResult>,
  ): Promise<ApplyResult> {
    account.inFlight += counted;
    proposed.then(
      ({ outcome, duplicate }) => this.settle(account, counted, duplicate || !outcome.accepted),
      () => this.settle(account, counted, false),
    );
    return proposed;
  }

  private settle(account: Account, counted: number, isCharged: boolean): void {
    account.inFlight -= counted;
    if (isCharged) account.allowance.spend(counted);
    for (const tryStart of account.waiting) {
      if (!tryStart()) return;
      account.waiting.delete(tryStart);
    }
  }

  private maxOf({ namespace }: Account): number {
    return this.quotas.of(namespace).recordBytes;
  }

  private leftOf(account: Account): number {
    return account.allowance.left(this.maxOf(account), this.clock.monotonic());
  }

  private accountOf(namespace: string): Account {
    let account = this.accounts.get(namespace);
    if (account === undefined) {
      if (this.accounts.size >= this.accountsMax) this.forgetIdleAccounts();
      const allowance = new ByteAllowance(refillMs, this.clock.monotonic());
      account = { namespace, allowance, inFlight: 0, waiting: new Set() };
      this.accounts.set(namespace, account);
    }
    return account;
  }

  private forgetIdleAccounts(): void {
    for (const account of this.accounts.values()) {
      const isIdle = account.inFlight === 0 && this.leftOf(account) === this.maxOf(account);
      if (isIdle) this.accounts.delete(account.namespace);
    }
    this.accountsMax = Math.max(accountsMin, this.accounts.size * 2);
  }

  private exceeded(account: Account, cause: { code: string; message: string }): MetadError {
    const max = this.maxOf(account);
    const message =
      `namespace ${account.namespace} has reached its quota of ${formatByteSize(max)} of ` +
      `rejected commands per ${refillMs / 60_000} minutes, and this command would be rejected ` +
      `too (${cause.code}: ${cause.message})`;
    const details = { limit: 'rejectedBytes', max, predicted: cause.code, retryAfterMs };
    return new MetadError('QUOTA_EXCEEDED', message, details);
  }

  private overloaded(account: Account): MetadError {
    const { namespace } = account;
    const message =
      `namespace ${namespace} has more large commands in flight than its quota of rejected ` +
      'commands covers; retry later';
    const max = this.maxOf(account);
    const details = { namespace, limit: 'rejectedBytes', max, retryAfterMs: waitMsMax };
    return new MetadError('OVERLOADED', message, details);
  }
}
