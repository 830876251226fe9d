import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import {
  rejectionToError,
  toApiRecordBody,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { formatIsoTime, hasSameJsonContent, type StoredRecord } from '@metad/eventsourcing';
import { asPartitionId } from '@metad/foundation';
import { validateSetRecordCommand, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { executeUndoPlan, type RevertSender } from '@metad/metactl/undo/execute-plan.js';
import { planUndo } from '@metad/metactl/undo/plan.js';
import { selectReverts } from '@metad/metactl/undo/select-reverts.js';
import { buildRevertRequest, type ChangedRecord } from '@metad/metactl/undo/changed-record.js';
import { dueRuns } from '../fixtures/share.js';
import { COMMANDS, type RandomCommand } from './kind-commands.js';
import { stepsOf, type Step } from './model-run.js';

// Undoing all changes since a point in time must restore the records of that time, except for the
// records that are reported as conflicts.

const runs = dueRuns(Number(process.env['METAD_PROPERTY_RUNS'] ?? 4_000) / 4);
const level = 2;
const scope = { incarnation: 'aa', partition: asPartitionId(1) };

/** A kind with two features that the built-in kinds lack: a required parent and a unique field. */
const pool = {
  kind: 'pool',
  about: 'Pools',
  key: ['tenantId', 'pool'],
  owner: true,
  unique: [['slot']],
  fields: { slot: { type: 'integer' }, note: { type: 'text', optional: true } },
  parent: { kind: 'tenant', by: ['tenantId'], required: true },
};
const id = { tenantId: fc.constantFrom('t1', 't2'), pool: fc.constantFrom('p1', 'p2') };
const poolCommand = fc.oneof(
  fc.record({ ...id, slot: fc.nat(3) }).map((data) => ({ command: 'PutPool', data })),
  fc.record(id).map((data) => ({ command: 'DeletePool', data })),
  fc.record({ ...id, owner: fc.constant('a') }).map((data) => ({ command: 'ClaimPool', data })),
) as fc.Arbitrary<RandomCommand>;
const steps = fc
  .array(stepsOf(fc.oneof(poolCommand, ...Object.values(COMMANDS))), { minLength: 1, maxLength: 4 })
  .map((some) => some.flat());

function take(log: StateMachineHarness, step: Step): void {
  if (step.kind === 'wait') log.now += step.ms;
  if (step.kind === 'elect') log.elect();
  if (step.kind === 'expire') log.expire();
  if (step.kind === 'send') log.send(step.command, step.data, { level });
}

const nameOf = ({ kind, key }: Pick<StoredRecord, 'kind' | 'key'>): string => `${kind} ${key}`;
const recordsOf = ({ records }: PartitionStateMachine): Map<string, StoredRecord> =>
  new Map([...records.records()].map((record) => [nameOf(record), record]));

/** Computes the result that `ChangedSince` would return. */
function changedSince(
  { applied, machine }: StateMachineHarness,
  entries: number,
  then: ReadonlyMap<string, StoredRecord>,
): ChangedRecord[] {
  const present = recordsOf(machine);
  const body = (record: StoredRecord | undefined) => (record ? toApiRecordBody(record) : null);
  const changed = applied.slice(entries).flatMap(({ changes, time }) =>
    changes.map((change): [string, ChangedRecord] => {
      const { kind, namespace, key, type } = change;
      const [before, now] = [then, present].map((of) => body(of.get(nameOf(change))));
      const last = { type, at: formatIsoTime(time) };
      const told = { kind, namespace, id: key, before: before ?? null, now: now ?? null, last };
      return [nameOf(change), told];
    }),
  );
  return [...new Map(changed).values()];
}

/**
 * Reverts a record as an administrative undo does: validates a SetRecord command, then applies it.
 */
const setting =
  (log: StateMachineHarness): RevertSender =>
  async (request) => {
    if (request.steps.length > 1) return new MetadError('RULE_VIOLATED', 'a cycle needs level 5');
    const { data, expect: expected } = buildRevertRequest(request) as any;
    validateSetRecordCommand(
      log.machine.kinds.registry,
      'prod',
      { data, expect: expected },
      () => 1,
    );
    const { outcome } = log.send('SetRecord', data, { level, expect: expected });
    return outcome.accepted ? null : rejectionToError(outcome, scope);
  };

describe('undo', () => {
  it('restores every record that it does not report as a conflict', async () => {
    let [settled, refused] = [0, 0];
    const property = fc.asyncProperty(steps, steps, async (first, second) => {
      const log = new StateMachineHarness(BUILT_IN_KINDS);
      log.elect();
      log.kinds({ type: 'ApplyKind', written: pool });
      log.settleKinds();
      for (const step of first) take(log, step);
      const then = recordsOf(log.machine);
      const entries = log.applied.length;
      for (const step of second) take(log, step);

      const { declarations } = log.machine.kinds;
      const kinds = new Map(declarations.map((one) => [one.kind, one]));
      const checks = {
        readRemainder: async () => Infinity,
        dryRun: async () => null,
        listChildren: async () => [],
      };
      const plan = await planUndo(
        selectReverts(changedSince(log, entries, then), kinds),
        [],
        checks,
      );
      const conflicts = [...plan.conflicts, ...(await executeUndoPlan(plan, setting(log)))];
      const named = new Set(
        conflicts.map(({ record: { kind, id: key } }) => nameOf({ kind, key })),
      );
      const now = recordsOf(log.machine);
      for (const name of new Set([...then.keys(), ...now.keys()])) {
        if (named.has(name)) continue;
        const [was, is] = [then.get(name)?.value, now.get(name)?.value];
        if (!hasSameJsonContent(was, is)) expect({ name, is }).toEqual({ name, is: was });
      }
      const again = selectReverts(changedSince(log, entries, then), kinds);
      expect(again.writes.length).toBeLessThanOrEqual(conflicts.length);
      expect(log.replay().digest()).toBe(log.machine.digest());
      settled += plan.rounds.flat().length;
      refused += conflicts.length;
    });
    await fc.assert(property, runs);
    expect(settled).toBeGreaterThan(refused);
  });
});
