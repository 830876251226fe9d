import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { stringify } from 'yaml';
import { isExactNumber } from './exact-number.js';
import { parseJsonText } from './json-file.js';
import { createDecoder, decodeText, EncodingError } from './text-decoding.js';
import { readPemFile, readTextFile } from './text-file.js';
import { parseYamlDocument, parseYamlDocuments, YamlError } from './yaml-file.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-files-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(content: string | Buffer): string {
  const path = join(folder, 'file');
  writeFileSync(path, content);
  return path;
}

const seeded = { seed: 20_261, numRuns: 500 };
const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const ENCODERS: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a mark': (text) => Buffer.from(`\uFEFF${text}`),
  'UTF-16LE with a mark': (text) => utf16(`\uFEFF${text}`),
  'UTF-16BE with a mark': (text) => utf16(`\uFEFF${text}`).swap16(),
};

function decodeInChunks(bytes: Uint8Array, size: number): string {
  const decode = createDecoder(bytes);
  let text = '';
  for (let at = 0; at < bytes.length; at += size) text += decode(bytes.slice(at, at + size), false);
  return text + decode(new Uint8Array(), true);
}

describe('decoding', () => {
  it.each(Object.entries(ENCODERS))('reads %s in chunks of any size', (_, encode) => {
    const property = fc.property(
      fc.string({ unit: 'binary' }).filter((text) => !text.includes('\0')),
      fc.integer({ min: 1, max: 9 }),
      (rest, size) => decodeInChunks(encode(`id${rest}`), size) === `id${rest}`,
    );
    fc.assert(property, seeded);
  });

  it('either rejects random bytes or decodes them without loss', () => {
    const byte = fc.constantFrom(
      0,
      0x0a,
      0x41,
      0x80,
      0xa4,
      0xc3,
      0xd8,
      0xdc,
      0xe2,
      0xf0,
      0xfe,
      0xff,
    );
    const outcome = (decode: () => string) => {
      try {
        return decode();
      } catch (error) {
        if (!(error instanceof EncodingError)) throw error;
        return null;
      }
    };
    const property = fc.property(fc.array(byte), fc.integer({ min: 1, max: 5 }), (list, size) => {
      const bytes = Buffer.from(list);
      const whole = outcome(() => decodeText(bytes));
      expect(outcome(() => decodeInChunks(bytes, size))).toBe(whole);
      if (whole === null) return;
      expect(Object.values(ENCODERS).some((encode) => encode(whole).equals(bytes))).toBe(true);
    });
    fc.assert(property, { ...seeded, numRuns: 3_000 });
  });

  it.each([
    Buffer.from('a\nb\nJosé\n', 'latin1'),
    Buffer.concat([Buffer.from('a: 1\n'), utf16('b: 2\n')]),
    utf16('a: 1'),
    utf16('\uFEFFa\nb').subarray(0, -1),
    Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]),
  ])('says how to save bad file %#', (bytes) => {
    expect(() => readTextFile(fileWith(bytes), 2_048)).toThrow('save it as UTF-8');
  });

  it('rejects a file above the limit', () => {
    const path = fileWith(Buffer.alloc(2_049, 'a'));
    expect(() => readTextFile(path, 2_048)).toThrow('larger than the limit of 2 KiB');
  });

  it('normalizes line endings and the marks of concatenated files', () => {
    expect(readTextFile(fileWith('\uFEFFa\r\n\uFEFFb\rc\n\x1a'), 1_024)).toBe('a\nb\nc\n');
  });

  it('reads PEM blocks in UTF-16 or after a Latin-1 comment', () => {
    const block = '-----BEGIN X-----\nQUJD\n-----END X-----';
    expect(readPemFile(fileWith(utf16(`\uFEFF${block.replaceAll('\n', '\r\n')}`)))).toBe(
      `${block}\n`,
    );
    expect(readPemFile(fileWith(Buffer.from(`Société\n${block}`, 'latin1')))).toContain(block);
  });
});

describe('a number', () => {
  it.each(['0', '-0.0', '1.50', '1e21', '0.10000000000000001', '9007199254740992', '010'])(
    '%s is exact',
    (text) => expect(isExactNumber(text)).toBe(true),
  );

  it.each(['9007199254740993', '9007199254740993.0', '1e999', '1e-999', '0.1234567890123456789'])(
    '%s is not exact',
    (text) => expect(isExactNumber(text)).toBe(false),
  );
});

/** Text made of fragments that are significant to the parsers. */
const fragments = (...parts: string[]) =>
  fc.array(fc.constantFrom(...parts), { maxLength: 14 }).map((list) => list.join(''));

