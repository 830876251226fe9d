import type { ConcurrencyLimiter } from '../../limits/concurrency-limiter.js';
import type { NatsRequest } from '../../transport/nats/nats-request.js';

/** After this much work, in the units of `WORK`, the node reads its connection to the broker again. */
const workPerTurnMax = 512;
const WORK = { start: 4, refusal: 1 };
/** Beyond this size of all held bodies, commands are handled at once. A small body counts as `bytesMin`. */
const heldBytesMax = 64 * 1024 * 1024;
const bytesMin = 512;

export type ArrivingCommand = Pick<
  NatsRequest,
  'names' | 'byteLength' | 'travelsWithRenewal' | 'reject'
>;

interface HeldCommand {
  readonly namespace: string;
  readonly command: ArrivingCommand;
  readonly start: () => void;
}

const bytesOf = ({ command }: HeldCommand): number => Math.max(bytesMin, command.byteLength);

/**
 * Holds the commands that arrive on the shared subjects faster than the node can parse them, and refuses
 * a flood by the namespace in its subjects, without parsing it.
 *
 * Without this queue, a flood would wait in the node's connection to the broker, ahead of Raft's messages
 * and the renewals. The node would accept a whole quota of it, which is several seconds' work, and refuse
 * the rest later still. All callers would time out and call again, without learning how long to stay away.
 *
 * A burst within the namespace's quota only waits. The senders of a larger one must expect refusals in any
 * case, so the node then keeps only the commands that have started; see `ConcurrencyLimiter.narrow`.
 */
export class CommandIntake {
  /** The commands that wait to be parsed, by namespace. Namespaces take turns in the order of this map. */
  private readonly queues = new Map<string, HeldCommand[]>();
  /** The commands that wait to be refused, oldest first. */
  private readonly excess: HeldCommand[] = [];
  /** The renewals of each namespace that were started after the work of this turn was spent. */
  private readonly passedRenewals = new Map<string, number>();
  private heldBytes = 0;
  private workLeft = workPerTurnMax;

  constructor(
    private readonly slots: Pick<ConcurrencyLimiter, 'roomOf' | 'isNarrowed' | 'narrow' | 'refuse'>,
    private readonly renewalSlots: Pick<ConcurrencyLimiter, 'roomOf'>,
    /** Calls its argument after the event loop has read the sockets. */
    private readonly afterTurn: (callback: () => void) => void = setImmediate,
  ) {}

  /** Calls `start` or rejects the command, at once or in a later turn of the event loop. */
  admit(command: ArrivingCommand, start: () => void): void {
    const { slots, queues } = this;
    const [namespace = ''] = command.names;
    const arrived = { namespace, command, start };
    const isNarrowed = slots.isNarrowed(namespace);
    if (this.workLeft > 0 && !isNarrowed) return this.start(arrived);
    if (command.travelsWithRenewal() && this.passRenewal(namespace)) return this.start(arrived);
    const queue = queues.get(namespace) ?? [];
    const fits = queue.length < slots.roomOf(namespace);
    if (this.workLeft > 0 || this.heldBytes >= heldBytesMax)
      return fits ? this.start(arrived) : this.refuse(arrived);
    this.heldBytes += bytesOf(arrived);
    if (fits) {
      queue.push(arrived);
      queues.set(namespace, queue);
      return;
    }
    if (!isNarrowed) {
      slots.narrow(namespace);
      queues.delete(namespace);
      for (const waiting of queue) this.excess.push(waiting);
    }
    this.excess.push(arrived);
  }

  /** Counts a renewal that skips the queue. Returns false if its namespace's share has no room for it. */
  private passRenewal(namespace: string): boolean {
    // The renewals that were started in this turn may not have taken their slots yet.
    const passed = this.passedRenewals.get(namespace) ?? 0;
    if (passed >= this.renewalSlots.roomOf(namespace)) return false;
    if (this.workLeft <= 0) this.passedRenewals.set(namespace, passed + 1);
    return true;
  }

  private start({ start }: HeldCommand): void {
    this.spend(WORK.start);
    start();
  }

  private refuse({ namespace, command }: HeldCommand): void {
    this.spend(WORK.refusal);
    command.reject(this.slots.refuse(namespace));
  }

  private spend(work: number): void {
    if (this.workLeft > 0 && this.workLeft <= work) this.afterTurn(this.beginTurn);
    this.workLeft -= work;
  }

  private readonly beginTurn = (): void => {
    this.workLeft = workPerTurnMax;
    this.passedRenewals.clear();
    // Refusals first get only half of the turn, so that a flood does not stop other namespaces.
    this.refuseExcess(workPerTurnMax / 2);
    for (const [namespace, queue] of this.queues) {
      if (this.workLeft <= 0) return;
      const held = queue.shift() as HeldCommand;
      this.queues.delete(namespace);
      if (queue.length > 0) this.queues.set(namespace, queue);
      this.start(this.release(held));
    }
    this.refuseExcess(Math.max(0, this.workLeft));
  };

  private refuseExcess(work: number): void {
    for (const held of this.excess.splice(0, work / WORK.refusal)) this.refuse(this.release(held));
  }

  private release(held: HeldCommand): HeldCommand {
    this.heldBytes -= bytesOf(held);
    return held;
  }
}
