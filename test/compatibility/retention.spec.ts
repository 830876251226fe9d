import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a log with `retain` and `erase` entries, and the horizons, erasures and state
// digest that result. Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/retention-level-3.json');

function replay(entries: readonly string[]) {
  let erased: unknown;
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine((entry) => {
    erased = entry.erased;
  });
  const steps = entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1), change: null };
    machine.apply({ ...place, kind: 'command', data: Buffer.from(data, 'base64') }, undefined);
    return { ...machine.horizon(), marks: machine.futureHorizons(), erased };
  });
  return { steps, digest: machine.mark?.digest };
}

it('replays retention and erasure, as written at feature level 3', () => {
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
