import { describe, expect, it } from '@jest/globals';
import { FakeSites } from './testing/fake-sites.js';

async function open() {
  const sites = new FakeSites();
  sites.write('o/a', { cell: 'x' });
  const feed = await sites.feeds.open({ namespace: 'prod', kind: 'site', fields: ['cell'] });
  while (!(await feed.next()).endsSnapshot);
  return { sites, feed };
}

describe('the feed of a bucket', () => {
  it('merges the changes of a key, and confirms only after the acknowledged writes', async () => {
    const { sites, feed } = await open();
    sites.lags = true;
    for (const cell of ['y', 'z']) sites.write('o/b', { cell });
    sites.write('o/a', null);
    feed.requestConfirmation(0);
    const values = [];
    for (let confirmation = null; confirmation === null;) {
      const batch = await feed.next();
      values.push(...batch.values);
      ({ confirmation } = batch);
    }
    expect(values).toEqual([
      ['o.b', '{"cell":"z"}'],
      ['o.a', null],
    ]);
  });

  it('has at most 256 keys in a batch', async () => {
    const { sites, feed } = await open();
    const value = { org: 'o', cell: 'x' };
    const changes = Array.from({ length: 300 }, (_, at) => ({
      kind: 'site',
      key: `o/k${at}`,
      value,
    }));
    sites.log.append(1, ...changes);
    expect([(await feed.next()).values.size, (await feed.next()).values.size]).toEqual([256, 44]);
  });

  it('ends with the reason of a reset, and releases its watch', async () => {
    const { sites, feed } = await open();
    const waiting = feed.next();
    sites.addFields({ weight: { type: 'integer', default: 1 } });
    await expect(waiting).rejects.toThrow('DEFAULTS_CHANGED');
    expect(sites.openWatches).toBe(0);
  });
});
