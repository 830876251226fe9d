/**
 * An esbuild plugin that keeps code out of a bundle if metad never runs it. A program reads
 * its whole bundle at each start, and keeps its text in memory.
 */
import { readFileSync, statSync } from 'node:fs';

/** Replaces the files that import all drivers or all languages of a library, or handle uploads. */
const REPLACEMENTS = [
  {
    filter: /node_modules.typeorm.driver.DriverFactory\.js$/,
    contents: `const { PostgresDriver } = require('./postgres/PostgresDriver');
exports.DriverFactory = class DriverFactory {
  create(dataSource) {
    return new PostgresDriver(dataSource);
  }
};`,
  },
  {
    filter: /node_modules.zod.v4.locales.index\.js$/,
    contents: `export { default as en } from './en.js';`,
  },
  {
    filter: /node_modules.multer.index\.js$/,
    contents: `module.exports = () => {
  throw new Error('the bundled server accepts no uploads');
};`,
  },
];

/** A JSON file of this size, such as the table of a character set, is read only when it is used. */
const separateJsonBytes = 10_000;

export const omitUnusedCode = {
  name: 'omit unused code',
  setup({ onLoad }) {
    for (const { filter, contents } of REPLACEMENTS) onLoad({ filter }, () => ({ contents }));
    onLoad({ filter: /node_modules.*\.json$/ }, ({ path }) =>
      statSync(path).size < separateJsonBytes
        ? undefined
        : { contents: readFileSync(path), loader: 'copy' },
    );
  },
};
