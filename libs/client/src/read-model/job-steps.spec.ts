import { describe, expect, it } from '@jest/globals';
import { formatMultiPartitionPosition } from '@metad/contract';
import { findNextStep, withCommonLimit } from './job-steps.js';
import { createModelState } from './model-state.js';

const at = (index, incarnation = 'first') =>
  formatMultiPartitionPosition(incarnation, [[1, index]]);
const HORIZON = '2027-01-01T00:00:00.000Z';
const failure = { message: 'failed', time: HORIZON, record: null, position: null, key: 'key' };
const rebuild = { id: 'job', type: 'rebuild', cause: 'request', waiting: null };

/** By default, the live tables follow the log, and no job runs. */
function stateWith({ model = {}, live = {}, build = {} }) {
  const empty = createModelState({ name: 'bill', needs: 'history', namespace: 'prod', tables: [] });
  return {
    model: { ...empty.model, ...model },
    live: { ...empty.live, checkpoint: at(10), ...live },
    build: { ...empty.build, generation: 'scratch', ...build },
  };
}

const stepOf = (rows, facts = {}) =>
  findNextStep(stateWith(rows), { hasOnBase: true, isLimitOverdue: false, ...facts });

describe('a model without a job', () => {
  it('does nothing while it follows the log', () => {
    expect(stepOf({})).toEqual({ type: 'none' });
  });

  it.each([
    ['first-build', { checkpoint: null }],
    ['lost', { lost: 'INCARNATION_CHANGED' }],
    ['erased', { isErased: true, lost: 'INCARNATION_CHANGED' }],
  ])('starts a job with the cause %s, unless that job has halted', (cause, live) => {
    expect(stepOf({ live })).toEqual({ type: 'start', cause });
    expect(stepOf({ live, model: { halt: { cause, reason: 'cancelled' } } })).toEqual({
      type: 'none',
    });
  });

  it('starts a job after an erasure although another one has halted', () => {
    const model = { halt: { cause: 'lost', reason: 'cancelled' } };
    expect(stepOf({ model, live: { isErased: true } })).toEqual({ type: 'start', cause: 'erased' });
  });
});

describe('a job', () => {
  const jobStepOf = (build, live = {}, facts = {}, job = {}) =>
    stepOf({ model: { job: { ...rebuild, ...job } }, live, build }, facts);
  const limit = at(10);

  it('waits for scratch tables that are loading or failing', () => {
    expect(jobStepOf({})).toEqual({ type: 'none' });
    expect(jobStepOf({ checkpoint: at(5), failure })).toEqual({ type: 'none' });
  });

  it('catches up, reaches the limit with both feeds, and concludes', () => {
    expect(jobStepOf({ checkpoint: at(5) })).toEqual({ type: 'catch-up', position: at(5) });
    expect(jobStepOf({ checkpoint: at(5), limit }, { limit })).toEqual({
      type: 'reach-limit',
      feeds: ['build'],
    });
    expect(jobStepOf({ checkpoint: limit, limit }, { checkpoint: at(5), limit })).toEqual({
      type: 'reach-limit',
      feeds: ['live'],
    });
    expect(jobStepOf({ checkpoint: limit, limit }, { limit })).toEqual({ type: 'conclude' });
  });

  it.each([
    ['do not exist', { checkpoint: null }],
    ['fail', { checkpoint: at(5), failure }],
    ['cannot follow the log', { checkpoint: at(5), lost: 'COMPACTED' }],
    ['precede a restore', { checkpoint: at(5, 'former') }],
  ])('concludes without live tables that %s', (_, live) => {
    expect(jobStepOf({ checkpoint: limit, limit }, live)).toEqual({ type: 'conclude' });
  });

  it.each([
    ['have begun again', { checkpoint: at(1) }, {}],
    ['are loading', { limit }, {}],
    ['fail', { checkpoint: at(5), limit, failure }, {}],
    ['are too slow', { checkpoint: at(5), limit }, { isLimitOverdue: true }],
  ])('lifts the limit if the scratch tables %s', (_, build, facts) => {
    expect(jobStepOf(build, { limit }, facts)).toEqual({ type: 'lift-limit' });
  });

  it('waits until it is activated, or until its scratch tables begin again', () => {
    const typeWith = (changes) => {
      const waiting = { generation: 'scratch', reason: 'empty', isActivated: false, ...changes };
      return jobStepOf({ checkpoint: at(5) }, {}, {}, { waiting }).type;
    };
    expect(typeWith({})).toBe('none');
    expect(typeWith({ isActivated: true })).toBe('catch-up');
    expect(typeWith({ generation: 'earlier' })).toBe('catch-up');
  });

  it('ends early on a trimmed log if it is a verification, or the model lacks onBase', () => {
    const build = { checkpoint: at(5), horizon: HORIZON };
    expect(jobStepOf(build).type).toBe('catch-up');
    expect(jobStepOf(build, {}, {}, { type: 'verify' })).toMatchObject({
      type: 'end-early',
      result: { report: { differingRows: null, notCompared: expect.stringContaining(HORIZON) } },
    });
    expect(jobStepOf(build, {}, { hasOnBase: false })).toEqual({
      type: 'end-early',
      result: { error: expect.stringContaining('onBase') },
    });
  });
});

