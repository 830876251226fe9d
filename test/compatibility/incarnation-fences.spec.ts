import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { AppliedEntry } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds a log with two restores at feature level 3, and the changes that it makes.
// Every later release must produce the same changes from these bytes.
const PATH = join(import.meta.dirname, 'golden/incarnation-fences-level-3.json');
const versionFloor = 1_800_000_000_000_000;

function replayed(entries: readonly { term: number; data: string }[]) {
  const applied: AppliedEntry[] = [];
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine((one) => applied.push(one));
  for (const [at, { term, data }] of entries.entries()) {
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(term) };
    const bytes = Buffer.from(data, 'base64');
    machine.apply({ ...place, kind: 'command', change: null, data: bytes }, undefined);
  }
  return applied
    .flatMap(({ changes }) => changes)
    .map(({ type, key, version, data, after }) => {
      return { type, key, version, data, fence: after?.ownership?.fence ?? null };
    });
}

/** Returns a log in which two of three resources have an owner. */
function withOwners(ids: readonly string[]): StateMachineHarness {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  for (const resourceId of ids) {
    log.send('AssignResource', { tenantId: 'acme', resourceId, node: 'n1' });
  }
  log.send('ClaimOwnership', { tenantId: 'acme', resourceId: 'z', owner: 'a', ttlMs: 9_000 });
  log.send('ClaimOwnership', { tenantId: 'acme', resourceId: 'x', owner: 'b' });
  return log;
}

function restore(log: StateMachineHarness, level: number): void {
  log.term = asRaftTerm(log.term + 1);
  const payload = { versionsSkipped: 1_000, versionFloor };
  log.commit(encodeJsonLogEntry('incarnation', log.stamp(level), payload));
}

const lastChanges = ({ applied }: StateMachineHarness) =>
  applied.at(-1)?.changes.map(({ type, key, after }) => [type, key, after?.ownership?.fence]);

it.each(['xyz', 'zyx'])('gives new fences in key order to records stored as %s', (order) => {
  const log = withOwners([...order]);
  restore(log, 3);
  expect(lastChanges(log)).toEqual([
    ['OwnershipClaimed', 'acme/x', versionFloor + 1],
    ['OwnershipClaimed', 'acme/z', versionFloor + 2],
  ]);
});

it('keeps the fences below feature level 3', () => {
  const log = withOwners([...'xyz']);
  restore(log, 2);
  expect(lastChanges(log)).toEqual([]);
});

it('replays the entries that begin a new incarnation, as written at feature level 3', () => {
  const { entries, changes } = JSON.parse(readFileSync(PATH, 'utf8'));
  expect(replayed(entries)).toEqual(changes);
});
