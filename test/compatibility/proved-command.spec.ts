import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { AppliedEntry } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { decodeStateMachineEntry, encodeCommandLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';

// The golden file holds entries that record the authenticated sender of a command, as written at
// feature level 2. Every later release must read the same names from these bytes.
const PATH = join(import.meta.dirname, 'golden/proved-command-level-2.json');

interface Golden {
  /** The data of each entry, in base64. */
  readonly entries: readonly string[];
  /** The claimed actor and the authenticated identity of each entry. */
  readonly names: readonly (readonly [actor: string | null, provedBy: string | null])[];
}

function namesIn(entries: Golden['entries']): Golden['names'] {
  const names: [string | null, string | null][] = [];
  const machine = new StateMachineHarness(BUILT_IN_KINDS).newMachine(
    ({ actor, provedBy, changes }: AppliedEntry) => {
      if (changes.length > 0) names.push([actor, provedBy]);
    },
  );
  entries.forEach((text, at) => {
    const data = Buffer.from(text, 'base64');
    const place = { index: asLogIndex(at + 1), term: asRaftTerm(1), change: null };
    machine.apply({ ...place, kind: 'command', data }, undefined);
  });
  return names;
}

it('reads the sender of a command as written at feature level 2', () => {
  const { entries, names } = JSON.parse(readFileSync(PATH, 'utf8')) as Golden;
  expect(namesIn(entries)).toEqual(names);
  expect(names).toEqual([
    ['ann', 'token:billing'],
    [null, 'certificate:Zoë'],
    ['ann', null],
  ]);
});

it('omits provedBy below feature level 2, and changes no other field when it is present', () => {
  const about = { namespace: 'prod', command: 'PlaceTenant', body: Buffer.from('{"a":1}') };
  const bytes = (level: number, provedBy?: string): Buffer => {
    const stamp = new StateMachineHarness(BUILT_IN_KINDS).stamp(level);
    return Buffer.from(encodeCommandLogEntry({ ...about, ...stamp, provedBy: provedBy ?? null }));
  };
  expect(bytes(1, 'token:billing')).toEqual(bytes(1));
  expect(decodeStateMachineEntry(bytes(2), true)).toMatchObject({
    type: 'command',
    provedBy: null,
  });
  expect(decodeStateMachineEntry(bytes(2, 'token:billing'), true)).toEqual({
    ...decodeStateMachineEntry(bytes(2), true),
    provedBy: 'token:billing',
  });
});
