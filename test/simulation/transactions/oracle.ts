import { isDeepStrictEqual } from 'node:util';
import type { RecordChange } from '@metad/eventsourcing';
import type { Entry } from '@metad/raft';
import {
  decodeStateMachineEntry,
  type ApplyResult,
  type CommandResult,
  type PartitionStateMachine,
  type ResolveEntryPayload,
  type ResolveResult,
} from '@metad/state-machine';
import {
  danglingRecords,
  describeRecord,
  describeValue,
  hasDuplicates,
  isDeclaredStep,
  nameOf,
  runSerially,
  type ModelState,
  type Step,
} from './model.js';
import type { SimulatedPartition } from './simulated-partition.js';
import { check, type World } from './world.js';

export interface TrackedRequest {
  readonly steps: readonly Step[];
  /** The value of `Oracle.now` when the request was first sent. */
  readonly since: number;
  /** What the model read when the request took effect. Absent while it has not. */
  reads?: readonly string[];
  /** True once the client knows that the request has no effect. */
  hasFailed?: boolean;
  /** The index at which each partition changed the records of the steps. */
  readonly indexes: Map<number, number>;
}

/**
 * Checks atomicity and strict serializability. The model runs each request at the instant at which
 * its entry or its decision commits, and every reply and read must agree with that one order.
 */
export class Oracle {
  /** Returns the kinds to which a reference is in effect. */
  targetKinds = (): string[] => [];
  private readonly states: ModelState[] = [new Map()];
  private readonly requests = new Map<string, TrackedRequest>();
  /** Parts as `<partition>.<index>`: those that a decision has listed and that must still commit. */
  private readonly owed = new Set<string>();
  private readonly aborted = new Set<string>();
  /** The positions in replies. They are checked at rest, when every part has committed. */
  private readonly positions: [TrackedRequest, Map<number, number>][] = [];

  constructor(
    private readonly world: World,
    partitions: readonly SimulatedPartition[],
  ) {
    for (const one of partitions)
      one.onCommit = (entry, result) => this.observe(one, entry, result);
  }

  get now() {
    return this.states.length - 1;
  }

  get state() {
    return this.states[this.now]!;
  }

  track(commandId: string, steps: readonly Step[]) {
    const request: TrackedRequest = { steps, since: this.now, indexes: new Map() };
    this.requests.set(commandId, request);
    return request;
  }

  checkReply(request: TrackedRequest, { outcome, duplicate, indexes }: ApplyResult) {
    const { steps, since, reads } = request;
    if (duplicate) this.world.count('duplicate');
    if (outcome.accepted) {
      check(reads !== undefined, 'atomicity: an accepted request took no effect', steps);
      const replied = outcome.reads?.map(describeRecord) ?? [];
      // Of the duplicates, only a retry that has joined the running transaction has reads.
      const expected = duplicate && outcome.reads === undefined ? [] : reads;
      check(isDeepStrictEqual(replied, expected), 'serializability: wrong reads', {
        steps,
        replied,
        reads,
      });
      if (indexes !== undefined) this.positions.push([request, new Map(indexes)]);
      return;
    }
    this.checkFailure(request);
    const { rule, details } = outcome.rejection;
    this.world.count(`rejected by ${rule}`);
    // The model knows neither the declarations of `note` nor when a lease ends.
    const step = steps[Number(details?.['at'] ?? 0)]!;
    if (rule === 'claimed-when-free' || (rule !== 'unique' && step.name.startsWith('note/')))
      return;
    const isJustified = this.states
      .slice(since)
      .map((state) => runSerially(state, steps))
      .some(
        (result) =>
          result === null ||
          (rule === 'unique' && hasDuplicates(result.state, 'login')) ||
          (['reference-exists', 'in-use'].includes(rule) &&
            danglingRecords(result.state, ['plan', 'zone']).length > 0),
      );
    check(isJustified, 'serializability: a rejection has no cause', { steps, rule });
  }

  checkFailure(request: TrackedRequest) {
    check(request.reads === undefined, 'atomicity: a failed request took effect', request.steps);
    request.hasFailed = true;
  }

  /** Checks that a record was as a reader found it, at some instant during the read. */
  checkRead(reader: string, since: number, name: string, found: string) {
    const possible = this.states.slice(since).map((state) => describeValue(state.get(name)));
    check(possible.includes(found), `serializability: stale ${reader}`, { name, found, possible });
  }

  checkAtRest() {
    check(this.owed.size === 0, 'atomicity: parts never committed', [...this.owed]);
    for (const [{ indexes, steps }, position] of this.positions) {
      const covers = [...indexes].every(
        ([partition, index]) => index <= (position.get(partition) ?? 0),
      );
      check(covers, 'position: a reply precedes a commit', steps);
    }
  }

