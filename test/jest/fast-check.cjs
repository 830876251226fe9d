// fast-check as the suites import it: a property without a seed of its own uses METAD_SEED.
const fc = require('../../node_modules/fast-check/lib/cjs/fast-check.js');

fc.configureGlobal({ seed: Number(process.env.METAD_SEED ?? 1) });

module.exports = fc;
