import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, it } from '@jest/globals';
import { patienceFor, patienceMs } from '../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../fixtures/needs.js';
import { bundleNodeProgram } from '../operators/bundle-node-program.js';
import { CI_SEEDS, generateSequence } from '../operators/generator.js';
import { runSequence } from '../operators/run-sequence.js';

// `npm run test:operators` passes its options in this variable.
const options = process.env['METAD_OPERATORS'];
const { seed, sequence, stepSeconds, verbose = false } = JSON.parse(options ?? '{}');
const stepMsMax = stepSeconds ? stepSeconds * 1_000 : patienceMs;
const cases: string[][] =
  sequence === undefined
    ? (seed ? [seed] : CI_SEEDS).map((one) => [`seed ${one}`, generateSequence(one)])
    : [['the given sequence', sequence]];

const missing = missingNatsServer() ?? (await missingPostgres());
// A soak that skipped every seed must not pass.
if (options && missing) throw new Error(missing);

describeWith(missing, "an operator's sequence", () => {
  let folder: string;
  let program: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'metad-program-'));
    program = await bundleNodeProgram(folder);
  });
  afterAll(() => rm(folder, { recursive: true }));

  it.each(cases)(
    'keeps every invariant with %s',
    (_, steps) => runSequence(steps, { program, stepMsMax, isVerbose: verbose }),
    patienceFor(60),
  );
});
