// Checks that no function does work which its cost does not count. V8 counts the blocks of JavaScript that
// run, also in the libraries. It does not see the loops of the engine's own functions, such as `indexOf`.
import { Session } from 'node:inspector/promises';
import { afterAll, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';

// V8 counts only in code that it compiles afterwards, so the modules are loaded late.
// The inspector of the own thread acts on a message at once.
const session = new Session();
session.connect();
void session.post('Profiler.enable');
void session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
afterAll(async () => {
  await session.post('Profiler.stopPreciseCoverage');
  session.disconnect();
});
const { compileExpression } = jest.requireActual('./expression.js');
const { CHECK_LIMITS } = jest.requireActual('./expression-limits.js');
const { meteredFunctions } = jest.requireActual('./metering.js');
const { WorkBudget } = jest.requireActual('./work-budget.js');

/** The calls of every function stay below 100. */
const blocksPerUnitMax = 200;
const callsPerOverload = 40;

/** Returns the blocks that have run since the last call. */
async function takeBlockCount() {
  const { result } = await session.post('Profiler.takePreciseCoverage');
  return result
    .filter(({ url }) => /\/(cel-1|@bufbuild|re2js|libs)\//.test(url) && !url.includes('.spec.'))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0);
}

// An argument is the text of an expression, in which `$` stands for a value of the record.
const literal = (...sources) => fc.constantFrom(...sources).map((source) => ({ source }));
const stored = (source, values) => values.map((value) => ({ source, value }));

const magnitudes = fc.integer({ min: 0, max: 63 }).map((bits) => 2n ** BigInt(bits) - 1n);
const integers = fc
  .tuple(fc.constantFrom('', '-'), magnitudes)
  .map(([sign, value]) => ({ source: `(${sign}${value})` }));
const PARTS = ['', 'a', 'aA', '9', '0', '.', ':', '1:', '1s', '.1ns', ' ', '😀', '\ud800', 'e9'];
const HEADS = ['', '-', '1e', '9999-12-31T23:59:59.'];

/** Small and large arguments are measured apart, because the cost of a large one could hide much work. */
function argumentsOf(size) {
  const count = fc.integer({ min: size >> 1, max: size });
  const texts = fc
    .tuple(fc.constantFrom(...HEADS), fc.constantFrom(...PARTS), count, fc.constantFrom('', 'Z'))
    .map(([head, part, times, tail]) => head + part.repeat(times) + tail);
  const items = fc.constantFrom(0, 1e308, 5e-324, '', 'a', null, [], [[[[0]]]], { a: { b: 0 } });
  const lists = fc.tuple(items, count).map(([item, length]) => Array(length).fill(item));
  const byType = {
    bool: literal('true', 'false'),
    int: integers,
    double: literal('0.0', '5e-324', '1.7e308', '(-1.7e308)', '9.3e18', '(1.0/0.0)', '(0.0/0.0)'),
    string: stored('$', texts),
    list: stored('$', lists),
    map: stored(
      '$',
      lists.map((list) => ({ ...list })),
    ),
    'google.protobuf.Timestamp': literal('timestamp(-62135596800)', 'timestamp(253402300799)'),
    'google.protobuf.Duration': fc.oneof(
      literal("duration('1ns')", "duration('-2562047h')"),
      integers.map(({ source }) => ({ source: `duration(${source})` })),
    ),
  };
  return { ...byType, dyn: fc.oneof(...Object.values(byType)) };
}

const PATTERNS = literal("'^(a+)+$'", "'(a|aA|9)*.{40}b'", "'(?i)\\\\pL{20}\\\\b'", "''");

function formatCall({ name, target }, operands) {
  const [first, ...rest] = operands;
  if (target) return `${first}.${name}(${rest.join()})`;
  if (name === '@in') return operands.join(' in ');
  return name.replace(/_/g, () => operands.shift()) + (name.includes('_') ? '' : `(${operands})`);
}

function prepareCalls(overload, size) {
  const byType = argumentsOf(size);
  const types = [overload.target ?? [], overload.arguments].flat();
  const arbitraries = types.map(({ name }, at) =>
    at === 1 && ['find', 'matches'].includes(overload.name) ? PATTERNS : byType[name],
  );
  // No expression can create a value of the other types, which are uint and bytes.
  if (arbitraries.includes(undefined)) return [];
  const numRuns = size > 8 ? callsPerOverload / 8 : callsPerOverload;
  return fc.sample(fc.tuple(...arbitraries), { seed: 146, numRuns }).map((operands) => {
    const sources = operands.map(({ source, value }, at) =>
      value === undefined && at === 1 && ['find', 'matches'].includes(overload.name)
        ? source
        : `dyn(${source.replace('$', `self.v${at}`)})`,
    );
    const fields = { v0: { type: 'json' }, v1: { type: 'json' }, v2: { type: 'json' } };
    const source = `[${formatCall(overload, sources)}].size()`;
    const record = Object.fromEntries(operands.map(({ value }, at) => [`v${at}`, value]));
    return { expression: compileExpression(source, fields, { type: 'json' }), record };
  });
}

async function measureBlocksPerUnit(calls) {
  await takeBlockCount();
  let units = 0;
  for (const { expression, record } of calls) {
    const entry = { spent: 0 };
    expression.evaluate(record, new WorkBudget(CHECK_LIMITS, entry));
    units += entry.spent;
  }
  return (await takeBlockCount()) / units;
}

const names = [...new Set(meteredFunctions().map(({ name }) => name))];

it.each(names)('pays for the work of %s with extreme arguments', async (name) => {
  const overloads = meteredFunctions().filter((one) => one.name === name);
  for (const size of [2, 2_000]) {
    const ratio = await measureBlocksPerUnit(overloads.flatMap((one) => prepareCalls(one, size)));
    expect(ratio).toBeGreaterThan(0);
    expect(ratio).toBeLessThan(blocksPerUnitMax);
  }
});
