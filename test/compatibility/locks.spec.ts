import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import type { ApplyResult } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a log with every decision about a lock, and the results of that log.
// Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/locks-level-3.json');

function replay(entries: readonly string[]) {
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine(() => undefined);
  return entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1) };
    const entry = { ...place, change: null, data: Buffer.from(data, 'base64') };
    const result = machine.apply({ ...entry, kind: 'command' }, undefined);
    const outcome = (result as ApplyResult | undefined)?.outcome;
    const decision = outcome?.accepted
      ? { fence: outcome.fence, events: outcome.events }
      : outcome?.rejection;
    return { ...decision, digest: machine.digest() };
  });
}

it('replays the commands of locks, as written at feature level 3', () => {
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
