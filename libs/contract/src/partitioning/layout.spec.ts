import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from './key-hash.js';
import { findLayoutError, formatGatheredNamespaces, parseGatheredNamespaces } from './layout.js';
import { PartitionMap } from './partition-map.js';

beforeAll(loadKeyHashFunction);

describe('a list of gathered namespaces', () => {
  it.each([
    ['none', undefined, 'none'],
    ['staging, prod=3', { prod: 3, staging: true }, 'prod=3,staging'],
    ['-events,*', { '*': true, events: false }, '*,-events'],
    ['none=1,-x=2', { none: 1, '-x': 2 }, '-x=2,none=1'],
  ])('is read from %s', (text, gathered, canonical) => {
    expect(parseGatheredNamespaces(text)).toEqual(gathered);
    expect(formatGatheredNamespaces(gathered)).toBe(canonical);
  });

  it.each([
    ['', 'has the entry ""'],
    ['a,,b', 'has the entry ""'],
    ['a.b', 'has the entry "a.b"'],
    ['a=0', 'has the entry "a=0"'],
    ['*=2', 'has the entry "*=2"'],
    ['*,a,-a', 'names a twice'],
    ['a,-b', 'needs *'],
    [Array.from({ length: 257 }, (_, at) => `n${at}`).join(), 'at most 256'],
  ])('rejects %.20s', (text, reason) => {
    expect(() => parseGatheredNamespaces(text)).toThrow(reason);
  });

  it('names only partitions that exist', () => {
    expect(findLayoutError({ partitions: 3, gathered: { a: 3, b: true } })).toBeNull();
    expect(findLayoutError({ partitions: 2, gathered: { a: 3 } })).toMatch(/a .*partition 3/);
  });
});

describe('a map with gathered namespaces', () => {
  const mapOf = (text) =>
    PartitionMap.fromLayout({ partitions: 8, gathered: parseGatheredNamespaces(text) });
  const keys = Array.from({ length: 100 }, (_, at) => `key-${at}`);
  const ownersIn = (map, namespace) =>
    new Set(keys.map((key) => map.partitionOf(key, true, namespace)));

  it('keeps all keys of such a namespace in one partition, also after a trip through JSON', () => {
    const map = PartitionMap.from(JSON.parse(JSON.stringify(mapOf('*,-events,prod=3').data)));
    expect([...ownersIn(map, 'prod')]).toEqual([3]);
    expect([...ownersIn(map, 'other')]).toEqual(map.partitionsOf(null, 'other'));
    expect(ownersIn(map, 'events').size).toBe(8);
  });

  it.each(['constructor', '__proto__'])('treats %s like any other name', (name) => {
    expect([mapOf('a').isGathered(name), mapOf(name).isGathered(name)]).toEqual([false, true]);
  });

  it('looks for a key of any namespace in all partitions', () => {
    expect(mapOf('none').partitionsOf(['key'], null)).toHaveLength(1);
    expect(mapOf('prod').partitionsOf(['key'], null)).toBeNull();
  });
});
