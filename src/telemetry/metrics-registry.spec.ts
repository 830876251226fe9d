import { describe, expect, it } from '@jest/globals';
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
