import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { AskedRequest } from './testing/asked-request.js';

describe("a packet of Nest's ClientProxy", () => {
  const packet = (data: unknown) => ({ pattern: 'metad.v1.query.prod.GetTenant', data, id: 'a1' });

  it('is answered in its own form', async () => {
    const asked = new AskedRequest([], packet({ a: 1 }));
    expect(await asked.answer(({ value }) => ({ got: value }))).toBe('ok');
    const response = { got: { a: 1 } };
    expect(asked.answers).toEqual([
      { body: { id: 'a1', response, isDisposed: true }, failure: null },
    ]);
  });

  it('is answered so with the bytes of another node, too', () => {
    const asked = new AskedRequest([], packet({}));
    asked.read();
    asked.pass(Buffer.from('{"outcome":"applied"}'));
    expect(asked.answers[0]?.body).toEqual({
      id: 'a1',
      response: { outcome: 'applied' },
      isDisposed: true,
    });
  });

  it('is answered so with an error, also where it was too large to be read', async () => {
    const large = new AskedRequest([], packet({ a: 'x'.repeat(200) }), { requestBytesMax: 100 });
    expect(await large.answer(() => ({}))).toBe('TOO_LARGE');
    expect(large.answers).toMatchObject([
      {
        body: { id: 'a1', err: { code: 'TOO_LARGE' }, isDisposed: true },
        failure: { status: 413 },
      },
    ]);
  });
});

describe('a request that fails', () => {
  it('has an error that headers can carry', () => {
    const asked = new AskedRequest([], {});
    asked.refuse(new MetadError('NOT_FOUND', `no tenant é\r\nX: y ${'z'.repeat(300)}`));
    const [answer] = asked.answers;
    expect(answer?.failure?.text).toMatch(/^NOT_FOUND: no tenant X: y z+$/);
    expect(answer?.failure?.text).toHaveLength(200);
  });
});
