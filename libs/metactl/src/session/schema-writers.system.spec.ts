import { expect, it } from '@jest/globals';
import { chooseSchemaWriters } from './schema-writers.js';

const open = (node, id, ...peers) => ({ node, schema: 'metad', id, nodes: [node, ...peers] });
const connecting = (node, schema = 'metad') => ({ node, schema, nodes: [] });
const old = undefined;

it.each([
  ['nodes that have not seen each other yet', [open('n1', 'a'), open('n2', 'a')], ['n1']],
  ['a node that is still connecting', [connecting('n1'), open('n2', 'a')], ['n2']],
  ['a node that is down', [{ node: 'n1' }, open('n2', 'a'), open('n3', 'a')], ['n2']],
  [
    'a distant and a near node',
    [{ ...open('n1', 'a'), nearerNode: 'n2' }, open('n2', 'a')],
    ['n2'],
  ],
  [
    'a distant node and a near one that is down',
    [{ ...open('n1', 'a', 'n2'), nearerNode: 'n2' }, { node: 'n2' }],
    ['n1'],
  ],
  ['equal names in two databases', [open('n1', 'a'), open('n2', 'b')], ['n1', 'n2']],
  ['a node of 0.5 that one side has seen', [open('n1', old), open('n2', 'a', 'n1')], ['n1']],
  [
    'a node of 0.5 that only a third node has seen',
    [open('n1', 'a'), open('n2', old), open('n3', 'a', 'n2')],
    ['n1'],
  ],
  ['nodes of 0.5 with their own databases', [open('n1', old), open('n2', old)], ['n1', 'n2']],
  [
    'own schemas that are not open',
    [open('n1', 'a'), connecting('n2', 'metad_n2'), { node: 'n3' }],
    ['n1', 'n2', 'n3'],
  ],
  ['a database that no node has reached', [connecting('n1'), connecting('n2')], ['n1']],
])('chooses one node per schema among %s', (_, replies, expected) => {
  expect(chooseSchemaWriters(replies)).toEqual(expected);
});
