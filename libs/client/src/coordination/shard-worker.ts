import type { Shard } from '@metad/kinds';
import { copyData, extendOptions } from '../copy.js';
import { makeOpaque } from '../opaque.js';
import type { Fenced } from '../transaction/transaction-types.js';
import { checkArgument, checkOptions, checks, id, ttlMsDefault } from './check-options.js';
import { Contender, type ContenderOptions } from './contender.js';
import type { CoordinationContext } from './context.js';
import { abortError, reportError } from './errors.js';
import { timerMsMax, type Lease } from './lease.js';
import { LeaseRenewer } from './lease-renewer.js';
import { clientClosedError } from './open-handles.js';
import { runAssigner } from './shard-assigner.js';
import { acquireShard } from './shard-claim.js';
import {
  assignerKeyOf,
  boundsDigestOf,
  claimKeyOf,
  digestOf,
  membershipKeyOf,
  ownerLabelOf,
  refusalKeyOf,
} from './shard-locks.js';
import { ShardRefusals } from './shard-refusals.js';
import { ShardView } from './shard-view.js';

/** Maximum size of the options `map`, `service` and `instance`, which are parts of lock ids. */
export const shardWorkerNameBytesMax = 250;

export interface ShardWorkerOptions {
  /** The name of the shard map. The worker waits if the map does not exist. */
  readonly map: string;
  /**
   * The service to which the worker belongs. One service serves a map at a time. A worker does not
   * appear in service discovery; call `register` as well to publish an address.
   */
  readonly service: string;
  /**
   * The worker's instance id, which the map stores as the `node` of the worker's shards. A second
   * worker with the same id waits until the first one has closed or its time to live has run out.
   */
  readonly instance: string;
  /** Time after which the shards of a failed worker go to other workers. Default 15,000. */
  readonly ttlMs?: number | undefined;
  /**
   * Called with an error that the handler throws, or that keeps the worker from serving shards. By
   * default, the client passes the error to `process.emitWarning`.
   */
  readonly onError?: ((error: Error) => void) | undefined;
}

/** One period in which a worker owns a shard. The shard's bounds stay the same for the period. */
export interface ShardOwnership {
  readonly shard: Shard;
  /** A number that is higher than the fence of every earlier owner of any key in the shard. */
  readonly fence: number;
  /** Aborts when the handler must stop, before another owner of any key in the shard can start. */
  readonly signal: AbortSignal;
}

export type ShardOwnershipHandler = (ownership: ShardOwnership) => unknown;

/** One of the workers that share the shards of a map. */
export interface ShardWorker {
  /** Returns the shards whose handlers were called and whose signals have not aborted. */
  shards(): ShardOwnership[];
  /**
   * Hands the shards over to the other workers: aborts all signals, and releases each shard when
   * its handler has ended. Waits for at most `closeTimeoutMs`, and not at all if a handler calls
   * it.
   */
  close(): Promise<void>;
}

/** A shard that the map assigns to a worker, with the loop that claims and serves the shard. */
interface AssignedShard {
  readonly shard: Shard;
  readonly contender: Contender;
}

export function startShardWorker(
  context: CoordinationContext,
  options: ShardWorkerOptions,
  handler: (ownership: ShardOwnership & Fenced) => unknown,
): ShardWorker {
  const name = id(shardWorkerNameBytesMax);
  const { ttlMs, onError } = checks;
  checkOptions('shards', options, { map: name, service: name, instance: name, ttlMs, onError });
  checkArgument('shards', 'handler', handler, checks.handler);
  // The worker's identity must not change, even if getters supply it.
  const { map, service, instance } = options;
  const fixed = { map, service, instance, ttlMs: options.ttlMs ?? ttlMsDefault };
  return new Worker(context, extendOptions(options, fixed), handler);
}

/**
 * A shard worker competes for four types of lock, which it renews together:
 *
 * - its membership, which tells the assigner that the worker accepts shards;
 * - the assigner's lock, whose holder writes the assignment into the shard map;
 * - a claim for each shard that the map assigns to the worker;
 * - a refusal for each shard whose handler keeps failing, which asks the assigner to move the shard.
 *
 * The map says who should serve a shard, and the claim says who may. Safety rests on the claims
 * alone, so an outdated copy of the map can delay a handover but cannot cause two owners.
 */
