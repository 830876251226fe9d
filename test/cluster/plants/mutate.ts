import { register } from 'node:module';
import { MUTATIONS } from './mutations.js';

/** Loaded into a node with `--import` to apply the code mutation that METAD_PLANT names. */
const plant = process.env['METAD_PLANT'];
if (plant !== undefined && plant in MUTATIONS) {
  register('./mutation-loader.js', import.meta.url, { data: { plant } });
}
