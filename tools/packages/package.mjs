/** Helpers and metadata that all packages share, taken from the root package.json. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const repository = fileURLToPath(new URL('../..', import.meta.url));
export const about = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));

/** The main file of `jsonc-parser` is a UMD module, whose imports esbuild cannot follow. */
export const BUNDLE_ALIASES = { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' };

/** Writes a package's manifest, its licence and the files in `texts` into `target`. */
export function writePackageFiles(target, { name, description, texts, ...rest }) {
  mkdirSync(target, { recursive: true });
  const { version, license, type } = about;
  const manifest = { name, version, description, license, type, ...rest };
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  for (const [file, text] of Object.entries(texts)) writeFileSync(join(target, file), text);
  copyFileSync(join(repository, 'LICENSE'), join(target, 'LICENSE'));
}

/** Returns the section of CHANGELOG.md for this version, and whether it has a release date. */
export function releaseNotes() {
  const changes = readFileSync(join(repository, 'CHANGELOG.md'), 'utf8').split(/^## /m);
  const section = changes.find((each) => each.startsWith(`${about.version} `)) ?? '';
  const [title, ...lines] = section.split('\n');
  return { text: `${lines.join('\n').trim()}\n`, isDated: /\(\d{4}-\d{2}-\d{2}\)$/.test(title) };
}
