import { expect, it } from '@jest/globals';
import { pino } from 'pino';
import { createNestLogger } from './nest-logger.js';

const error = new Error('out of stock');
const err = expect.objectContaining({ message: 'out of stock' });

it.each([
  ['log', ['started', 'NestFactory'], { level: 20, msg: 'started', context: 'NestFactory' }],
  ['log', [{ orders: 3 }, 'Shop'], { level: 30, msg: '{ orders: 3 }', context: 'Shop' }],
  ['error', ['failed', error, 'EventBus'], { level: 50, msg: 'failed', context: 'EventBus', err }],
  ['error', ['failed', error.stack], { level: 50, msg: 'failed', details: [error.stack] }],
  ['fatal', [error, error.stack], { level: 60, msg: 'out of stock', err }],
] as const)('writes all arguments of %s (%#)', (method, [message, ...values], expected) => {
  const lines: unknown[] = [];
  const write = (line: string) => void lines.push(JSON.parse(line));
  const logger = pino({ level: 'trace', base: null, timestamp: false }, { write });
  createNestLogger(logger)[method]?.(message, ...values);
  expect(lines).toEqual([expected]);
});
