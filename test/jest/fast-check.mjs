/** fast-check as the suites import it: a property without a seed of its own uses METAD_SEED. */
import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.METAD_SEED ?? 1) });

export * from 'fast-check';
export default fc;
