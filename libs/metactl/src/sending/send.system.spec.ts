import { describe, expect, it } from '@jest/globals';
import { MetadError, type CommandOptions, type MetadClient } from '@metad/client';
import type { CommandReply } from '@metad/contract';
import {
  NoRespondersError,
  NotPermitted,
  OutcomeUnknown,
  UsageError,
} from '@metad/terminal/errors.js';
import { deriveCommandId } from './command-id.js';
import { sendCommand } from './send.js';

const applied = { outcome: 'applied', version: 1 } as CommandReply;
const request = { commandId: 'id', data: { a: 1 }, deadline: '2026-11-22T12:00:05Z' };

/** Creates a client stub with the given reply, and records the calls that it receives. */
function meeting(answer: Error | CommandReply) {
  const asked: unknown[] = [];
  const command = async (name: string, data: unknown, options: CommandOptions) => {
    asked.push({ name, data, options });
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const client = { command } as unknown as MetadClient;
  return { send: (name = 'Assign') => sendCommand(client, name, request, 5_000), asked };
}

describe('sending a command', () => {
  it('passes the request to the client library', async () => {
    const { send: sent, asked } = meeting(applied);
    expect(await sent()).toBe(applied);
    const options = { commandId: 'id', deadline: new Date(request.deadline), timeoutMs: 5_000 };
    expect(asked).toEqual([{ name: 'Assign', data: { a: 1 }, options }]);
  });

  it('throws a rejection unchanged', async () => {
    const { send: sent } = meeting(new MetadError('VERSION_CONFLICT', 'is 7'));
    await expect(sent()).rejects.toMatchObject({ code: 'VERSION_CONFLICT' });
  });

  it('names the command id for retrying after an unknown outcome', async () => {
    const { send: sent } = meeting(new MetadError('OUTCOME_UNKNOWN', 'lost'));
    await expect(sent()).rejects.toThrow(OutcomeUnknown);
    await expect(sent()).rejects.toThrow(/--command-id id/);
  });

  it.each([
    ['nobody answers', 'NO_LEADER', { reason: 'nobody' }, NoRespondersError],
    ['the broker refuses', 'FORBIDDEN', { reason: 'forbidden' }, NotPermitted],
    ['a node says that nobody leads', 'NO_LEADER', { partition: 1 }, MetadError],
    ['a node says that it is forbidden', 'FORBIDDEN', {}, MetadError],
  ] as const)('throws the matching error if %s', async (_what, code, details, kind) => {
    await expect(meeting(new MetadError(code, 'no', details)).send()).rejects.toThrow(kind);
  });

  it('rejects a name that would change the subject, without sending', async () => {
    const { send: sent, asked } = meeting(applied);
    await expect(sent('As.sign')).rejects.toThrow(UsageError);
    expect(asked).toEqual([]);
  });
});

describe('a command id', () => {
  it('is derived deterministically from a string', () => {
    const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;
    expect(deriveCommandId('a')).toMatch(uuid);
    expect(deriveCommandId('a')).toBe(deriveCommandId('a'));
    expect(deriveCommandId('a')).not.toBe(deriveCommandId('b'));
  });

  it('is the one that earlier releases derive', () => {
    expect(deriveCommandId('Århus')).toBe('0b13af0c-76c8-86e5-bb72-21b4e5a3310a');
  });
});