class Worker implements ShardWorker {
  private readonly view: ShardView;
  private readonly shared: ContenderOptions;
  private readonly membership: Contender;
  private readonly assigner: Contender;
  private readonly refusals: ShardRefusals;
  private readonly assigned = new Map<string, AssignedShard>();
  /** The application's copy of the shard for each period of ownership. */
  private readonly shardCopies = new WeakMap<Lease, Shard>();
  /** The contenders that were stopped but have not yet released their locks. */
  private readonly stopping = new Set<Promise<void>>();
  private readonly forget: () => void;
  private closed: Promise<void> | null = null;
  /** The owner's name in the latest membership of this worker. */
  private memberName: string | undefined;
  /** The obstacle that keeps the worker from getting shards, and the timer that will report it. */
  private obstacle: { readonly message: string; readonly cancel: () => void } | null = null;

  constructor(
    private readonly context: CoordinationContext,
    private readonly options: ShardWorkerOptions & { readonly ttlMs: number },
    private readonly handler: (ownership: ShardOwnership & Fenced) => unknown,
  ) {
    const { map, service, instance, ttlMs, onError } = options;
    this.forget = context.core.handles.add(() => this.stop(clientClosedError()));
    this.shared = {
      ttlMs,
      onError,
      owner: ownerLabelOf(instance, service),
      renewer: new LeaseRenewer(context),
      subject: `worker ${instance} of shard map ${map}`,
      handle: this,
    };
    this.refusals = new ShardRefusals(context.core.clock, (shardId) => this.refuse(shardId));
    this.view = new ShardView(context, map, {
      onChange: () => this.reconcile(),
      onError: (error) => this.report(error),
    });
    this.membership = new Contender(
      context,
      membershipKeyOf(map, instance),
      this.shared,
      (lease) => {
        this.memberName = lease.owner;
        lease.signal.addEventListener('abort', () => this.reconcile());
        this.reconcile();
      },
    );
    this.assigner = new Contender(context, assignerKeyOf(map), this.shared, (lease) =>
      runAssigner(context, this.view, lease),
    );
  }

  shards(): ShardOwnership[] {
    return [...this.assigned.values()].flatMap(({ shard, contender: { lease } }) =>
      lease === null
        ? []
        : [{ shard: this.copyShard(shard, lease), fence: lease.fence, signal: lease.signal }],
    );
  }

  close(): Promise<void> {
    const stopped = this.stop(abortError(`${this.shared.subject} is closed`));
    return this.context.core.handles.waitForClose(this, stopped);
  }

  private stop(reason: Error): Promise<void> {
    if (this.closed !== null) return this.closed;
    // The promise is stored before any signal aborts, because an abort listener may call `close()`.
    this.closed = Promise.resolve()
      .then(() => Promise.all(this.stopping))
      .then(this.forget);
    this.view.close();
    this.obstacle?.cancel();
    // The membership is released without waiting for the handlers, so that the assigner can move
    // the shards while the handlers are ending.
    this.stopContender(this.assigner, reason);
    this.stopContender(this.membership, reason);
    this.refusals.close();
    for (const shardId of this.assigned.keys()) this.giveUp(shardId, reason);
    return this.closed;
  }

  /** Starts and stops shards so that the worker serves the shards that the map assigns to it. */
  private reconcile(): void {
    if (this.closed !== null) return;
    const isMember = this.membership.lease !== null;
    const shards = this.view.map?.data.shards ?? [];
    const wanted = new Map(
      shards
        .filter(({ node }) => isMember && node === this.options.instance)
        .map((shard) => [shard.shardId, shard]),
    );
    for (const [shardId, { shard }] of this.assigned) {
      const now = wanted.get(shardId);
      if (now?.start === shard.start && now.end === shard.end) continue;
      const why = !isMember
        ? 'the worker has lost its lease'
        : now === undefined
          ? 'the map no longer assigns the shard to this worker'
          : 'the bounds of the shard have changed';
      this.giveUp(shardId, abortError(`shard ${shardId} must stop: ${why}`));
    }
    // An abort listener may have closed the worker.
    if (this.closed !== null) return;
    for (const [shardId, shard] of wanted) if (!this.assigned.has(shardId)) this.take(shard);
    this.noteObstacle();
  }

