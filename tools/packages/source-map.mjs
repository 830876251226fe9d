const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const DIGITS = Int8Array.from({ length: 128 }, (_, code) =>
  BASE64.indexOf(String.fromCharCode(code)),
);
const endOfLine = ';'.charCodeAt(0);

/**
 * Returns the origin of each place in a generated file, or null for a place that has none. Lines
 * and columns count from 1.
 *
 * The function reads the map once and keeps nothing. Node's `SourceMap` first builds an index of
 * all segments, which blocks a node for about ten times as long.
 */
export function findOrigins({ sources, mappings }, places) {
  const origins = places.map(() => null);
  const placesOn = (line) => [...places.keys()].filter((at) => places[at].line === line);
  // A segment has differences for the generated column, source, line, column and name.
  const fields = [0, 0, 0, 0, 0];
  let line = 1;
  let wanted = placesOn(line);
  let [field, value, shift] = [0, 0, 0];
  for (let offset = 0; offset <= mappings.length; offset += 1) {
    const code = offset < mappings.length ? mappings.charCodeAt(offset) : endOfLine;
    const digit = DIGITS[code];
    if (digit >= 0) {
      // A number has five bits per digit. The sixth bit announces another digit.
      value |= (digit & 31) << shift;
      shift += 5;
      if (digit >= 32) continue;
      fields[field] += value & 1 ? -(value >>> 1) : value >>> 1;
      field += 1;
      value = shift = 0;
      continue;
    }
    for (let each = 0; field >= 4 && each < wanted.length; each += 1) {
      if (fields[0] >= places[wanted[each]].column) continue;
      const source = sources[fields[1]];
      origins[wanted[each]] = { source, line: fields[2] + 1, column: fields[3] + 1 };
    }
    field = 0;
    if (code === endOfLine) {
      fields[0] = 0;
      wanted = placesOn((line += 1));
    }
  }
  return origins;
}
