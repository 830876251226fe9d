import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { TestRequest } from '../transport/testing/test-request.js';
import { InFlightCommand } from './in-flight-command.js';

const commandId = '01990000-0000-7000-8000-000000000001';
const step = { command: 'ClaimOwnership', data: { ttlMs: null } };
const data = { commands: [{ ...step, expect: null }] };

function read(request: TestRequest, isAtLeader = false, registry = BUILT_IN_KINDS) {
  const submission = new InFlightCommand(request, isAtLeader);
  submission.read(registry);
  return submission;
}

describe('the bytes that are forwarded and logged', () => {
  it("are the client's own unless a field is removed", () => {
    const envelope = { commandId, data, expect: { tier: null }, meta: { actor: '' } };
    const bytes = Buffer.from(JSON.stringify(envelope));
    expect(read(new TestRequest(['prod', 'PutJob'], bytes)).bytes).toBe(bytes);
  });

  it.each([false, true])('lack the zero values that release 0.4 cannot read (%#)', (isAtLeader) => {
    const named = { namespace: 'prod', command: 'Batch', commandId };
    const request = new TestRequest(['prod', 'Batch'], { ...named, data, meta: null });
    const { bytes, envelope } = read(request, isAtLeader);
    const expected = { ...named, data: { commands: [step] } };
    expect(Buffer.from(bytes).toString()).toBe(JSON.stringify(expected));
    expect([envelope, request.copyOfBody()]).toEqual([expected, expected]);
  });

  it("keep the data of an application's own command named Transaction", () => {
    const registry = { command: () => ({}) } as never;
    const request = new TestRequest(['prod', 'Transaction'], { commandId, data, meta: null });
    expect(read(request, false, registry).envelope).toEqual({ commandId, data });
  });

  it('do not grow beyond the limit of a request', () => {
    const text = `{"commandId":"${commandId}","meta":null,"data":{"n":[1e15,1e15]}}`;
    const options = { requestBytesMax: text.length };
    const request = new TestRequest(['prod', 'PutJob'], Buffer.from(text), options);
    expect(() => read(request)).toThrow('requestBytesMax');
  });
});
