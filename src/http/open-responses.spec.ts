import { EventEmitter } from 'node:events';
import { expect, it } from '@jest/globals';
import { OpenResponses } from './open-responses.js';

it('holds each value until its response closes, and then reports that', () => {
  const open = new OpenResponses();
  const responses = [new EventEmitter(), new EventEmitter(), new EventEmitter()];
  const sizes = [];
  responses.forEach((response, at) => open.add(response, { at }, () => sizes.push(open.size)));
  expect([...open]).toEqual([{ at: 0 }, { at: 1 }, { at: 2 }]);

  responses[1].emit('close');
  expect([...open]).toEqual([{ at: 0 }, { at: 2 }]);

  const visited = [];
  for (const { at } of open) {
    visited.push(at);
    for (const response of [responses[0], responses[2]]) response.emit('close');
  }
  expect(visited).toEqual([0]);
  expect(sizes).toEqual([2, 1, 0]);
});
