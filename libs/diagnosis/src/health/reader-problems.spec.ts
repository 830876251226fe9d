import { expect, it, jest } from '@jest/globals';
import { nodeReportSchema } from '@metad/contract/node-report';
import { sampleNodeReport } from '../testing/sample-report.js';
import { findReaderWarnings } from './reader-problems.js';

function reportOf(node, lateReaders) {
  const sample = sampleNodeReport(node);
  return nodeReportSchema.parse({ ...sample, facts: { ...sample.facts, lateReaders } });
}

const items = Array.from({ length: 7 }, (_, at) => ({
  namespace: 'prod',
  kind: 'cell',
  reader: 'gateway',
  instance: `pod-${at}/id`,
  state: 'missing',
  behindMs: 31_000,
}));
const reports = [reportOf('n1', 0), reportOf('n2', 3), reportOf('n3', 4)];
const COUNT = '7 named readers have been behind or missing for over 30 s';

it('sends no request if the nodes have no late readers', async () => {
  const admin = jest.fn();
  expect(await findReaderWarnings({ admin }, [reports[0], reportOf('n2', 0)])).toEqual([]);
  expect(admin).not.toHaveBeenCalled();
});

it('counts the late readers of all leaders, and names five', async () => {
  const [warning] = await findReaderWarnings({ admin: async () => ({ items }) }, reports);
  expect(warning).toMatch(new RegExp(`^${COUNT}: gateway pod-0/id .* metactl reader list`));
  expect(warning.match(/gateway/g)).toHaveLength(5);
});

it('gives only the count to a requester that may not see the names', async () => {
  const dashboard = { isForReaders: true, admin: async () => ({ items }) };
  expect(await findReaderWarnings(dashboard, reports)).toEqual([COUNT]);
  const denied = { admin: () => Promise.reject(new Error('not permitted')) };
  expect(await findReaderWarnings(denied, reports)).toEqual([expect.stringContaining(COUNT)]);
});
