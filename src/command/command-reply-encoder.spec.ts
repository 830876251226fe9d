import { describe, expect, it } from '@jest/globals';
import { resultToJson } from '@metad/state-machine';
import { CommandReplyEncoder } from './command-reply-encoder.js';

const scope = { incarnation: 'aa', partition: 1 };
const acceptedAt = (index, events = []) => ({
  duplicate: false,
  outcome: { accepted: true, changed: true, version: 1, fence: null, record: null, index, events },
});

describe('the reply to a command', () => {
  it('is encoded once if the result of the entry is final', () => {
    let encodings = 0;
    const result = acceptedAt(5, [{ type: 'Put', data: { toJSON: () => (encodings += 1) } }]);
    const encoder = new CommandReplyEncoder(scope, false);
    encoder.prepare(result);
    resultToJson(acceptedAt(6, [{ type: 'Put', data: {} }]), scope);
    expect(JSON.parse(encoder.encode(result)).events).toEqual([{ type: 'Put', data: 1 }]);
  });

  it('describes the final result, not that of an earlier entry', () => {
    const encoder = new CommandReplyEncoder(scope, true);
    encoder.prepare({ status: 'locked' });
    encoder.prepare(acceptedAt(5));
    expect(encoder.encode(acceptedAt(6))).toBe(resultToJson(acceptedAt(6), scope, true));
  });

  it('fails in the handler, and not while the entry is applied', () => {
    const result = acceptedAt(5, [{ type: 'Put', data: { size: 1n } }]);
    const encoder = new CommandReplyEncoder(scope, false);
    encoder.prepare(result);
    expect(() => encoder.encode(result)).toThrow('BigInt');
  });
});