describe('JSON', () => {
  it.each([
    ['{\n"a": 1,\n"b": hunter2}', /^line 3: invalid symbol at character 'h' in JSON$/],
    ['{\n"a": “x”}', /^line 2: .*U\+201C/],
    ['{"a": 1,\n}', /^line 2: /],
    ['{"a": [1,\n', /^line 1: .*expected at the end/],
    ['{"a": {"b": 1},\n"\\u0061": 2}', /^line 2: the name "a" appears twice/],
    ['{\n"id": 18446744073709551615}', /^line 2: .*write it as a string/],
    ['['.repeat(101) + ']'.repeat(101), /nested deeper/],
    ['{"a": "\\\\", "b": "\\":{", "a"\n: 2}', /^line 1: the name "a" appears twice/],
    ['['.repeat(100_000), /^line 1: /],
    [' \n', /empty/],
  ])('names the line and the cause for text %#', (text, cause) => {
    expect(() => parseJsonText(text)).toThrow(cause);
  });

  it('accepts whatever JSON.stringify writes', () => {
    const property = fc.property(fc.json({ maxDepth: 5 }), (text) => {
      expect(parseJsonText(text)).toEqual(JSON.parse(text));
    });
    fc.assert(property, seeded);
  });

  it('names a line for any malformed text', () => {
    const texts = fragments('{', '}', '[', ']', '"a"', '"', '\\', ':', ',', '1', '-', 'nul', '\n');
    const property = fc.property(texts, (text) => {
      try {
        parseJsonText(text);
      } catch (error) {
        expect((error as Error).message).toMatch(/^line \d+: |^the file is empty$/);
      }
    });
    fc.assert(property, seeded);
  });
});

