export { table } from '../../test/reference/markdown.js';

/** Rounds fractions to three significant digits. Whole numbers are not rounded. */
export const formatNumber = (value: number): string =>
  (Number.isInteger(value) ? value : Number(value.toPrecision(3))).toLocaleString('en-US');

/** Replaces the text between the two markers of the block `name`, and leaves the rest unchanged. */
export function replaceBlock(page: string, name: string, text: string): string {
  const begin = `<!-- ${name}: written by \`npm run bench -- page\` -->`;
  const end = `<!-- /${name} -->`;
  const from = page.indexOf(begin);
  const to = page.indexOf(end);
  if (from < 0 || to < from) throw new Error(`the page must contain ${begin} and then ${end}`);
  return `${page.slice(0, from)}${begin}\n\n${text}\n\n${page.slice(to)}`;
}
