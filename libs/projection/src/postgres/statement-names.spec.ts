import { expect, it } from '@jest/globals';
import { StatementNames } from './statement-names.js';

const ask = (names: StatementNames, text: string, times: number): (string | undefined)[] =>
  Array.from({ length: times }, () => names.nameOf(text));

it('gives a frequently used statement a stable name', () => {
  const names = new StatementNames();
  const found = ask(names, 'SELECT 1', 10);
  expect(found.slice(0, 7)).toEqual(Array(7).fill(undefined));
  expect(new Set(found.slice(7)).size).toBe(1);
  expect(names.nameOf('SELECT 2')).toBeUndefined();
  expect(ask(names, 'SELECT 2', 9).at(-1)).not.toBe(found.at(-1));
});

it('limits the number of names, however many distinct statements there are', () => {
  const names = new StatementNames();
  const found = new Set<string | undefined>();
  for (let at = 0; at < 5_000; at += 1) {
    for (const name of ask(names, `SELECT ${at}`, 8)) found.add(name);
  }
  expect(found.size).toBe(129); // 128 names, plus undefined.
});

it.each(['labels @> $1::jsonb', 'labels ? $1'])('never prepares a query on %s', (condition) => {
  const names = new StatementNames();
  for (let use = 0; use < 20; use += 1) {
    expect(names.nameOf(`SELECT * FROM resource WHERE ${condition}`)).toBeUndefined();
  }
});
