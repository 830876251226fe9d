import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '../errors.js';
import { readRequestBody } from './request-body.js';

const parse = (text: string | Uint8Array) =>
  readRequestBody(typeof text === 'string' ? Buffer.from(text) : text, 1024);
const refusal = (text: string | Uint8Array): MetadError => {
  try {
    parse(text);
  } catch (error) {
    return error as MetadError;
  }
  throw new Error('was not refused');
};
const fields = (error: MetadError) =>
  (error.details['faults'] as { field: string }[]).map((fault) => fault.field);

describe('a request body', () => {
  it('is a JSON object', () => {
    expect(parse('{"commandId":"a","data":{}}').value).toEqual({ commandId: 'a', data: {} });
  });

  it.each(['{', 'false', '[]', '"x"', '12', '{"a":}'])('is rejected when it is %s', (text) => {
    expect(refusal(text).code).toBe('INVALID_ARGUMENT');
  });

  it('is rejected when it is not UTF-8', () => {
    expect(refusal(Uint8Array.of(0x7b, 0xff, 0x7d)).message).toContain('not UTF-8');
  });

  it('is rejected above the size limit, which the error names', () => {
    const error = refusal(`{"data":"${'x'.repeat(2000)}"}`);
    expect(error.code).toBe('TOO_LARGE');
    expect(error.details).toEqual({ limit: 'requestBytesMax', max: 1024 });
  });

  it('is rejected for a __proto__ property, however it is escaped', () => {
    expect(fields(refusal('{"data":{"__proto__":{"admin":true}}}'))).toEqual(['data.__proto__']);
    expect(fields(refusal('{"data":{"_\\u005fproto__":1}}'))).toEqual(['data.__proto__']);
  });

  it('is rejected for a number that would lose precision', () => {
    const text = '{"data":{"id":9223372036854775807,"ids":[1,18446744073709551616],"far":1e999}}';
    expect(fields(refusal(text)).sort()).toEqual(['data.far', 'data.id', 'data.ids.1']);
    expect(refusal(text).message).toContain('send it as a string');
  });

  it.each([
    '9007199254740991',
    '-9007199254740991',
    '12345678901234567000',
    '0.12345678901234567890',
    '1e300',
    '"9223372036854775807"',
    '"a, 9223372036854775807 \\" 9223372036854775807"',
  ])('keeps %s', (value) => {
    expect(JSON.stringify(parse(`{"a": ${value}}`).value['a'])).toBe(
      JSON.stringify(JSON.parse(value)),
    );
  });

  it('is rejected when it is nested too deeply', () => {
    const text = `{"data":${'['.repeat(60)}${']'.repeat(60)}}`;
    expect(refusal(text).message).toContain('nests deeper');
  });

  it('may come inside a Nest ClientProxy packet', () => {
    const { value, body, packetId } = parse('{"pattern":"x","id":"7","data":{"commandId":"a"}}');
    expect(value).toEqual({ commandId: 'a' });
    expect(Buffer.from(body).toString()).toBe('{"commandId":"a"}');
    expect(packetId).toBe('7');
  });
});
