import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { administrationChapter } from './checklist/administration.js';
import { closeBench, openBench, type Bench } from './checklist/bench.js';
import { commandsChapter } from './checklist/commands.js';
import { everyName, SHOWN_ELSEWHERE } from './checklist/contract-names.js';
import { doorsChapter } from './checklist/doors.js';
import { errorsChapter, lostQuorumChapter } from './checklist/errors.js';
import { leaderListsChapter } from './checklist/leader-lists.js';
import { listsChapter } from './checklist/lists.js';
import { lookUpsChapter } from './checklist/look-ups.js';
import { openApiChapter } from './checklist/openapi.js';
import { watchingChapter } from './checklist/watching.js';
import { zeroValuesChapter } from './checklist/zero-values.js';
import { managedFieldsChapter } from './ways/managed-fields.js';
import { waysChapter } from './ways/ways.js';

// Exercises every name of the public contract on three real nodes. The final tests compare the
// exercised names with the table of names, so a name that no test exercises causes a failure.

let bench: Bench;

beforeAll(async () => {
  bench = await openBench();
});

afterAll(() => closeBench(bench));

const here = (): Bench => bench;
listsChapter(here);
lookUpsChapter(here);
commandsChapter(here);
errorsChapter(here);
waysChapter(here);
leaderListsChapter(here);
watchingChapter(here);
administrationChapter(here);
doorsChapter(here);
zeroValuesChapter(here);
managedFieldsChapter(here);
lostQuorumChapter(here);
openApiChapter(here);

describe('the contract', () => {
  it('has no name that the tests did not exercise', () => {
    expect(bench.ledger.missing(everyName())).toEqual([]);
  });

  it.each(Object.entries(SHOWN_ELSEWHERE))('%s is covered by %s', (code, file) => {
    expect(readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')).toContain(code);
  });
});
