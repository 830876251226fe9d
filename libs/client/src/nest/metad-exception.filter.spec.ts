import { expect, it } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { MetadExceptionFilter } from './metad-exception.filter.js';

Logger.overrideLogger(false);

it.each([
  ['NOT_FOUND', 404, { code: 'NOT_FOUND', message: 'the cause' }],
  ['OUTCOME_UNKNOWN', 504, { code: 'OUTCOME_UNKNOWN', message: 'Service unavailable' }],
  ['FORBIDDEN', 500, { message: 'Internal server error' }],
  ['UNKNOWN_KIND', 500, { message: 'Internal server error' }],
] as const)('answers %s with status %d and no details', (code, statusCode, body) => {
  const sent: unknown[] = [];
  const response = {
    status: (status: number) => ({ send: (json: object) => sent.push(status, json) }),
  };
  const host = { getType: () => 'http', switchToHttp: () => ({ getResponse: () => response }) };
  new MetadExceptionFilter().catch(new MetadError(code, 'the cause', { record: 1 }), host as never);
  expect(sent).toEqual([statusCode, { statusCode, ...body }]);
});
