import { expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { rejectUnknownOptions } from './unknown-options.js';

it('names every unknown option, even one without a value', () => {
  expect(() => rejectUnknownOptions({ env: {} }, ['env', 'nodes'])).not.toThrow();
  expect(() => rejectUnknownOptions({ node: 3, url: undefined })).toThrow('no option node or url');
});

it('keeps a cluster with a misspelt option from starting', () =>
  expect(TestCluster.start({ environment: {} })).rejects.toThrow(
    /no option environment; its options are .*env/,
  ));
