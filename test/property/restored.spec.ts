import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asLogTime } from '@metad/foundation';
import type { PartitionStateMachine } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { dueRuns } from '../fixtures/share.js';
import { COMMANDS } from './kind-commands.js';
import { stepsOf, type Step } from './model-run.js';

// A snapshot must contain the entire state of a state machine. Two machines apply the same log, and
// only one of them is restored from its own snapshot at random points.

const runs = dueRuns(Number(process.env['METAD_PROPERTY_RUNS'] ?? 4_000) / 4);
const NOW = { time: asLogTime(1), monotonic: 1, level: 1 };

/**
 * Chooses what happens after an entry is applied: an outcome lookup, a snapshot, both or neither.
 */
const hint = fc.record({
  asks: fc.option(fc.nat(60), { nil: null }),
  isImaged: fc.nat(9).map((drawn) => drawn === 0),
});
type Hint = typeof hint extends fc.Arbitrary<infer Drawn> ? Drawn : never;

const limits = fc.record({
  deduplicationWindowMs: fc.constantFrom(300, 1_000, 600_000),
  commandsRememberedMax: fc.integer({ min: 1, max: 60 }),
  outcomesInFullMax: fc.nat(20),
  outcomeBytesMax: fc.constantFrom(0, 1_500, 6_000, 1_000_000),
});

const steps = fc
  .array(stepsOf(fc.oneof(...Object.values(COMMANDS))), { minLength: 1, maxLength: 4 })
  .map((runs) => runs.flat());

/** Returns the log that a leader would write for these steps, and the ids of its commands. */
function logOf(taken: readonly Step[]): { log: StateMachineHarness; ids: string[] } {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const ids: string[] = [];
  const sent: (Step & { kind: 'send' })[] = [];
  for (const step of taken) {
    if (step.kind === 'wait') log.now += step.ms;
    if (step.kind === 'elect') log.elect();
    if (step.kind === 'expire') log.expire();
    if (step.kind === 'send') {
      const { command, data, expect: wanted } = step;
      const commandId = log.freshId();
      log.send(command, data, { commandId, ...(wanted !== null && { expect: wanted }) });
      ids.push(commandId);
      sent.push(step);
    }
    if (step.kind === 'retry' && sent.length > 0) {
      const of = step.of % sent.length;
      const { command, data, expect: wanted } = sent[of] as Step & { kind: 'send' };
      const commandId = ids[of] as string;
      const again = step.isAltered ? { ...data, another: 1 } : data;
      log.send(command, again, { commandId, ...(wanted !== null && { expect: wanted }) });
    }
  }
  return { log, ids };
}

async function imageOf(machine: PartitionStateMachine): Promise<string> {
  const chunks: Uint8Array[] = [];
  const image = machine.capture();
  for await (const chunk of image.chunks()) chunks.push(chunk);
  image.release();
  const text = Buffer.concat(chunks).toString('latin1');
  // The order of records in a snapshot depends on which rows were free, so sort them.
  const records = [...machine.records.records()].map((record) => JSON.stringify(record)).sort();
  return [text.slice(0, text.indexOf('\n')), ...records, text.slice(text.indexOf('\nC{'))].join(
    '\n',
  );
}

/** Returns what a client can learn about a command, by looking up its outcome or reusing its id. */
const toldOf = (machine: PartitionStateMachine, commandId: string): string => {
  const again = { commandId, data: { tenantId: 't1' } };
  const repeated = machine.dryRun('prod', 'PlaceTenant', again, NOW);
  return JSON.stringify([machine.outcomeOf('prod', commandId), repeated]);
};

describe('a state machine that is restored from its snapshot', () => {
  it('has the same state, snapshots and outcomes as one that was never restored', async () => {
    const hints = fc.array(hint, { minLength: 1, maxLength: 30 });
    const property = fc.asyncProperty(steps, limits, hints, async (taken, some, told) => {
      const first = logOf([]).log;
      first.settings(some);
      const { log, ids } = logOf(taken);
      const entries = [...first.entries, ...log.entries.map(shifted)];
      const plain = log.newMachine(() => undefined);
      let restored = log.newMachine(() => undefined);
      for (const [at, entry] of entries.entries()) {
        const { asks, isImaged } = told[at % told.length] as Hint;
        expect(restored.apply(entry, undefined)).toEqual(plain.apply(entry, undefined));
        const asked = asks === null ? undefined : ids[asks];
        if (asked !== undefined) expect(toldOf(restored, asked)).toBe(toldOf(plain, asked));
        if (!isImaged) continue;
        expect(await imageOf(restored)).toBe(await imageOf(plain));
        if (asks === null) restored = await log.restored(restored);
      }
      for (const id of ids) expect(toldOf(restored, id)).toBe(toldOf(plain, id));
      expect(restored.digest()).toBe(plain.digest());
      expect(await imageOf(restored)).toBe(await imageOf(plain));
    });
    await fc.assert(property, runs);
  });
});

/** Increments an entry's index to make room for the initial entry that sets the limits. */
function shifted<E extends { readonly index: number }>(entry: E): E {
  return { ...entry, index: entry.index + 1 };
}