describe('a history model after a restore', () => {
  const live = { lost: 'INCARNATION_CHANGED' };
  const atLimit = { checkpoint: at(20, 'second'), limit: at(20, 'second') };
  const lineageOf = (last, incarnation = 'second') => ({
    incarnation,
    time: HORIZON,
    restores: [{ time: HORIZON, lastIndexes: [0, last], startIndexes: [0, last + 1] }],
    partitions: [{ partition: 1, horizonIndex: 0, endIndex: 20, namespaceErasureIndex: 0 }],
  });

  it.each([
    ['without a job', {}],
    ['that has halted', { model: { halt: { cause: 'lost', reason: 'cancelled' } } }],
    ['with a job', { model: { job: rebuild }, build: atLimit }],
  ])('%s waits for the lineage, and continues if nothing is lost', (_, rows) => {
    expect(stepOf({ ...rows, live }, { lineage: 'pending' })).toEqual({ type: 'none' });
    expect(stepOf({ ...rows, live }, { lineage: lineageOf(10) })).toMatchObject({
      type: 'continue',
      plan: { position: at(10, 'second') },
    });
  });

  it('rebuilds if an event is lost, or its namespace was erased', () => {
    expect(stepOf({ live }, { lineage: lineageOf(9) })).toEqual({ type: 'start', cause: 'lost' });
    expect(stepOf({ live: { ...live, isErased: true } }, { lineage: lineageOf(10) })).toEqual({
      type: 'start',
      cause: 'erased',
    });
  });

  it('concludes only with the lineage of the incarnation of its scratch tables', () => {
    const rows = { model: { job: rebuild }, live, build: atLimit };
    expect(stepOf(rows, { lineage: lineageOf(9) }).type).toBe('conclude');
    expect(stepOf(rows, { lineage: lineageOf(9, 'other') }).type).toBe('none');
  });
});

describe('the defaults of a records model', () => {
  const built = { defaults: { generation: 5, hashes: { site: 'one' } } };
  const now = (hashes, changes = {}) => ({
    defaults: { incarnation: 'first', generation: 6, hashes, ...changes },
  });

  it.each([
    ['have changed', { live: built }, now({ site: 'two' }), 'note-defaults'],
    ['are the same', { live: built }, now({ site: 'one', added: '' }), 'none'],
    ['belong to a removed kind', { live: built }, now({}), 'none'],
    ['come from a node that lags', { live: built }, now({ site: '' }, { generation: 4 }), 'none'],
    [
      'come from another incarnation',
      { live: built },
      now({ site: '' }, { incarnation: 'x' }),
      'none',
    ],
    ['are unknown to tables of 0.9', {}, now({ site: 'one' }), 'note-defaults'],
    [
      'were applied by 0.9',
      { model: { rebuiltFor: { site: 'one' } } },
      now({ site: 'one' }),
      'none',
    ],
    ['are noted', { live: { ...built, hasOldDefaults: true } }, now({ site: 'two' }), 'start'],
  ])('%s', (_, rows, facts, type) => {
    expect(stepOf(rows, facts).type).toBe(type);
  });
});

describe('the common limit', () => {
  it.each([
    [5, 10],
    [15, 15],
  ])('is not behind either feed, with the scratch tables at %i', (index, expected) => {
    const limit = at(expected);
    expect(withCommonLimit(stateWith({ build: { checkpoint: at(index) } }))).toMatchObject({
      live: { limit },
      build: { limit },
    });
  });

  it('does not bind live tables of another incarnation', () => {
    const checkpoint = at(5, 'restored');
    expect(withCommonLimit(stateWith({ build: { checkpoint } }))).toEqual({
      build: expect.objectContaining({ limit: checkpoint }),
    });
  });
});
