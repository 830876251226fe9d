import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { ListAdmission } from './list-admission.js';

function node() {
  const clock = new ManualClock();
  const admission = new ListAdmission(clock);
  const fail = (code, limit) =>
    admission
      .run('flood', () => Promise.reject(new MetadError(code, 'refused', { limit })))
      .catch(() => undefined);
  /** Sends lists at once, lets them finish, and returns how many of them ran. */
  const send = async (namespace, count) => {
    const list = () => admission.run(namespace, () => Promise.resolve());
    const results = await Promise.allSettled(Array.from({ length: count }, list));
    return results.filter(({ status }) => status === 'fulfilled').length;
  };
  return { clock, fail, send };
}

describe('the admission of lists', () => {
  it('admits any burst while the connections have refused nothing', async () => {
    const { fail, send } = node();
    await fail('POSITION_NOT_REACHED');
    expect(await send('flood', 1_000)).toBe(1_000);
  });

  it('limits only the refused namespace, until it has had ten seconds without a refusal', async () => {
    const { clock, fail, send } = node();
    await fail('OVERLOADED', 'lists');
    expect([await send('flood', 100), await send('other', 100)]).toEqual([32, 100]);
    await clock.advance(9_000);
    expect(await send('flood', 100)).toBe(32);
    await clock.advance(10_000);
    expect(await send('flood', 100)).toBe(100);
  });

  it('admits as many lists as the node finishes in a second', async () => {
    const { clock, fail, send } = node();
    await fail('OVERLOADED', 'listsMax');
    for (let round = 0; round < 5; round += 1) await send('flood', 30);
    await clock.advance(1_000);
    expect(await send('flood', 500)).toBe(150);
  });
});
