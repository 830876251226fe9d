import { join } from 'node:path';
import { afterAll, beforeAll, it } from '@jest/globals';
import { bundleNodeProgram, type BundledProgram } from '../../fixtures/bundle-node-program.js';
import { patienceFor, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import { CI_SEEDS, generateSequence } from '../../operators/generator.js';
import { runSequence } from '../../operators/run-sequence.js';

// `npm run test:operators` passes its options in this variable.
const options = process.env['METAD_OPERATORS'];
const {
  seed,
  sequence,
  stepSeconds,
  verbose = false,
  gather = false,
} = JSON.parse(options ?? '{}');
const stepMsMax = stepSeconds ? stepSeconds * 1_000 : patienceMs;
const caseOf = (one, isGathered) => ({
  name: `seed ${one}${isGathered ? ' and --gather' : ''}`,
  steps: generateSequence(one),
  isGathered,
});
const cases =
  sequence === undefined
    ? (seed ? [seed] : CI_SEEDS).map((one) => caseOf(one, gather))
    : [{ name: 'the given sequence', steps: sequence, isGathered: gather }];
if (!sequence && !seed && !gather) cases.push(caseOf(CI_SEEDS[0], true));

const missing = missingNatsServer() ?? missingPostgres();
// A soak that skipped every seed must not pass.
if (options && missing) throw new Error(missing);

describeWith(missing, "an operator's sequence", () => {
  let program: BundledProgram;

  beforeAll(async () => {
    program = await bundleNodeProgram(
      join(import.meta.dirname, '../../operators/node-program.mjs'),
    );
  });
  afterAll(() => program.remove());

  it.each(cases)(
    'keeps every invariant with $name',
    ({ steps, isGathered }) =>
      runSequence(steps, { program: program.path, stepMsMax, isVerbose: verbose, isGathered }),
    patienceFor(60),
  );
});
