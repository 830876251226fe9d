import { expect, it, jest } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { sendSetRecord } from './send-set-record.js';

it.each([
  ['OUTCOME_UNKNOWN', {}, {}, 'OUTCOME_UNKNOWN'],
  ['OUTCOME_UNKNOWN', { position: 'm1.aa.1.7' }, {}, 'RULE_VIOLATED'],
  ['OUTCOME_UNKNOWN', {}, { dryRun: true }, 'RULE_VIOLATED'],
  ['NO_LEADER', {}, {}, 'RULE_VIOLATED'],
])(
  'after %s and a rejection with %j, the request %j fails with %s',
  async (first, details, body, code) => {
    const admin = jest
      .fn()
      .mockRejectedValueOnce(new MetadError(first, ''))
      .mockRejectedValue(new MetadError('RULE_VIOLATED', '', details));
    await expect(sendSetRecord({ admin }, body, Infinity)).rejects.toMatchObject({ code });
  },
);
