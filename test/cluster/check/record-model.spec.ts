import { describe, expect, it } from '@jest/globals';
import type { Json } from './json.js';
import { checkLinearizable } from './linearizability.js';
import type { Operation } from './linearizability.js';
import { recordModel } from './record-model.js';
import type { RecordInput, RecordOutput } from './record-model.js';

type Op = Operation<RecordInput, RecordOutput>;

let clock = 0;
const names = { tenantId: 'acme', resourceId: 'db-1' };

function command(name: string, data: Json, output?: RecordOutput, expect?: Json): Op {
  const input: RecordInput = {
    kind: 'command',
    commandId: `c${clock}`,
    command: name,
    data: { ...names, ...data },
    ...(expect ? { expect } : {}),
  };
  return { input, ...(output ? { output } : {}), ...interval(output !== undefined) };
}

function read(value: Json | null, version = 0, fence: number | null = null): Op {
  const record = value && { value: { ...names, labels: {}, ...value }, version, fence };
  return { input: { kind: 'read' }, output: { kind: 'read', record }, ...interval(true) };
}

/** Returns non-overlapping call intervals. Concurrency is tested in linearizability.spec.ts. */
function interval(answered: boolean): { calledAt: number; returnedAt: number } {
  clock += 2;
  return { calledAt: clock, returnedAt: answered ? clock + 1 : Infinity };
}

const applied = (version: number, fence: number | null = null): RecordOutput => ({
  kind: 'accepted',
  outcome: 'applied',
  version,
  fence,
});
const duplicate = (version: number): RecordOutput => ({
  kind: 'accepted',
  outcome: 'duplicate',
  version,
  fence: null,
});
const refused: RecordOutput = { kind: 'refused', code: 'ANY' };
const verdict = (...history: Op[]): string => checkLinearizable(recordModel, history).kind;

describe('the model of a record accepts', () => {
  it('a full lifecycle: assign, claim, rejected claim, transfer, release ownership, delete', () => {
    const history = [
      read(null),
      command('AssignResource', { node: 'a' }, applied(1)),
      command('ClaimOwnership', { owner: 'x' }, applied(40, 40)),
      command('ClaimOwnership', { owner: 'y' }, refused),
      read({ node: 'a', owner: 'x' }, 40, 40),
      command('TransferOwnership', { from: 'x', to: 'y' }, applied(55, 55)),
      command('AssignResource', { node: 'b' }, applied(57)),
      read({ node: 'b', owner: 'y' }, 57, 55),
      command('ReleaseResource', {}, refused),
      command('ReleaseOwnership', { owner: 'y' }, applied(58)),
      command('ReleaseResource', {}, applied(60)),
      read(null),
    ];
    expect(verdict(...history)).toBe('linearizable');
  });

  it('a fence that is learned only from a later read', () => {
    const history = [
      command('AssignResource', { node: 'a' }, applied(1)),
      command('ClaimOwnership', { owner: 'x' }),
      read({ node: 'a', owner: 'x' }, 17, 17),
      read({ node: 'a', owner: 'x' }, 17, 17),
    ];
    expect(verdict(...history)).toBe('linearizable');
  });

  it('a repeated command that answers with its first version', () => {
    const history = [
      command('AssignResource', { node: 'a' }, duplicate(1)),
      read({ node: 'a' }, 1),
    ];
    expect(verdict(...history)).toBe('linearizable');
  });
});

describe('the model of a record detects', () => {
  it('a version that is reused, or changes without a command', () => {
    const created = command('AssignResource', { node: 'a' }, applied(7));
    const removed = command('ReleaseResource', {}, applied(9));
    const again = (version: number) => command('AssignResource', { node: 'a' }, applied(version));
    expect(verdict(created, removed, again(7))).toBe('violation');
    expect(verdict(created, removed, again(12))).toBe('linearizable');
    expect(verdict(created, read({ node: 'a' }, 8))).toBe('violation');
  });

  it('two commands that expected the same version and both succeeded', () => {
    const start = command('AssignResource', { node: 'a' }, applied(1));
    const first = command('AssignResource', { node: 'b' }, applied(2), { version: 1 });
    const second = command('AssignResource', { node: 'c' }, applied(3), { version: 1 });
    expect(verdict(start, first, second)).toBe('violation');
    expect(verdict(start, first, { ...second, output: refused })).toBe('linearizable');
  });

  it('two owners of one resource', () => {
    const history = [
      command('AssignResource', { node: 'a' }, applied(1)),
      command('ClaimOwnership', { owner: 'x' }, applied(9, 9)),
      command('ClaimOwnership', { owner: 'y' }, applied(12, 12)),
    ];
    expect(verdict(...history)).toBe('violation');
  });

  it('a fence that changed without a change of owner', () => {
    const history = [
      command('AssignResource', { node: 'a' }, applied(1)),
      command('ClaimOwnership', { owner: 'x' }, applied(9, 9)),
      read({ node: 'a', owner: 'x' }, 9, 10),
    ];
    expect(verdict(...history)).toBe('violation');
  });

  it('an acknowledged command that was lost', () => {
    const history = [command('AssignResource', { node: 'a' }, applied(1)), read(null)];
    expect(verdict(...history)).toBe('violation');
  });

  it('the rejection of a valid command', () => {
    expect(verdict(command('AssignResource', { node: 'a' }, refused))).toBe('violation');
  });
});
