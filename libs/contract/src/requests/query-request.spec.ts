import { describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import { parseQueryRequest } from './query-request.js';

describe('the envelope of a query', () => {
  const params = z.strictObject({ tenantId: z.string().default('acme') });
  const faultsOf = (request: object): unknown => {
    try {
      return parseQueryRequest('prod', params, request);
    } catch (error) {
      const { details } = error as { details: { faults: { field: string }[] } };
      return details.faults.map(({ field }) => field);
    }
  };

  it('is optional', () => {
    const { namespace, params: read, limit } = parseQueryRequest('prod', params, {});
    expect([namespace, read, limit]).toEqual(['prod', { tenantId: 'acme' }, undefined]);
  });

  it.each([
    [{ consistency: 'strong' }, 'consistency'],
    [{ limit: 0 }, 'limit'],
    [{ limit: 1.5 }, 'limit'],
    [{ maxLagMs: -1 }, 'maxLagMs'],
    [{ position: 7 }, 'position'],
    [{ cursor: 'x'.repeat(1_048_577) }, 'cursor'],
    [{ params: [] }, 'params'],
    [{ colour: 1 }, 'colour'],
    [{ constructor: 1 }, 'constructor'],
  ])('%.50j has an error in %s', (request, name) => {
    expect(faultsOf(request)).toEqual([name]);
  });

  it('lists every invalid option and parameter', () => {
    const request = { params: { tenant: 'acme' }, limit: 0, consistency: 'bounded' };
    expect(faultsOf(request)).toEqual(['limit', 'maxLagMs', 'params.tenant']);
  });
});
