import fs from 'node:fs';
import { register, syncBuiltinESMExports } from 'node:module';
import { BUNDLE, mutate, MUTATIONS, type Mutation, type PlantName } from './mutations.js';

/** The bundle is read as a file, and not imported, so module hooks cannot rewrite it. */
function mutateBundle(mutations: readonly Mutation[]): void {
  const { readFileSync } = fs;
  fs.readFileSync = ((...args: Parameters<typeof readFileSync>) => {
    const content = readFileSync(...args);
    if (!String(args[0]).endsWith(BUNDLE)) return content;
    return Buffer.from(mutations.reduce(mutate, String(content)));
  }) as typeof readFileSync;
  syncBuiltinESMExports();
}

/** Loaded into a node with `--import` to apply the code mutation that METAD_PLANT names. */
const plant = process.env['METAD_PLANT'];
if (plant !== undefined && plant in MUTATIONS) {
  const mutations = MUTATIONS[plant as PlantName];
  if (mutations.every(({ module }) => module === BUNDLE)) mutateBundle(mutations);
  else register('./mutation-loader.js', import.meta.url, { data: { plant } });
}
