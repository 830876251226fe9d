import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { SystemStateMachine } from '@metad/state-machine';

// The golden file holds a log of partition 0 with a replication factor, the initial replicas that
// the first entry implies, and the state digest after each entry. Every later release must produce
// the same results from these bytes.
const PATH = join(import.meta.dirname, 'golden/placement-level-3.json');

function replay(entries: readonly string[]) {
  const machine = new SystemStateMachine(() => undefined);
  let initial: string[] | undefined;
  const steps = entries.map((data, at) => {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1), change: null };
    const entry = { ...place, kind: 'command', data: Buffer.from(data, 'base64') } as const;
    const accepted = machine.apply(entry, undefined)?.accepted;
    initial ??= machine.state()?.placement?.partitions.map(({ target }) => target.join());
    return { accepted, digest: machine.digest() };
  });
  return { initial, steps };
}

it('replays a replica placement, as written at feature level 3', () => {
  const { entries, results } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replay(entries)).toEqual(results);
});
