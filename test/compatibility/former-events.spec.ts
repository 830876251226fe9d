import { expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { readGoldenJson } from './released-files.js';

const input = { to: { type: 'id' } };
const SEAT = {
  kind: 'seat',
  about: 'Seats',
  key: ['name'],
  fields: { row: { type: 'id' } },
  commands: {
    MoveSeat: {
      input,
      set: { row: 'input.to' },
      event: 'SeatRelocated',
      formerEvents: ['SeatMoved', { event: 'SeatShifted', input: { by: { type: 'integer' } } }],
    },
    RemoveSeat: { retired: true, effect: 'delete', input, event: 'SeatRemoved' },
  },
};

it('reads a stored declaration with former events and a retired command', async () => {
  const { written, parsed } = await readGoldenJson('former-events', 11, () => ({
    written: SEAT,
    parsed: parseKindDeclaration(SEAT, []),
  }));
  expect(parseKindDeclaration(written, [])).toEqual(parsed);
});
