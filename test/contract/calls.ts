import { randomUUID } from 'node:crypto';
import { expect } from '@jest/globals';
import { retryUntilFinalReply } from '../fixtures/cluster/replies.js';
import type { Way } from '../system/contract/ways/way.js';

export const violation = (rule: string, details = {}) => ({
  code: 'RULE_VIOLATED',
  details: { rule, ...details },
});

/** Builds the data of a batch or transaction from steps of the form `[command, data, expect]`. */
export const batch = (...steps) => ({
  commands: steps.map(([command, data, expect]) => ({
    command,
    data,
    ...(expect && { expect }),
  })),
});

/** Returns functions that call the current target, and retry until they have a final reply. */
export function callsThrough(target: () => { way: Way; namespace: string }) {
  const call = (type, name, body): Promise<any> =>
    retryUntilFinalReply(
      name,
      async () => {
        const { way, namespace } = target();
        const answer = await way.call(type, namespace, name, body);
        return 'reply' in answer ? answer.reply : answer;
      },
      body,
    );
  const attempt = (name, data, more = {}) =>
    call('command', name, { commandId: randomUUID(), data, ...more });
  const query = (name, params) => call('query', name, { params, consistency: 'linearizable' });

  async function send(name, data, more = {}) {
    const reply = await attempt(name, data, more);
    expect(reply.error).toBeUndefined();
    return reply;
  }
  const errorOf = async (name, data, more = {}) => (await attempt(name, data, more)).error;
  return { call, attempt, query, send, errorOf };
}
