import { describe, expect, it } from '@jest/globals';
import { ForbiddenException, UnauthorizedException } from '@nestjs/common';
import { RpcException } from '@nestjs/microservices';
import { requestTooLargeError, encodeJson, PreEncodedJsonReply } from '@metad/contract/requests';
import { TestRequest } from './testing/test-request.js';

describe("a packet from Nest's ClientProxy", () => {
  const packet = (data: unknown) => ({ pattern: 'metad.v1.query.prod.GetTenant', data, id: 'a1' });

  it.each([{ outcome: 'applied' }, new PreEncodedJsonReply('{"outcome":"applied"}')])(
    'is unwrapped, and its reply is wrapped: %p',
    (reply) => {
      const request = new TestRequest([], packet({ a: 1 }));
      expect(request.read().value).toEqual({ a: 1 });
      expect(JSON.parse(encodeJson(request.formatReply(reply)))).toEqual({
        id: 'a1',
        response: { outcome: 'applied' },
        isDisposed: true,
      });
    },
  );

  it('gets a wrapped error even if it is too large to be parsed', () => {
    const request = new TestRequest([], packet({ a: 'x'.repeat(200) }), { requestBytesMax: 100 });
    expect(() => request.read()).toThrow(expect.objectContaining({ code: 'TOO_LARGE' }));
    expect(JSON.parse(request.formatError(requestTooLargeError(100)).body)).toMatchObject({
      id: 'a1',
      err: { code: 'TOO_LARGE' },
      isDisposed: true,
    });
  });
});

describe('the error of a request', () => {
  it('keeps the details of a bug from the client, and logs them', () => {
    const request = new TestRequest([], {});
    const bug = new TypeError('secret detail');
    const { body } = request.formatError(bug);
    expect(JSON.parse(body)).toMatchObject({ error: { code: 'OUTCOME_UNKNOWN', definite: false } });
    expect(body).not.toContain('secret');
    expect(request.logged).toEqual([{ err: bug }]);
  });

  it.each([
    [new UnauthorizedException('sign in'), 'UNAUTHENTICATED'],
    [new ForbiddenException('sign in'), 'FORBIDDEN'],
    [new RpcException('sign in'), 'FORBIDDEN'],
  ])('denies access for %p', (exception, code) => {
    const { error } = new TestRequest([], {}).formatError(exception);
    expect(error).toMatchObject({ code, message: 'sign in' });
  });
});

describe('the copy of a body', () => {
  it('can be changed without effect on the request', () => {
    const request = new TestRequest([], { data: { a: 1 } });
    Object.assign(request.copyOfBody()['data'] as object, { a: 2 });
    expect(request.read().value).toEqual({ data: { a: 1 } });
  });

  it('is empty if the body is malformed', () => {
    expect(new TestRequest([], [1]).copyOfBody()).toEqual({});
  });
});

describe('the nesting of a request', () => {
  const nested = (depth: number): object => (depth === 0 ? {} : { a: nested(depth - 1) });

  it('may be deeper for a kind declaration than for a command', () => {
    const apply = ['n1', 'kind', 'apply'];
    expect(new TestRequest(apply, nested(64)).read().value).toEqual(nested(64));
    expect(() => new TestRequest(apply, nested(65)).read()).toThrow('nests deeper than 64');
    expect(() => new TestRequest(['prod', 'kind'], nested(33)).read()).toThrow('deeper than 32');
  });
});
