import { describe, expect, it } from '@jest/globals';
import { addShortIds, describeOutcome, stateLabelOf, titleOf } from './model-labels.js';

describe('the result of a job', () => {
  const trimmed = 'the log is trimmed';
  const notCompared = 'The log is trimmed.';

  it.each([
    ['verify', {}, 'Equal', 'The verification found no difference.'],
    ['verify', { differingRows: 1 }, 'Differs', '1 row differs.'],
    ['verify', { differingRows: null, notCompared: trimmed }, 'Not compared', notCompared],
    ['verify', { notCompared: trimmed }, 'Not compared', notCompared],
    ['verify', { differingRows: null }, 'Not compared', 'The job has given no reason.'],
    ['rebuild', { differingRows: 1, notCompared: trimmed }, 'Built', '1 row was changed.'],
    ['rebuild', { skippedEntries: 2 }, 'Built', '0 rows were changed. 2 entries were skipped.'],
  ])('of the type %s with %j is "%s"', (type, fields, word, text) => {
    const report = { differingRows: 0, notCompared: null, skippedEntries: 0, ...fields };
    const [label, explanation] = describeOutcome({ type, report, error: null });
    expect([label[1], explanation]).toEqual([word, text]);
  });

  it('is its error if it has no report', () => {
    expect(describeOutcome({ type: 'verify', report: null, error: 'it failed' })).toEqual([
      ['warn', 'Not completed'],
      'Verification: it failed.',
    ]);
  });
});

describe('a version of a read model', () => {
  it.each([
    [{ state: 'following', problem: 'behind' }, 'warn', 'Behind'],
    [{ state: 'following', differingRows: 1 }, 'bad', 'Differs'],
    [{ state: 'following', skippedEntries: 1 }, 'warn', 'Incomplete'],
    [{ state: 'rebuilding', job: { type: 'verify' } }, 'accent', 'Verifying'],
    [{ state: 'missing', problem: null }, '', 'Missing'],
    [{ state: 'missing', problem: 'missing' }, 'bad', 'Missing'],
  ])('with %j has the tone "%s" and the label "%s"', (model, tone, word) => {
    expect(stateLabelOf(model).slice(0, 2)).toEqual([tone, word]);
  });

  it('is named with its id only if another database has the same version', () => {
    const model = (version, letter) => ({
      namespace: 'prod',
      name: 'billing',
      version,
      id: letter.repeat(32),
    });
    expect(addShortIds([model(1, 'a'), model(2, 'b'), model(2, 'c')]).map(titleOf)).toEqual([
      'billing, version 1 in prod',
      'billing, version 2 in prod (id bbbbbbbb)',
      'billing, version 2 in prod (id cccccccc)',
    ]);
  });
});