  private take(shard: Shard): void {
    const { map, instance } = this.options;
    const contender = new Contender(
      this.context,
      claimKeyOf(map, shard.shardId),
      {
        ...this.shared,
        owner: ownerLabelOf(instance, boundsDigestOf(shard)),
        subject: `shard ${shard.shardId} of map ${map}`,
        acquire: (context, key, options) => acquireShard(context, this.view, key, options),
      },
      (lease) => this.serve(shard, lease),
    );
    this.assigned.set(shard.shardId, { shard, contender });
  }

  /**
   * Runs the handler. Rejects if the handler is still running `ttlMs` after the renewals ended, so
   * that a handler that hangs cannot keep the worker from serving the shard again.
   */
  private async serve(shard: Shard, lease: Lease): Promise<void> {
    const { fence, held, signal, renewalSignal, ttlMs } = lease;
    const { core } = this.context;
    let reject: (error: Error) => void = () => {};
    const overdue = new Promise<never>((_resolve, rejectOverdue) => (reject = rejectOverdue));
    const message = `the handler of shard ${shard.shardId} is still running ${ttlMs} ms after the renewals of its lock ended`;
    let cancel = (): void => {};
    const startTimer = (): void => {
      cancel = core.clock.after(Math.min(ttlMs, timerMsMax), () => reject(new Error(message)));
    };
    const stopTimer = (): void => {
      renewalSignal.removeEventListener('abort', startTimer);
      cancel();
    };
    renewalSignal.addEventListener('abort', startTimer);
    const forget = core.onClose(stopTimer);
    try {
      await Promise.race([
        this.handler({ shard: this.copyShard(shard, lease), fence, held, signal }),
        overdue,
      ]);
    } catch (error) {
      if (!signal.aborted) this.refusals.recordFailure(shard.shardId);
      throw error;
    } finally {
      forget();
      stopTimer();
    }
  }

  private copyShard(shard: Shard, lease: Lease): Shard {
    const copy = this.shardCopies.get(lease) ?? copyData(shard);
    this.shardCopies.set(lease, copy);
    return copy;
  }

  /** Holds the lock that states a refusal, until the returned function is called. */
  private refuse(shardId: string): () => void {
    const { map, instance } = this.options;
    const key = refusalKeyOf(map, instance, shardId);
    const options = { ...this.shared, owner: ownerLabelOf(instance, digestOf(shardId)) };
    const contender = new Contender(this.context, key, options, () => {});
    return () => this.stopContender(contender, abortError('the refusal has ended'));
  }

  private giveUp(shardId: string, reason: Error): void {
    const assigned = this.assigned.get(shardId);
    this.assigned.delete(shardId);
    if (assigned !== undefined) this.stopContender(assigned.contender, reason);
  }

  private stopContender(contender: Contender, reason: Error): void {
    const stopped = contender.stop(reason);
    this.stopping.add(stopped);
    void stopped.then(() => this.stopping.delete(stopped));
  }

  /**
   * Reports once why the worker gets no shards, if the cause lasts for twice `ttlMs`. Shorter waits
   * are normal: for example, a restarted worker waits for the membership of its predecessor to
   * expire.
   */
  private noteObstacle(): void {
    const message = this.findObstacle();
    if (message === this.obstacle?.message) return;
    this.obstacle?.cancel();
    this.obstacle = null;
    if (message === undefined) return;
    const delayMs = Math.min(2 * this.options.ttlMs, timerMsMax);
    const cancel = this.context.core.clock.after(delayMs, () => this.report(new Error(message)));
    this.obstacle = { message, cancel };
  }

  private findObstacle(): string | undefined {
    const { map, service, instance } = this.options;
    if (!this.view.isLoaded) return undefined;
    if (this.view.map === null) return `there is no shard map ${map}; the worker waits for it`;
    const member = this.view.ownerOf(membershipKeyOf(map, instance));
    if (member !== undefined && member !== this.memberName) {
      return `another worker of shard map ${map} uses the instance id ${instance}; this worker waits for it to end`;
    }
    const serving = this.view.members().service ?? service;
    if (serving === service) return undefined;
    return `the service ${serving} serves shard map ${map}; workers of ${service} get no shards until its workers have ended`;
  }

  private report(error: unknown): void {
    reportError(this.shared.subject, error, this.options.onError);
  }
}

makeOpaque(Worker);
