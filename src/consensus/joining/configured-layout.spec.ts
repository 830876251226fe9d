import { expect, it } from '@jest/globals';
import { LayoutWarner } from './configured-layout.js';

function warningsOf(partitions, gatheredNamespaces, began) {
  const warnings = [];
  const directory = { onChange: (listener) => [1, 2].forEach(() => listener({ began })) };
  const logger = { warn: (text) => warnings.push(text) };
  new LayoutWarner({ partitions, gatheredNamespaces }, directory, logger).onModuleInit();
  return warnings;
}

it('warns once of each setting that disagrees with the stored layout, and names the remedy', () => {
  expect(warningsOf(30, '*', { partitions: 4 })).toEqual([
    expect.stringMatching(/METAD_PARTITIONS is 30, .* 4; .*restore --partitions 30 --keep-history/),
    expect.stringMatching(/NAMESPACES is '\*', .* 'none'; .*restore --gather '\*' --keep-history/),
  ]);
});

it('does not warn of defaults, or of another order', () => {
  const began = { partitions: 4, gathered: { a: true, b: 2 } };
  expect([...warningsOf(8, null, began), ...warningsOf(4, 'b=2, a', began)]).toEqual([]);
});
