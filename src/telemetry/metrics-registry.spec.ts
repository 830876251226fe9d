import { describe, expect, it, jest } from '@jest/globals';
import { MetricsRegistry } from './metrics-registry.js';

describe('a gauge without labels', () => {
  it('has no sample while its definition returns no row', async () => {
    const metrics = new MetricsRegistry({ node: 'n1', cluster: 'c' });
    let value: number | [] = 0;
    metrics.expose({ metad_optional: ['An optional value.', () => value] });
    const scrape = () => metrics.registry.getSingleMetricAsString('metad_optional');
    expect(await scrape()).toMatch(/^metad_optional\{.*\} 0$/m);
    value = [];
    expect(await scrape()).not.toMatch(/^metad_optional/m);
  });
});

it('sums up the time of recent commands and queries, with at least 10 ms for each', () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(5_000);
  const metrics = new MetricsRegistry({ node: 'n1', cluster: 'c' });
  metrics.commandAnswered('PutDisk', 'applied', 4_700);
  metrics.queryAnswered('GetDisk', 'ok', 4_999);
  const recent = metrics.recentRequestMs();
  now.mockReturnValue(6_000);
  const later = metrics.recentRequestMs();
  now.mockRestore();
  expect([recent, later]).toEqual([310, 0]);
});
