import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { SystemStateMachine, type ApplyResult } from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds several logs of release 0.3, each with a snapshot from its middle and the
// result of every entry. Every later release must produce the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/logs-and-snapshots-level-3.json');
const term = asRaftTerm(1);

interface Golden {
  readonly about: string;
  readonly isSystem: boolean;
  /** The data of each entry, in base64. */
  readonly entries: readonly string[];
  readonly snapshot: { readonly index: number; readonly data: string };
  readonly results: readonly unknown[];
}

const newMachine = (isSystem: boolean) =>
  isSystem
    ? new SystemStateMachine(() => undefined)
    : new StateMachineHarness(BUILT_IN_KINDS).newMachine(() => undefined);

/** Applies the entries that follow the index `after`, and returns their results. */
function replay(machine: ReturnType<typeof newMachine>, entries: readonly string[], after = 0) {
  return entries.slice(after).map((text, at) => {
    const data = Buffer.from(text, 'base64');
    const entry = {
      index: asLogIndex(after + at + 1),
      term,
      kind: 'command',
      change: null,
      data,
    } as const;
    if (machine instanceof SystemStateMachine) {
      return { accepted: machine.apply(entry, undefined)?.accepted, digest: machine.digest() };
    }
    const outcome = (machine.apply(entry, undefined) as ApplyResult | undefined)?.outcome;
    return {
      decision: outcome?.accepted ? outcome.events : outcome?.rejection,
      digest: machine.digest(),
      horizons: [machine.horizon(), ...machine.futureHorizons()],
    };
  });
}

const logs = JSON.parse(readFileSync(PATH, 'utf8')) as Golden[];

describe.each(logs)('a log of level 3 with $about', ({ isSystem, entries, snapshot, results }) => {
  it('replays from the start', () => {
    expect(replay(newMachine(isSystem), entries)).toEqual(results);
  });

  it('replays from its snapshot', async () => {
    const machine = newMachine(isSystem);
    const index = asLogIndex(snapshot.index);
    const chunks = Readable.from([Buffer.from(snapshot.data, 'base64')]);
    await machine.restore({ index, term, conf: EMPTY_RAFT_CONFIG }, chunks);
    expect(replay(machine, entries, index)).toEqual(results.slice(index));
  });
});
