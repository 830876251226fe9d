import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { MetadError } from '@metad/contract';
import { BUILT_IN_KINDS, validateCommand } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import {
  fieldsOf,
  isValid,
  isValidPatch,
  keepsImmutableFields,
  mergePatch,
  plausibleValueOf,
  sortedJson,
  storedForm,
} from './nested-model.js';

const runs = Number(process.env['METAD_PROPERTY_RUNS'] ?? 60);

const cases = fieldsOf(2).chain((fields) => {
  const data = plausibleValueOf({ type: 'object', fields });
  const command = fc.tuple(fc.constantFrom('PutThing', 'PatchThing'), data);
  return fc.tuple(fc.constant(fields), fc.array(command, { minLength: 12, maxLength: 12 }));
});

/** Returns the record after a command according to the model, or undefined for a rejection. */
function modelResult(root, before, command, data) {
  const isPatch = command === 'PatchThing';
  if (isPatch && (before === undefined || !isValidPatch(root, data))) return undefined;
  const written = isPatch ? mergePatch(before, data) : data;
  if (!isValid(root, written)) return undefined;
  const after = storedForm(root, written);
  return keepsImmutableFields(root, before, after) ? after : undefined;
}

/** Validates and applies a command. Returns null if the command is invalid or rejected. */
function submit(log, command, data) {
  try {
    validateCommand(log.machine.kinds.registry, 'prod', command, { data }, () => 1);
  } catch (error) {
    expect(error).toBeInstanceOf(MetadError);
    return null;
  }
  const { outcome } = log.send(command, data);
  return outcome.accepted ? outcome : null;
}

describe('a random kind with nested fields', () => {
  it('accepts and stores what the model does, and replays to the same state', async () => {
    let [accepted, rejected] = [0, 0];
    const property = fc.asyncProperty(cases, fc.nat(), async ([fields, commands], cut) => {
      const log = new StateMachineHarness(BUILT_IN_KINDS);
      log.level = 3;
      const written = { kind: 'thing', about: 'Things', key: ['name'], fields };
      log.kinds({ type: 'ApplyKind', written: JSON.parse(JSON.stringify(written)) });
      let record;
      for (const [command, data] of commands) {
        const after = modelResult({ type: 'object', fields }, record, command, data);
        const outcome = submit(log, command, { name: 'a', ...data });
        expect([command, data, outcome !== null]).toEqual([command, data, after !== undefined]);
        if (outcome === null) {
          rejected += 1;
          continue;
        }
        accepted += 1;
        expect(outcome.changed).toBe(sortedJson(after) !== sortedJson(record));
        record = after;
        const { value } = log.machine.lookup('thing', 'prod', 'a');
        expect(sortedJson(value)).toBe(sortedJson({ name: 'a', ...after }));
      }
      const at = cut % (log.entries.length + 1);
      const copy = await log.restored(log.replay(at));
      for (const entry of log.entries.slice(at)) copy.apply(entry, undefined);
      expect(copy.digest()).toBe(log.machine.digest());
    });
    await fc.assert(property, { numRuns: runs, endOnFailure: true });
    expect(accepted).toBeGreaterThan(runs);
    expect(rejected).toBeGreaterThan(runs / 2);
  });
});
