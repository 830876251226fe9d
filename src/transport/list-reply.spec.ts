import { expect, it } from '@jest/globals';
import { MetadError, settlesEarlierAttempts } from '@metad/contract';
import { shortenError } from './list-reply.js';

it('keeps in a shortened rejection whether it settles earlier attempts', () => {
  const long = { value: 'x'.repeat(100_000) };
  const shorten = (details) => shortenError(new MetadError('RULE_VIOLATED', '', details));
  expect(settlesEarlierAttempts(shorten({ ...long, position: 'm1.aa.1.7' }))).toBe(true);
  expect(settlesEarlierAttempts(shorten(long))).toBe(false);
});
