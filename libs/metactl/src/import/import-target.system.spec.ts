import { describe, expect, it } from '@jest/globals';
import { MetadError, type CommandOptions } from '@metad/client';
import type { MetactlSession } from '../session/metactl-session.js';
import { connectTarget } from './import-target.js';

/** Sends one command, and returns for each request whether it asked for a brief reply. */
async function send(errorIfBrief?: MetadError, wantsBrief = true) {
  const requests: boolean[] = [];
  const command = async (_name: string, _data: unknown, { brief = false }: CommandOptions) => {
    requests.push(brief);
    if (brief && errorIfBrief) throw errorIfBrief;
    return { outcome: 'applied' };
  };
  const session = {
    client: async () => ({ in: () => ({ command }) }),
    requireInboxes: async () => undefined,
    kinds: { ofCommand: async () => null },
  } as unknown as MetactlSession;
  const target = await connectTarget(session, { timeoutMs: 1_000, wantsBrief });
  await target.command('prod', 'PutItem', { commandId: 'id', data: {} });
  return requests;
}

describe('the target of an import', () => {
  it('asks for full replies without --brief, because an interceptor may read them', async () => {
    expect(await send(undefined, false)).toEqual([false]);
  });

  it('asks for brief replies with --brief', async () => {
    expect(await send()).toEqual([true]);
  });

  it.each(['requestBytesMax', 'max_payload'])('omits brief to stay within %s', async (limit) => {
    expect(await send(new MetadError('TOO_LARGE', 'too large', { limit }))).toEqual([true, false]);
  });

  it('does not repeat a command after any other rejection', async () => {
    const error = new MetadError('TOO_LARGE', 'too large', { limit: 'recordBytesMax' });
    await expect(send(error)).rejects.toBe(error);
  });
});
