import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE, MUTATIONS } from './mutations.js';
import type { Mutation, PlantName } from './mutations.js';

/** Node module hooks (`module.register`) that rewrite individual modules as they load. */
interface Loaded {
  readonly format: string;
  readonly source?: string | ArrayBuffer | Uint8Array;
}
type NextLoad = (url: string, context: object) => Promise<Loaded>;

let mutations: readonly Mutation[] = [];

export function initialize({ plant }: { readonly plant: PlantName }): void {
  mutations = MUTATIONS[plant].map((mutation) =>
    mutation.module === BUNDLE ? { ...mutation, module: findInBundle(mutation.find) } : mutation,
  );
}

/** The names of the bundle's files contain hashes, so a file is found by its content. */
function findInBundle(text: string): string {
  const folder = join(import.meta.dirname, '../../..', BUNDLE);
  const file = readdirSync(folder).find(
    (name) => name.endsWith('.js') && readFileSync(join(folder, name)).includes(text),
  );
  if (file === undefined)
    throw new Error(`cannot apply the mutation; ${BUNDLE} no longer contains: ${text}`);
  return `${BUNDLE}/${file}`;
}

export async function load(url: string, context: object, nextLoad: NextLoad): Promise<Loaded> {
  const loaded = await nextLoad(url, context);
  const mine = mutations.filter(({ module }) => url.endsWith(module));
  if (mine.length === 0) return loaded;
  const source = Buffer.from(loaded.source as Uint8Array).toString('utf8');
  return { ...loaded, source: mine.reduce(plant, source) };
}

function plant(source: string, { module, find, replace }: Mutation): string {
  if (!source.includes(find))
    throw new Error(`cannot apply the mutation; ${module} no longer contains: ${find}`);
  return source.replace(find, replace);
}
