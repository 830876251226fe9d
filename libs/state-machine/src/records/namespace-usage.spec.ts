import { describe, expect, it } from '@jest/globals';
import { topNamespaceUsage, sumNamespaceUsage } from './namespace-usage.js';

const share = (records: number, bytes: number) => ({ records, bytes });
const partition = (shares: Record<string, ReturnType<typeof share>>) => ({
  shares: new Map(Object.entries(shares)),
});

describe('namespace usage', () => {
  const stores = [
    partition({ prod: share(2, 200), dev: share(1, 900) }),
    partition({ prod: share(5, 100) }),
  ];

  it('has the sum and the maximum over all partitions, largest namespace first', () => {
    expect(sumNamespaceUsage(stores, ['idle', 'prod'])).toEqual([
      { namespace: 'dev', records: 1, bytes: 900, most: share(1, 900) },
      { namespace: 'prod', records: 7, bytes: 300, most: share(5, 200) },
      { namespace: 'idle', records: 0, bytes: 0, most: share(0, 0) },
    ]);
  });

  it('is listed for the largest namespaces and summed for the rest', () => {
    const uses = sumNamespaceUsage([...stores, partition({ test: share(3, 30) })]);
    expect(topNamespaceUsage(uses, 3)).toEqual(uses);
    const [first, others, ...none] = topNamespaceUsage(uses, 1);
    expect(first?.namespace).toBe('dev');
    expect(others).toEqual({ namespace: '_other', records: 10, bytes: 330 });
    expect(none).toEqual([]);
  });
});
