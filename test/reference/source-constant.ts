import { readFileSync } from 'node:fs';

/**
 * Returns the value of a numeric constant or property that its module does not export, by reading
 * the source file. The value must be an integer or a product of integers. Throws unless the file
 * defines the name exactly once, so a rename cannot leave a stale number in the manual.
 */
export function sourceConstant(path: string, name: string): number {
  const definition = new RegExp(
    String.raw`\b${name}(?: =|:) (\d[\d_]*(?: \* \d[\d_]*)*)(?=[;,]| \})`,
    'g',
  );
  const products = Array.from(readFileSync(path, 'utf8').matchAll(definition), (found) => found[1]);
  const [product] = products;
  if (product === undefined || products.length > 1) {
    throw new Error(`expected one numeric ${name} in ${path}, found ${products.length}`);
  }
  return product
    .split(' * ')
    .reduce((value, factor) => value * Number(factor.replaceAll('_', '')), 1);
}
