import fc from 'fast-check';
import { asLogIndex } from '@metad/foundation';
import { RecordSetDigest, recordHash, type StoredRecord } from '@metad/eventsourcing';
import type { ApplyResult, PartitionStateMachine } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { same } from '../fixtures/same.js';
import type { RandomCommand } from './kind-commands.js';
import { isOver, isSame, type KindModel, type ModelMoment } from './kind-model.js';

type Expect = Readonly<Record<string, unknown>>;

/** One step of a random run. */
export type Step =
  | ({ readonly kind: 'send'; readonly expect: Expect | null } & RandomCommand)
  | { readonly kind: 'retry'; readonly of: number; readonly isAltered: boolean }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'expire' }
  | { readonly kind: 'elect' };

const expectation: fc.Arbitrary<Expect | null> = fc.oneof(
  { weight: 8, arbitrary: fc.constant(null) },
  {
    weight: 3,
    arbitrary: fc.oneof(
      fc.integer({ min: 1, max: 5 }).map((version) => ({ version })),
      fc.constantFrom<Expect>({ absent: true }, { exists: true }, { node: 'n1' }),
      fc.constantFrom<Expect>({ owner: 'a' }, { owner: null }, { owner: 'b', exists: true }),
    ),
  },
);

export const stepsOf = (commands: fc.Arbitrary<RandomCommand>): fc.Arbitrary<Step[]> => {
  const send = fc
    .tuple(commands, expectation)
    .map(([command, expected]): Step => ({ kind: 'send', expect: expected, ...command }));
  const retry = fc
    .tuple(fc.nat(30), fc.boolean())
    .map(([of, isAltered]): Step => ({ kind: 'retry', of, isAltered }));
  const wait = fc.constantFrom(60, 100, 150).map((ms): Step => ({ kind: 'wait', ms }));
  return fc.array(
    fc.oneof(
      { weight: 14, arbitrary: send },
      { weight: 2, arbitrary: retry },
      { weight: 2, arbitrary: wait },
      { weight: 1, arbitrary: fc.constant<Step>({ kind: 'expire' }) },
      { weight: 1, arbitrary: fc.constant<Step>({ kind: 'elect' }) },
    ),
    { minLength: 1, maxLength: 24 },
  );
};

interface SentCommand extends RandomCommand {
  readonly commandId: string;
  readonly expect: Expect | null;
  readonly result: ApplyResult;
}

/** Runs the same commands against the state machine and a reference model, and compares them. */
export class ModelRun {
  readonly log = new StateMachineHarness(BUILT_IN_KINDS);
  private readonly sent: SentCommand[] = [];
  private measuredTerm = 0;
  private changes = 0;
  private readonly moment = { nextVersion: () => (this.changes += 1) };

  constructor(private readonly model: KindModel) {}

  take(step: Step): void {
    switch (step.kind) {
      case 'send':
        return this.send(step);
      case 'retry':
        return this.retry(step.of, step.isAltered);
      case 'wait':
        this.log.now += step.ms;
        return;
      case 'elect':
        return this.log.elect();
      case 'expire':
        return this.expire();
    }
  }

  /**
   * Checks the final records against the model, a projection of the changes, a recomputed digest,
   * and a copy restored from a snapshot taken at `cut`.
   */
  async finish(cut: number): Promise<void> {
    const { machine, entries } = this.log;
    this.compareRecords();
    same(foldOf(this.log), contentsOf(machine, false));
    const digest = new RecordSetDigest();
    for (const record of recordsOf(machine)) digest.add(recordHash(record));
    same(digest.toString(), machine.digest());
    this.log.checkReplay();
    const at = cut % (entries.length + 1);
    const copy = await this.log.restored(this.log.replay(asLogIndex(at)));
    for (const entry of entries.slice(at)) copy.apply(entry, undefined);
    same(copy.digest(), machine.digest());
    same(contentsOf(copy, true), contentsOf(machine, true));
    for (const { commandId, result } of this.sent) {
      same(copy.outcomeOf('prod', commandId), result.outcome);
    }
  }

  private send({ command, data, expect: expected }: RandomCommand & { expect: Expect | null }) {
    const model = this.model;
    const key = model.keyOf(command, data);
    const wanted = key === null ? null : expected;
    const commandId = this.log.freshId();
    const envelope = wanted === null ? { commandId } : { commandId, expect: wanted };
    const result = this.log.send(command, data, envelope);
    this.measure();
    const at = { ...this.moment, time: this.log.machine.logTime(), expect: wanted };
    const verdict = this.unmet(key, wanted) ?? model.apply(command, data, at);
    same(`${command} ${verdictOf(result)}`, `${command} ${verdict}`);
    this.sent.push({ command, data, commandId, expect: wanted, result });
  }

