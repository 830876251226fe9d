/**
 * Decides whether the history of one record is linearizable: whether every operation can be
 * assigned a point between its call and its return so that the model, run in that order, produces
 * the observed replies. The algorithm is Wing and Gong's search with Lowe's memoisation ("Testing
 * for linearizability", 2017). Operations are linearized one at a time, and each combination of
 * linearized set and state is explored only once.
 *
 * An operation with an unknown outcome has no return: it may take effect at any time after its
 * call, or never. The cost grows steeply with the number of concurrent operations, so histories are
 * kept below about 150 operations and 10 clients, and `stepsMax` limits the search.
 */
export interface Operation<Input, Output> {
  readonly input: Input;
  /** The operation's reply, or undefined if the outcome is unknown. */
  readonly output?: Output;
  /** Time of the call in milliseconds, on a monotonic clock shared by all clients. */
  readonly calledAt: number;
  /** Time of the reply, or Infinity if the outcome is unknown. */
  readonly returnedAt: number;
}

export interface Model<State, Input, Output> {
  readonly initial: State;
  /**
   * Returns the state after `input`, or null if `output` is not a possible reply in `state`. If
   * `output` is undefined, any reply is allowed.
   */
  step(state: State, input: Input, output: Output | undefined): State | null;
  /** Serializes a state for memoisation. Equal states must produce equal strings. */
  keyOf(state: State): string;
}

export type Verdict<Input, Output> =
  | { readonly kind: 'linearizable' }
  | {
      readonly kind: 'violation';
      /** The longest valid order found. `stuckAt` is the operation that could not follow it. */
      readonly longest: readonly Operation<Input, Output>[];
      readonly stuckAt: Operation<Input, Output> | null;
    }
  /** The search reached its step limit, so the history neither passed nor failed. */
  | { readonly kind: 'undecided'; readonly steps: number };

interface Node {
  /** Index of the operation that this call or return event belongs to. */
  readonly at: number;
  readonly isReturn: boolean;
  previous: Node | null;
  next: Node | null;
  /** For a call event, the matching return event. Null if the outcome is unknown. */
  match: Node | null;
}

const stepsMaxDefault = 5_000_000;

export function checkLinearizable<State, Input, Output>(
  model: Model<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  stepsMax = stepsMaxDefault,
): Verdict<Input, Output> {
  return new Search(model, operations, stepsMax).run();
}

class Search<State, Input, Output> {
  private readonly head: Node;
  private readonly linearized: Uint8Array;
  private readonly seen = new Set<string>();
  private readonly stack: { node: Node; state: State }[] = [];
  private state: State;
  /** Number of operations with a known outcome that are not linearized yet. */
  private left: number;
  private longest: number[] = [];
  private stuckAt: number | null = null;

  constructor(
    private readonly model: Model<State, Input, Output>,
    private readonly operations: readonly Operation<Input, Output>[],
    private readonly stepsMax: number,
  ) {
    this.head = timeline(operations);
    this.linearized = new Uint8Array(Math.ceil(operations.length / 8));
    this.state = model.initial;
    this.left = operations.filter((operation) => known(operation)).length;
  }

  run(): Verdict<Input, Output> {
    let node = this.head.next;
    for (let steps = 0; steps < this.stepsMax; steps += 1) {
      if (this.left === 0) return { kind: 'linearizable' };
      if (node !== null && !node.isReturn) {
        node = this.tryCall(node) ? this.head.next : node.next;
        continue;
      }
      // Reached the end, or the return of an operation that is not linearized yet. Backtrack.
      this.note(node);
      const choice = this.stack.pop();
      if (!choice) return this.violation();
      this.undo(choice.node, choice.state);
      node = choice.node.next;
    }
    return { kind: 'undecided', steps: this.stepsMax };
  }

  private tryCall(node: Node): boolean {
    const operation = this.operations[node.at] as Operation<Input, Output>;
    const next = this.model.step(this.state, operation.input, operation.output);
    if (next === null) return false;
    this.flip(node.at);
    const memory = `${String.fromCharCode(...this.linearized)}|${this.model.keyOf(next)}`;
    if (this.seen.has(memory)) {
      this.flip(node.at);
      return false;
    }
    this.seen.add(memory);
    this.stack.push({ node, state: this.state });
    this.state = next;
    if (node.match) this.left -= 1;
    lift(node);
    return true;
  }

  private undo(node: Node, state: State): void {
    this.state = state;
    this.flip(node.at);
    if (node.match) this.left += 1;
    unlift(node);
  }

  private flip(at: number): void {
    this.linearized[at >> 3]! ^= 1 << (at & 7);
  }

  private note(node: Node | null): void {
    if (this.stack.length < this.longest.length) return;
    this.longest = this.stack.map((choice) => choice.node.at);
    this.stuckAt = node?.at ?? null;
  }

  private violation(): Verdict<Input, Output> {
    const at = (index: number): Operation<Input, Output> =>
      this.operations[index] as Operation<Input, Output>;
    return {
      kind: 'violation',
      longest: this.longest.map(at),
      stuckAt: this.stuckAt === null ? null : at(this.stuckAt),
    };
  }
}

const known = (operation: Operation<unknown, unknown>): boolean =>
  operation.output !== undefined && operation.returnedAt !== Infinity;

/**
 * Builds a list of calls and returns in time order. Calls come first on ties, which is more
 * lenient.
 */
function timeline(operations: readonly Operation<unknown, unknown>[]): Node {
  const events: { time: number; node: Node }[] = [];
  operations.forEach((operation, at) => {
    const call: Node = { at, isReturn: false, previous: null, next: null, match: null };
    events.push({ time: operation.calledAt, node: call });
    if (!known(operation)) return;
    call.match = { at, isReturn: true, previous: null, next: null, match: null };
    events.push({ time: operation.returnedAt, node: call.match });
  });
  events.sort((a, b) => a.time - b.time || Number(a.node.isReturn) - Number(b.node.isReturn));
  const head: Node = { at: -1, isReturn: false, previous: null, next: null, match: null };
  let last = head;
  for (const { node } of events) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

/** Removes a call and its return from the event list. */
function lift(call: Node): void {
  unlink(call);
  if (call.match) unlink(call.match);
}

/** Undoes `lift`. Relinks in reverse order so that the neighbour pointers are valid again. */
function unlift(call: Node): void {
  if (call.match) link(call.match);
  link(call);
}

function unlink(node: Node): void {
  if (node.previous) node.previous.next = node.next;
  if (node.next) node.next.previous = node.previous;
}

function link(node: Node): void {
  if (node.previous) node.previous.next = node;
  if (node.next) node.next.previous = node;
}
