import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { formatExportLine } from './export.js';

const flag = {
  kind: 'flag',
  about: 'Flags',
  key: ['app', 'flag'],
  fields: { rule: { type: 'json' }, users: { type: 'list' }, labels: { type: 'labels' } },
};
const data = { app: 'shop', flag: 'cart', rule: {}, users: [], labels: {}, ttlMs: 5_000 };
const record = { kind: 'flag', namespace: 'prod', id: 'shop/cart', version: 7, data };

describe('an exported record', () => {
  it.each(['optional', 'required'])('keeps its time to live where it is %s', (ttl) => {
    const kind = parseKindDeclaration({ ...flag, ttl }, []);
    expect(JSON.parse(formatExportLine('commands', kind, record))).toEqual({
      namespace: 'prod',
      command: 'PutFlag',
      data: { app: 'shop', flag: 'cart', rule: {}, ttlMs: 5_000 },
    });
    expect(formatExportLine('csv', kind, record)).toBe('prod,shop,cart,,,,5000,7');
  });
});
