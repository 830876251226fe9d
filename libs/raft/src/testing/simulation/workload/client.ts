import type { ProposalOutcome, SimulatedNode } from '../nodes/sim-node.js';
import type { World } from '../world/world.js';
import type { RegisterOperation } from './history.js';
import { encodeCommand } from './kv-command.js';
import type { KvCommand } from './kv-command.js';

const patienceMsMax = 600;
const triesMax = 12;

/** Records the operations and results of all clients in a simulation run. */
export class ClientHistory {
  readonly operations: RegisterOperation[] = [];
  /** Maps the id of each acknowledged command to the log index reported to the client. */
  readonly acknowledged = new Map<string, number>();
  /** The ids of all increment commands that clients have sent. */
  readonly increments = new Set<string>();
  reads = 0;
  retries = 0;
}

/**
 * A simulated client. It resends a command with the same id until the command is acknowledged, and
 * may switch nodes after a failed attempt. After too many attempts it gives up, without knowing
 * whether the command took effect.
 */
export class SimulatedClient {
  private sequence = 0;
  private target = 0;

  constructor(
    private readonly name: string,
    private readonly world: World,
    private readonly nodes: readonly SimulatedNode[],
    private readonly history: ClientHistory,
    private readonly keys: number,
    private readonly thinkMs: number,
  ) {}

  /** Performs random operations, one at a time, until `isOver` returns true. */
  start(isOver: () => boolean): void {
    const next = (): void => {
      if (!isOver())
        this.world.after(this.world.random.fraction() * 2 * this.thinkMs, () => this.operate(next));
    };
    next();
  }

  /** Retries one write and one read until both succeed, to prove liveness after the faults. */
  prove(done: () => void): void {
    const write = (): void => this.write((applied) => (applied ? read() : write()));
    const read = (): void => this.read((value) => (value === null ? read() : done()));
    write();
  }

  private operate(done: () => void): void {
    const choice = this.world.random.below(10);
    if (choice < 4) this.read(done);
    else if (choice < 8) this.write(done);
    else this.increment(done);
  }

  private key(): string {
    return `r${this.world.random.below(this.keys)}`;
  }

  private write(done: (applied: boolean) => void): void {
    const id = this.nextId();
    const key = this.key();
    const operation: RegisterOperation = {
      kind: 'write',
      key,
      value: id,
      invokedAt: this.world.now,
      completedAt: Infinity,
    };
    this.history.operations.push(operation);
    this.send({ id, kind: 'set', key, value: id }, (applied) => {
      if (applied) operation.completedAt = this.world.now;
      done(applied);
    });
  }

  private increment(done: () => void): void {
    const id = this.nextId();
    this.history.increments.add(id);
    this.send({ id, kind: 'increment', key: 'counter', value: '-' }, done);
  }

  private read(done: (value: string | null) => void): void {
    const key = this.key();
    const invokedAt = this.world.now;
    const node = this.world.random.below(3) > 0 ? this.aim() : this.anybody();
    const answer = this.once<string | null>(null, (value) => {
      if (value === null) this.miss();
      else {
        this.history.reads += 1;
        const completedAt = this.world.now;
        this.history.operations.push({ kind: 'read', key, value, invokedAt, completedAt });
      }
      done(value);
    });
    this.reach(node, () => node.read(key, (value) => this.back(() => answer(value))));
  }

  private send(command: KvCommand, done: (applied: boolean) => void, tries = 0): void {
    const node = this.world.random.below(6) > 0 ? this.aim() : this.anybody();
    const answer = this.once<ProposalOutcome>('unknown', (fate) => {
      if (typeof fate === 'object') {
        this.history.acknowledged.set(command.id, fate.index);
        done(true);
      } else if (tries >= triesMax) {
        done(false);
      } else {
        this.miss();
        this.history.retries += 1;
        this.world.after(this.world.random.below(100), () => {
          this.send(command, done, tries + 1);
        });
      }
    });
    const data = encodeCommand(command);
    this.reach(node, () => node.propose(data, (fate) => this.back(() => answer(fate))));
  }

  /**
   * Wraps `done` so that it is called exactly once: with the first result, or with the value
   * `otherwise` if no result arrives before a random timeout.
   */
  private once<T>(otherwise: T, done: (value: T) => void): (value: T) => void {
    let open = true;
    const answer = (value: T): void => {
      if (!open) return;
      open = false;
      cancel();
      done(value);
    };
    // Choose a random timeout that is sometimes short. The client can then give up early and reach
    // a new leader while the old leader has not stepped down yet.
    const patience = 20 + this.world.random.fraction() ** 2 * patienceMsMax;
    const cancel = this.world.after(patience, () => answer(otherwise));
    return answer;
  }

  private reach(node: SimulatedNode, act: () => void): void {
    this.world.after(this.world.random.fraction() * 2, () => node.host.run(act));
  }

  private back(act: () => void): void {
    this.world.after(this.world.random.fraction() * 2, act);
  }

  /** Returns the node that this client currently believes to be the leader. */
  private aim(): SimulatedNode {
    return this.nodes[this.target % this.nodes.length] as SimulatedNode;
  }

  private anybody(): SimulatedNode {
    return this.nodes[this.world.random.below(this.nodes.length)] as SimulatedNode;
  }

  /**
   * Chooses the node for the next request after a failed attempt: either the leader as reported by
   * the previous target node, or a random node.
   */
  private miss(): void {
    const leader = this.aim().status()?.leader ?? null;
    const at = this.nodes.findIndex(({ name }) => name === leader);
    const guess = at >= 0 && this.world.random.below(3) > 0;
    this.target = guess ? at : this.world.random.below(this.nodes.length);
  }

  private nextId(): string {
    this.sequence += 1;
    return `${this.name}.${this.sequence}`;
  }
}