describe('YAML', () => {
  it('applies merge keys and keeps keys as they are written', () => {
    expect(parseYamlDocument('a: &a { x: 1, y: 2 }\n01:\n  <<: *a\n  y: 3').value).toEqual({
      a: { x: 1, y: 2 },
      '01': { x: 1, y: 3 },
    });
  });

  it.each([
    ['[007, 09, 0o400, 0x1F, 1e3, "0400"]', [7, 9, 256, 31, 1000, '0400'], []],
    [
      '{ 0400: "no", on: !!str off, at: 2026-01-01 }',
      { '0400': 'no', on: 'off', at: '2026-01-01' },
      [],
    ],
    [
      'apiVersion: v1\non: [0400, 1_000, off, "off"]',
      { apiVersion: 'v1', on: [256, 1000, false, 'off'] },
      [],
    ],
    ['%YAML 1.1\n---\n[0400, no]', [256, false], []],
    ['%YAML 1.2\n---\n[0400, no]', [400, 'no'], []],
    ['- &a no\n- *a\n- 1_000\n- 0b11', ['no', 'no', '1_000', '0b11'], [1, 3, 4]],
  ])('reads %j as %j, with warnings for the lines %j', (text, value, expected) => {
    const lines: number[] = [];
    expect(parseYamlDocument(text, { warn: ({ line }) => lines.push(line) }).value).toEqual(value);
    expect(lines).toEqual(expected);
  });

  it('accepts a leading zero in settings, which are read as written', () => {
    expect(parseYamlDocument('a: 0400', { scalarsAsWritten: true }).value).toEqual({ a: '0400' });
  });

  const laughs = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`);
  const merges = Array.from(
    { length: 40 },
    (_, n) => `a${n + 1}: &a${n + 1} { <<: [*a${n}, *a${n}] }`,
  );
  it.each([
    ['a repeated key', 'a: 1\nb: 2\na: 3', /^line 3: the key "a" appears twice/],
    ['a 64-bit integer', 'a: 1\nb: 9223372036854775807', /^line 2: .*write it as a string/],
    ['infinity', 'a: .inf', /^line 1: .*cannot be stored exactly/],
    ['an unknown tag', 'a: !urgent work', /^line 1: unknown tag/],
    ['a leading zero', 'a: 1\nb: 0400', /^line 2: .* as 256; write 0o400 .*, 400 .* "0400"/],
    ['a negative leading zero', 'a: [-010]', /^line 1: .*write -8 .*, -10 /],
    ['a set', 'a: !!set { b }', /^line 1: a !!set value/],
    ['an ordered map', 'a: !!omap [b: 1]', /^line 1: a !!omap value/],
    ['binary data', 'a: !!binary QUJD', /^line 1: a !!binary value/],
    ['a no-break space', 'a:\u00a01\nb: 2', /^line 1: .*no-break space/],
    ['a code fence', '```yaml\na: 1\n```', /^line 1: .*code fence/],
    ['a JavaScript comment', '// b\n{\n"a": 1\n}', /^line 1: a comment must begin with #/],
    ['a missing anchor', 'a: 1\nb: *c', /^line 2: .*no anchor/],
    ['a cycle', 'a: &a\n  b: *a', /^line 2: .*its own parent/],
    ['two documents', 'a: 1\n---\nb: 2', /^line 3: a second document/],
    ['exponential aliases', `a0: &a0 [1]\n${laughs.join('\n')}`, /alias/],
    ['exponential merges', `a0: &a0 { x: 1 }\n${merges.join('\n')}`, /alias/],
    ['too many escapes', `"${'\\q'.repeat(410_000)}"`, /YAML elements/],
    ['deep brackets', '['.repeat(5_000), /nested deeper/],
    ['deep lists', `${'- '.repeat(20_000)}a`, /nested deeper/],
    [
      'deep indentation',
      Array.from({ length: 3_000 }, (_, depth) => `${' '.repeat(depth)}a:`).join('\n'),
      /nested deeper/,
    ],
    ['a long chain of anchors', `${'&a '.repeat(30_000)}1`, /^line 1: .*one anchor/],
    ['too many elements', `[${'1,'.repeat(210_000)}]`, /more than \d+ YAML elements/],
  ])('rejects %s', (_, text, cause) => {
    expect(() => parseYamlDocument(text)).toThrow(cause);
  });

  it.each([
    ['a mapping', 'a:\n\tb: 1\n\tc:\n\t\td: 2', 2],
    ['a list', 'a:\n\t- b\n\t- c', 2],
    ['the second key of an item', '- a: 1\n\tb: 2', 2],
    ['a list of mappings', 'a:\n\t- b: 1\n\t\tc: 2', 2],
    ['one line among others', 'a:\n  b: 1\n\tc: 2\n  d: 3', 3],
    ['a line that begins with spaces', 'a: 1\n  \tb: 2', 2],
    ['a nested item after spaces', 'a:\n  - b: 1\n  \tc: 2', 3],
    ['the first line', '\ta: 1\n\tb: 2', 1],
    ['a block of text', 'a: |\n\tb\n\tc', 2],
    ['a continued string', 'a: "b\n\tc"', 2],
    ['a continued list', 'a: [b,\n\tc]', 2],
    ['a second document', 'a: 1\n---\nb:\n\tc: { d: 1 }', 4],
  ])('reports only the tab that indents %s', (_, text, line) => {
    const problems = [
      expect.objectContaining({ line, reason: expect.stringContaining('indented with a tab') }),
    ];
    for (const isSensitive of [false, true])
      expect(() => parseYamlDocuments(text, { isSensitive })).toThrow(
        expect.objectContaining({ problems }),
      );
  });

  it.each([
    ['{\n\t"a": [\n\t\t1\n\t]\n}', [1]],
    ['a:\t1\t# b\n\t\n\t# c\n', 1],
    ['a: |\n  b\n  \tc\n', 'b\n\tc\n'],
    ['a: [b,\n \tc]', ['b', 'c']],
  ])('accepts the tabs in %j', (text, a) => {
    expect(parseYamlDocument(text).value).toEqual({ a });
  });

  it.each([
    '{\n\t"a": 1\n\t"b": 2\n}',
    '{\n\t"a": [1\n\t}',
    'a: |\n  \tb\nc: [',
    'a: 1\n\t\n  b: 2',
  ])('does not blame the valid tabs in %j for another error', (text) => {
    expect(() => parseYamlDocument(text)).toThrow(/^line \d: (?!.*tab)/);
  });

  it.each(['a: !hunter2', 'a: *hunter2', 'a: |hunter2', 'a: "x" hunter2', 'a: "\\Uhunter2x"'])(
    'does not quote the secret in %j',
    (text) => {
      expect(() => parseYamlDocument(text, { isSensitive: true })).toThrow(/^line 1: (?!.*hunter)/);
    },
  );

  it('accepts whatever the YAML library writes', () => {
    const property = fc.property(fc.json({ maxDepth: 4 }), (json) => {
      const value = { data: JSON.parse(json) as unknown };
      expect(JSON.stringify(parseYamlDocument(stringify(value)).value)).toBe(JSON.stringify(value));
    });
    fc.assert(property, { ...seeded, numRuns: 200 });
  });

  it('throws only its own error for malformed text', () => {
    const texts = fragments(
      'a',
      ': ',
      '- ',
      '? ',
      '\n',
      '  ',
      '[',
      '}',
      '&a ',
      '*a',
      '<<',
      '|',
      '"',
      '---',
    );
    const property = fc.property(texts, (text) => {
      try {
        parseYamlDocuments(text);
      } catch (error) {
        expect(error).toBeInstanceOf(YamlError);
      }
    });
    fc.assert(property, { ...seeded, numRuns: 2_000 });
  });
});
