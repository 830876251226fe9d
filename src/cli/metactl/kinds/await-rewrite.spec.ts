import { describe, expect, it } from '@jest/globals';
import { awaitRewrite } from './await-rewrite.js';

const list = (generation, status) => ({ generation, items: [{ kind: 'job', ...status }] });
const wait = (field, replies) =>
  awaitRewrite(
    { printer: { note: () => undefined }, admin: async () => replies.shift() } as never,
    {
      kind: 'job',
      outcome: 'changing',
      generation: 5,
      changes: [{ field, after: true }],
    },
  );

describe('a change of a kind that outlasts the reply', () => {
  it('is awaited only if it concerns managed fields', async () => {
    expect((await wait('fields.cpu.optional', [])).outcome).toBe('changing');
    expect((await wait('reconciled', [list(6, { state: 'ready' })])).outcome).toBe('changed');
  });

  it('reports a late rejection, whatever a lagging node says', async () => {
    const replies = [
      list(4, { state: 'ready' }),
      list(5, { state: 'changing' }),
      list(6, { state: 'ready', refused: { reason: 'overcommitted' } }),
    ];
    await expect(wait('fields.cpu.consumes', replies)).rejects.toThrow('overcommitted');
  });
});
