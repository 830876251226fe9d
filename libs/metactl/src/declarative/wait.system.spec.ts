import { describe, expect, it } from '@jest/globals';
import { defineKind } from '@metad/kinds';
import { parseWaitCondition } from './wait-condition.js';
import { findMatchingState } from './wait.js';

const job = (version, phase, createdAt = 'first') => ({ version, createdAt, data: { phase } });
const opened = { event: 'progress' };
const change = (before, record) => ({ event: 'change', before, record });
const isDone = (state) => state?.data.phase === 'done';
const isDeleted = (state) => state === null;

async function find(messages, reads, holds) {
  async function* watch() {
    yield* await Promise.resolve(messages);
  }
  return findMatchingState(watch(), () => Promise.resolve(reads.shift()), holds);
}

describe('findMatchingState', () => {
  it('sees a change that happened before the watch opened', async () => {
    expect(await find([opened], [job(2, 'done')], isDone)).toEqual(job(2, 'done'));
  });

  it('ignores old changes from a node that lags', async () => {
    const old = [opened, change(job(1, 'new'), job(2, 'done')), change(job(2, 'done'), null)];
    expect(await find(old, [job(5, 'new')], isDone)).toBeUndefined();
    expect(await find(old, [job(5, 'new')], isDeleted)).toBeUndefined();
    expect(await find(old, [null, null, null], isDone)).toBeUndefined();
  });

  it('sees a state that lasted only a moment', async () => {
    const messages = [opened, change(undefined, job(2, 'done')), change(job(2), job(3, 'new'))];
    expect(await find(messages, [job(1, 'new')], isDone)).toEqual(job(2, 'done'));
    expect(await find(messages, [null, job(3, 'new')], isDone)).toEqual(job(2, 'done'));
  });

  it('sees a deletion', async () => {
    expect(await find([opened, change(job(5), null)], [job(5)], isDeleted)).toBeNull();
  });

  it('reads the record again after the watch restarts', async () => {
    const messages = [opened, { event: 'restart' }];
    expect(await find(messages, [job(9, 'new'), job(2, 'done')], isDone)).toEqual(job(2, 'done'));
  });
});

describe('parseWaitCondition', () => {
  const kind = defineKind({
    kind: 'site',
    key: ['name'],
    owner: true,
    fields: {
      phase: { type: 'enum', values: ['new', 'done'] },
      at: { type: 'time' },
      labels: { type: 'labels' },
      rules: {
        type: 'list',
        max: 4,
        of: { type: 'object', fields: { port: { type: 'integer' } } },
      },
      extra: { type: 'json' },
    },
  });
  const data = {
    at: '2027-01-01T00:00:00.000Z',
    labels: { 'example.org/team': 'a=b' },
    rules: [{ port: 80 }],
    extra: { ready: true },
  };

  it.each([
    ['at=2027-01-01T01:00:00+01:00', true],
    ['labels.example.org/team=a=b', true],
    ['rules[0].port=80', true],
    ['rules[1].port=80', false],
    ['extra.ready=true', true],
    ['owner=ann', true],
    ['phase=done', false],
  ])('evaluates %s', (text, holds) => {
    expect(parseWaitCondition(kind, text).holds({ owner: 'ann', data })).toBe(holds);
  });

  it.each([
    ['phse=done', 'has no field phse'],
    ['reconciled', 'site is not declared with reconciled: true'],
    ['phase=Done', 'must be one of new, done'],
    ['phase!=done', 'expected FIELD=VALUE'],
    ['phase==done', 'expected FIELD=VALUE'],
    ['rules[0].port=http', 'is not a number'],
  ])('rejects %s', (text, message) => {
    expect(() => parseWaitCondition(kind, text)).toThrow(message);
  });
});

describe('a condition in the status', () => {
  const kind: any = {
    kind: 'job',
    key: ['name'],
    reconciled: true,
    fields: { status: { type: 'json' } },
  };
  const record = (ready): any => ({
    data: {
      generation: 5,
      status: {
        conditions: [
          { type: 'Synced', status: 'True' },
          { type: 'Ready', ...ready },
        ],
      },
    },
  });

  it.each([
    ['Ready', { status: 'True' }, true],
    ['ready', { status: true, observedGeneration: 5 }, true],
    ['Ready', { status: 'False' }, false],
    ['Ready=false', { status: 'False' }, true],
    ['Ready', { status: 'True', observedGeneration: 4 }, false],
    ['Healthy', { status: 'True' }, false],
  ])('%s with %j is %s', (text, ready, holds) => {
    expect(parseWaitCondition(kind, `condition=${text}`).holds(record(ready))).toBe(holds);
  });

  it('needs a list of conditions, and yields to a field of that name', () => {
    const parse = (fields) => parseWaitCondition({ ...kind, fields }, 'condition=Ready');
    expect(() => parse({})).toThrow('no list status.conditions');
    const withField = parse({ ...kind.fields, condition: { type: 'text' } });
    expect(withField.holds(record({ status: 'True' }))).toBe(false);
  });
});
