import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { type AppliedEntry } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a migrated partition at feature level 3: a snapshot, the entries after the
// snapshot, and their results. Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/carried-level-3.json');
const SNAPSHOT = { index: asLogIndex(40), term: asRaftTerm(1), conf: EMPTY_RAFT_CONFIG };

const newMachine = (sink: (entry: AppliedEntry) => void = () => undefined) =>
  new StateMachineHarness(BUILT_IN_KINDS).newMachine(sink);

async function replay(snapshot: string, entries: readonly { term: number; data: string }[]) {
  const applied: AppliedEntry[] = [];
  const machine = newMachine((entry) => applied.push(entry));
  await machine.restore(
    SNAPSHOT,
    (async function* () {
      yield Buffer.from(snapshot, 'base64');
    })(),
  );
  const results = entries.map(({ term, data }, at) => {
    const place = { index: asLogIndex(SNAPSHOT.index + at + 1), term: asRaftTerm(term) };
    const bytes = Buffer.from(data, 'base64');
    return (
      machine.apply({ ...place, kind: 'command', change: null, data: bytes }, undefined) ?? null
    );
  });
  return JSON.parse(JSON.stringify({ applied, results, digest: machine.digest() }));
}

it('replays a migrated partition, as written at feature level 3', async () => {
  const { snapshot, entries, expected } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(await replay(snapshot, entries)).toEqual(expected);
  expect(expected.results.slice(3)).toMatchObject([
    { duplicate: true, outcome: { index: 40, brief: true } },
    { duplicate: true, outcome: { index: 41, fence: 41 } },
    { duplicate: false, outcome: { version: 43, fence: 41 } },
  ]);
});
