import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { AppliedEntry } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { SystemStateMachine, type SystemState } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import type { Entry } from '@metad/raft';

// The golden file holds the first entries of a restored cluster, as written at feature level 2, and
// their effect on the earlier state. Every later release must produce the same results from these
// bytes.
const PATH = join(import.meta.dirname, 'golden/incarnation-level-2.json');

interface Golden {
  /** The entries of the system partition, in base64. */
  readonly system: readonly string[];
  readonly state: SystemState;
  readonly partition: readonly string[];
  /** The version of the record after each entry that changed it. */
  readonly versions: readonly (number | undefined)[];
}

const entriesOf = (data: readonly string[]): Entry[] =>
  data.map((text, at) => ({
    index: asLogIndex(at + 1),
    term: asRaftTerm(at + 1),
    kind: 'command',
    change: null,
    data: Buffer.from(text, 'base64'),
  }));

function replayed({ system, partition }: Pick<Golden, 'system' | 'partition'>) {
  const machine = new SystemStateMachine(() => undefined);
  for (const entry of entriesOf(system)) machine.apply(entry, undefined);
  const applied: AppliedEntry[] = [];
  const user = new StateMachineHarness(BUILT_IN_KINDS).newMachine((entry) => applied.push(entry));
  for (const entry of entriesOf(partition)) user.apply(entry, undefined);
  const versions = applied.flatMap(({ changes }) => changes.map(({ after }) => after?.version));
  return { state: machine.state(), versions };
}

it('replays the entries that begin a new incarnation, as written at feature level 2', () => {
  const { state, versions, ...entries } = JSON.parse(readFileSync(PATH, 'utf8')) as Golden;
  expect(replayed(entries)).toEqual({ state, versions });
});