  private retry(of: number, isAltered: boolean): void {
    const first = this.sent[of % Math.max(1, this.sent.length)];
    if (first === undefined) return;
    const { command, data, commandId, expect: expected, result } = first;
    const envelope = expected === null ? { commandId } : { commandId, expect: expected };
    const reordered = Object.fromEntries(Object.entries(data).reverse());
    const other = isAltered ? { ...reordered, another: 1 } : reordered;
    const again = this.log.send(command, other, envelope);
    this.measure();
    if (isAltered) same(verdictOf(again), 'COMMAND_ID_REUSED');
    else same(again, { duplicate: true, outcome: result.outcome });
  }

  private expire(): void {
    const isMeasuring = this.measuredTerm === this.log.term;
    const over = [...this.model.records.values()].filter(
      (record) => isMeasuring && isOver(record, this.log.now),
    );
    same(this.log.expire(), over.length);
    this.measure();
    const at: ModelMoment = { ...this.moment, time: this.log.now, expect: null };
    for (const record of over) this.model.expire?.(record, at);
  }

  /** Restarts every lease at the first timestamped entry of a new term. */
  private measure(): void {
    if (this.measuredTerm === this.log.term) return;
    this.measuredTerm = this.log.term;
    for (const record of this.model.records.values()) {
      record.since = Math.max(record.since, this.log.machine.logTime());
    }
  }

  private unmet(key: string | null, expected: Expect | null): string | null {
    if (key === null || expected === null) return null;
    const record = this.model.records.get(key);
    for (const [name, wanted] of Object.entries(expected)) {
      const holds = {
        version: () => record?.version === wanted,
        absent: () => record === undefined,
        exists: () => record !== undefined,
      }[name];
      const actual = name === 'owner' ? record?.owner : (record?.value[name] ?? null);
      if (holds?.() ?? (record !== undefined && isSame(actual, wanted))) continue;
      return name === 'version' ? 'VERSION_CONFLICT' : 'PRECONDITION_FAILED';
    }
    return null;
  }

  private compareRecords(): void {
    const found: Contents = {};
    for (const { kind, namespace, key } of recordsOf(this.log.machine)) {
      const record = this.log.machine.lookup(kind, namespace, key) as StoredRecord;
      const { version, value, ownership, lease } = record;
      const { owner = null, fence = null } = ownership ?? {};
      const endsAt = (lease ?? ownership?.lease)?.endsAt ?? null;
      found[`${kind}:${key}`] = { version, owner, fence, value, endsAt };
    }
    const wanted: Contents = {};
    for (const [key, { since, ttlMs, ...record }] of this.model.records) {
      wanted[key] = { ...record, endsAt: ttlMs === null ? null : since + ttlMs };
    }
    same(found, wanted);
  }
}

function verdictOf({ outcome }: ApplyResult): string {
  if (!outcome.accepted) return outcome.rejection.code;
  return outcome.changed ? 'applied' : 'noop';
}

type Contents = Record<string, unknown>;

const recordsOf = (machine: PartitionStateMachine): StoredRecord[] =>
  BUILT_IN_KINDS.kinds.flatMap(({ kind }) => [...machine.records.records(kind)]);

/**
 * Returns all stored records by key. If `withLeases` is false, keeps only the lease data that a
 * projection can see.
 */
function contentsOf(machine: PartitionStateMachine, withLeases: boolean): Contents {
  const contents = recordsOf(machine).map((record): [string, unknown] => {
    const { kind, key } = record;
    return [`${kind}:${key}`, withLeases ? record : withoutEnds(record)];
  });
  return Object.fromEntries(contents);
}

/** Builds the rows that a projection would hold, using only the dispatched changes. */
function foldOf({ applied }: StateMachineHarness): Contents {
  const rows: Contents = {};
  for (const { changes, prolonged } of applied) {
    for (const { kind, key, after } of [...changes, ...prolonged]) {
      delete rows[`${kind}:${key}`];
      if (after !== null) rows[`${kind}:${key}`] = withoutEnds(after);
    }
  }
  return rows;
}

/** Replaces a record's leases with the expiry times that projection tables show. */
function withoutEnds({ lease, ownership, ...record }: StoredRecord): unknown {
  const { lease: owned = null, ...owner } = ownership ?? {};
  return { ...record, ...owner, shown: [lease?.shownEnd, owned?.shownEnd] };
}
