import { execFileSync } from 'node:child_process';

/**
 * The V8 flags of Jest and its workers. They only save CPU time, so no test depends on them.
 * Without them, a tenth of the quick set takes 21 instead of 17 seconds of CPU time on Node 20.
 */
const V8_FLAGS = {
  // A larger young generation makes the workers collect garbage less often.
  'min-semi-space-size': 32,
  'max-semi-space-size': 32,
  // This cache never finds a module of an earlier suite, but it keeps that suite in memory.
  'compilation-cache': false,
  // Optimized code is lost at the end of each suite, so only the hottest functions repay the
  // optimizer's work. Node 20 uses the first of these thresholds, and later versions the others.
  'interrupt-budget': 400_000,
  'invocation-count-for-maglev': 1_000,
  'invocation-count-for-turbofan': 30_000,
};

const help = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' });

/** Those of the flags that this version of Node has. It would exit at an unknown one. */
export const supportedV8Flags = Object.entries(V8_FLAGS)
  .filter(([name]) => help.includes(`\n  --${name} (`))
  .map(([name, value]) => (value === false ? `--no-${name}` : `--${name}=${value}`));
