import { describe, expect, it } from '@jest/globals';
import { foldLog, UNDETERMINED_RECORD } from './fold.js';
import type { LoggedEntry, SentCommand } from './fold.js';
import type { Json } from './json.js';
import type { RecordOutput } from './record-model.js';

const names = { tenantId: 'acme', resourceId: 'db-1' };

function sent(id: string, command: string, data: Json, index: number | null, version?: number) {
  const output: RecordOutput | undefined =
    version === undefined
      ? undefined
      : { kind: 'accepted', outcome: 'applied', version, fence: null };
  const entry: SentCommand = {
    key: 'resource/acme/db-1',
    input: { kind: 'command', commandId: id, command, data: { ...names, ...data } },
    ...(output ? { output } : {}),
    index,
  };
  return [id, entry] as const;
}

const log = (...ids: (string | null)[]): LoggedEntry[] =>
  ids.map((commandId, at) => ({
    index: at + 1,
    term: 1,
    kind: commandId === null ? 'noop' : 'command',
    ...(commandId === null ? {} : { commandId }),
  }));

const two = new Map([
  sent('a', 'AssignResource', { node: 'n1' }, 2, 1),
  sent('b', 'AssignResource', { node: 'n2' }, 3, 2),
]);

describe('foldLog', () => {
  it('reports no violation if all replies match the model, and returns the final records', () => {
    const result = foldLog(1, log(null, 'a', 'b'), two, 'chaos');
    expect(result.faults).toEqual([]);
    expect(result.records.get('resource/acme/db-1')).toMatchObject({ version: 2 });
  });

  it('applies a repeated command once', () => {
    const result = foldLog(1, log(null, 'a', 'b', 'a'), two, 'chaos');
    expect(result.faults).toEqual([]);
    expect(result.repeated).toBe(1);
    expect(result.records.get('resource/acme/db-1')?.value).toMatchObject({ node: 'n2' });
  });

  it('detects an acknowledged command that is missing from the log', () => {
    expect(foldLog(1, log(null, 'a'), two, 'chaos').faults).toEqual([
      'partition 1: acknowledged command b on resource/acme/db-1 (index 3) is not in the log',
    ]);
  });

  it('allows an unacknowledged command to be present or missing', () => {
    const unknown = new Map([sent('a', 'AssignResource', { node: 'n1' }, null)]);
    expect(foldLog(1, log(null), unknown, 'chaos').faults).toEqual([]);
    expect(foldLog(1, log(null, 'a'), unknown, 'chaos').faults).toEqual([]);
  });

  it('detects an acknowledgement with the wrong log index', () => {
    expect(foldLog(1, log(null, null, 'a', 'b'), two, 'chaos').faults).toHaveLength(2);
  });

  it('detects a version that is reused within the partition', () => {
    const twice = new Map([
      sent('a', 'AssignResource', { node: 'n1' }, 1, 5),
      sent('b', 'AssignResource', { node: 'n2' }, 2, 5),
    ]);
    const second = 'partition 1: AssignResource b on resource/acme/db-1 at index 2';
    expect(foldLog(1, log('a', 'b'), twice, 'chaos').faults).toEqual([
      `${second} gave version 5 and fence null`,
      `${second} gave version 5 after 5`,
    ]);
  });

  it('detects a gap in the log and a command that no client sent', () => {
    const hole = log(null, 'a').filter(({ index }) => index !== 1);
    const late = { index: 4, term: 1, kind: 'command', commandId: 'z' };
    const one = new Map([...two].slice(0, 1));
    expect(foldLog(1, [...hole, late], one, 'chaos').faults).toEqual([
      'partition 1: the log jumps from 2 to 4',
      'partition 1: entry 4 holds a command that nobody sent: z',
    ]);
  });

  it('accepts an expected version that the client can only have learned from a read', () => {
    const [, lost] = sent('b', 'AssignResource', { node: 'n2' }, null);
    const [, next] = sent('c', 'AssignResource', { node: 'n3' }, 4, 9);
    const expecting = { ...next, input: { ...next.input, expect: { version: 7 } } };
    const all = new Map([sent('a', 'AssignResource', { node: 'n1' }, 2, 1)]).set('b', lost);
    const told = foldLog(1, log(null, 'a', 'b', 'c'), all.set('c', expecting), 'chaos');
    expect(told.faults).toEqual([]);
    const { output: _answer, ...silent } = expecting;
    const untold = foldLog(1, log(null, 'a', 'b', 'c'), all.set('c', silent), 'chaos');
    expect(untold.records.get('resource/acme/db-1')).toBe(UNDETERMINED_RECORD);
  });
});
