import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const policy = { keepMs: 3_600_000, maxEntries: 100, revision: 1 };

/** Runs 40 writes and 40 housekeeping entries at each level. */
async function run(levels) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const horizons = levels.map((level) => {
    log.level = level;
    for (let n = 0; n < 40; n += 1) log.send('PlaceTenant', { tenantId: 'acme', cell: `c${n}` });
    for (let n = 0; n < 40; n += 1)
      log.commit(encodeJsonLogEntry('retain', log.stamp(), { policy }));
    return log.machine.horizon().index;
  });
  let snapshot = '';
  for await (const chunk of log.machine.capture().chunks())
    snapshot += Buffer.from(chunk).toString();
  return { horizons, stored: /"retention":.*?"atHorizon":\d+}}/.exec(snapshot)?.[0] };
}

it('leaves housekeeping entries out of maxEntries from level 8 on', async () => {
  const [before, after] = [await run([7, 7, 7, 7]), await run([7, 8, 8, 8])];
  expect(before.stored).toBeUndefined();
  expect(after.horizons[3]).toBeLessThan(before.horizons[3]);
  const results = { before, after };
  expect(results).toEqual(await readGoldenJson('counted-writes', 8, () => results));
});