  private observe({ id, applied, committed }: SimulatedPartition, entry: Entry, result: unknown) {
    if (entry.kind !== 'command') return;
    const { type, body } = decodeStateMachineEntry(entry.data, false);
    const { commandId, changes } = applied.at(-1)!;
    const request = this.requests.get(commandId ?? '')!;
    if (type === 'resolve') this.observeResolve(JSON.parse(body), result as ResolveResult, request);
    if (type === 'expiry') for (const change of changes) this.observeExpiry(change);
    if (type === 'command') {
      const answer = result as CommandResult;
      if (answer.status !== undefined) this.world.count(`${answer.status} command`);
      else if (answer.outcome.accepted && !answer.duplicate) this.takeEffect(request);
    }
    if (commandId !== null && changes.length > 0) {
      if (request === undefined) checkRewrite(committed, changes);
      else request.indexes.set(id, entry.index);
    }
    changes.forEach(checkLease);
    for (const change of changes) this.checkOrigin(change, commandId, request);
    const dangling = danglingRecords(this.state, this.targetKinds());
    check(dangling.length === 0, 'references: a target is missing', dangling);
    if (type === 'kinds' || changes.some(({ kind }) => kind === 'note')) checkNotes(committed);
  }

  private checkOrigin(change: RecordChange, commandId: string | null, request?: TrackedRequest) {
    const { intent, cause, correlationId } = change.origin ?? {};
    if (!this.world.declaresCommands) return;
    const steps = (request?.steps ?? []).filter(({ name }) => name === nameOf(change));
    const isExplained = (step: Step) =>
      intent === undefined
        ? !isDeclaredStep(step)
        : step.command === intent.command && step.data['tag'] === intent.input['tag'];
    const isRight =
      cause === undefined
        ? steps.some(isExplained)
        : cause === 'remainder'
          ? change.kind === 'machine'
          : request === undefined && cause === (commandId === null ? 'expiry' : 'rewrite');
    const hasId = correlationId === (request === undefined ? undefined : commandId);
    check(isRight && hasId, 'origins: a change has the wrong one', { change, steps });
    this.world.count(
      `change by ${cause ?? (intent ? 'a declared command' : 'a standard command')}`,
    );
  }

  private observeResolve(
    { part, others }: ResolveEntryPayload,
    { status, entry }: ResolveResult,
    request: TrackedRequest,
  ) {
    const name = `${entry.partition}.${part}`;
    this.world.count(`${status} part`);
    if (status === 'aborted') this.aborted.add(name);
    if (status === 'committed' && others === undefined) {
      check(
        this.owed.delete(name),
        'atomicity: a part committed twice or without a decision',
        name,
      );
    } else if (status === 'committed') {
      for (const { partition, index } of others!) this.owed.add(`${partition}.${index}`);
      this.takeEffect(request);
    }
    const lost = [...this.owed].filter((one) => this.aborted.has(one));
    check(lost.length === 0, 'atomicity: a part of a committed transaction was aborted', lost);
  }

  private observeExpiry(change: RecordChange) {
    const [state, name] = [new Map(this.state), nameOf(change)];
    if (change.after === null) state.delete(name);
    else if (change.after.ownership === null)
      state.set(name, { ...state.get(name), owner: undefined });
    this.states.push(state);
    this.world.count('expiry');
  }

  /** The commands of a kind change are not tracked, and change nothing that the model has. */
  private takeEffect(request: TrackedRequest | undefined) {
    if (request === undefined) return;
    const { steps, reads, hasFailed } = request;
    check(
      reads === undefined && !hasFailed,
      'atomicity: a request took effect again or after it failed',
      steps,
    );
    const result = runSerially(this.state, steps);
    check(result !== null, 'serializability: a request should have been rejected', steps);
    request.reads = result.reads;
    this.states.push(result.state);
  }
}

function checkRewrite({ kinds }: PartitionStateMachine, changes: readonly RecordChange[]) {
  const { written, next, refused } = kinds.find(changes[0]!.kind)!;
  const isAccepted = isDeepStrictEqual(written, next) && refused === undefined;
  check(isAccepted, 'kinds: a change that was not accepted rewrote a record', changes);
}

function checkLease({ before, after }: RecordChange) {
  const [was, is] = [before?.ownership, after?.ownership];
  if (!was?.lease || !is?.lease || was.fence !== is.fence) return;
  check(is.lease.end >= was.lease.end, 'leases: a lease was shortened', { was, is });
}

function checkNotes({ kinds, records }: PartitionStateMachine) {
  const fields = kinds.find('note')?.written['fields'] as { size: { max: number } };
  for (const { value } of records.records('note')) {
    check(Number(value['size']) <= fields.size.max, 'kinds: a record violates its kind', value);
  }
}
