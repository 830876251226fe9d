import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { getPrefixPartitionKey, loadKeyHashFunction } from '@metad/contract';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { partitions, type Bench } from './bench.js';
import type { Fields } from './wire.js';

interface Listed extends Fields {
  readonly error?: { readonly code: string; readonly details: Fields; readonly message: string };
}

const namespace = 'lists';
const tenantId = 'lists';

/** Defines the tests of several requests in one message to a partition leader's subject. */
export function leaderListsChapter(bench: () => Bench): void {
  /** Sends one message, retrying on transient errors, and returns the leader's reply. */
  const ask = async (what: 'cmd' | 'query', body: string): Promise<unknown> => {
    await loadKeyHashFunction();
    const point = getPrefixPartitionKey(`tenants/${tenantId}/resources`);
    const partition = 1 + Math.floor((point / 2 ** 31) * partitions);
    const { nats, prefix } = bench().wire;
    return eventually('an answer of the leader', async () => {
      const subject = `${prefix}.p.${partition}.${what}`;
      const answer = (await nats.request(subject, body, { timeout: patienceMs })).json<Listed>();
      const all = Array.isArray(answer) ? (answer as Listed[]) : [answer];
      return all.some(({ error }) => isPassing(error?.code)) ? null : answer;
    });
  };
  const askList = async (what: 'cmd' | 'query', list: readonly string[]): Promise<Listed[]> => {
    const answers = (await ask(what, `[${list.join(' , ')}]`)) as Listed[];
    expect(answers).toHaveLength(list.length);
    return answers;
  };

  const assign = (resourceId: string, more: Fields = {}, data: Fields = {}): string =>
    JSON.stringify({
      commandId: randomUUID(),
      namespace,
      command: 'AssignResource',
      data: { tenantId, resourceId, node: 'n', ...data },
      ...more,
    });
  const look = (resourceId: string): string =>
    JSON.stringify({ namespace, query: 'GetResource', params: { tenantId, resourceId } });

  describe('a list of requests to a leader', () => {
    it('gets one reply per request, in order, as if each were sent alone', async () => {
      const odd = assign('"],[{ö\\', { meta: { reason: '}]' } });
      const list = [
        assign('a'),
        assign('a', { expect: { version: 1 } }),
        '{bad}',
        odd,
        assign('a'),
        assign('b', { expect: { absent: true }, dryRun: true }),
        '{}',
      ];
      const answers = await askList('cmd', list);
      expect(answers.map(({ outcome, error }) => outcome ?? error?.code)).toEqual([
        'applied',
        'VERSION_CONFLICT',
        'INVALID_ARGUMENT',
        'applied',
        'noop',
        'applied',
        'INVALID_ARGUMENT',
      ]);
      expect(answers[1]?.error?.details).toMatchObject({ record: { id: `${tenantId}/a` } });
      expect(answers[3]).toMatchObject({ record: { data: { resourceId: '"],[{ö\\' } } });
      // The log stores the command's exact bytes, so the same command sent alone is a duplicate.
      expect(await ask('cmd', odd)).toEqual({ ...answers[3], outcome: 'duplicate' });
      const seen = await askList('query', [look('a'), look('b'), '7']);
      expect(seen.map(({ item, error }) => (item as Fields)?.['id'] ?? error?.code)).toEqual([
        `${tenantId}/a`,
        'NOT_FOUND',
        'INVALID_ARGUMENT',
      ]);
    });

    it('is rejected as a whole if too long or malformed, and returns leader timings if empty', async () => {
      const many = Array.from({ length: 129 }, (_, at) => assign(`many-${at}`));
      expect(await ask('cmd', `[${many.join()}]`)).toMatchObject({
        error: { code: 'TOO_LARGE', details: { limit: 'listRequestsMax', max: 128 } },
      });
      expect(await ask('cmd', '[]')).toEqual({
        listensForMs: expect.any(Number),
        oldestMs: expect.any(Number),
      });
      for (const text of [`[${assign('a')}`, `[${assign('a')},]`]) {
        const message = expect.stringMatching(/listRequestsMax/);
        expect(await ask('cmd', text)).toMatchObject({
          error: { code: 'INVALID_ARGUMENT', message },
        });
      }
      const kept = await askList('cmd', many.slice(1));
      expect(new Set(kept.map(({ outcome }) => outcome))).toEqual(new Set(['applied']));
    });

    it('has its last replies abbreviated when the full replies would be too large', async () => {
      const labels = (at: number): Fields =>
        Object.fromEntries(Array.from({ length: 60 }, (_, no) => [`l${no}`, `${at}`.repeat(120)]));
      const list = Array.from({ length: 60 }, (_, at) =>
        assign(`large-${at}`, {}, { labels: labels(at % 10) }),
      );
      const answers = await askList('cmd', list);
      const brief = answers.findIndex((answer) => answer['brief'] === true);
      expect(brief).toBeGreaterThan(10);
      answers.forEach((answer, at) => {
        const [events, record] = at < brief ? [[expect.anything()], expect.anything()] : [[], null];
        expect(answer).toMatchObject({ outcome: 'applied', events, record });
      });
      const found = await askList(
        'query',
        [...list.keys()].map((at) => look(`large-${at}`)),
      );
      expect(found[0]).toMatchObject({ item: { id: `${tenantId}/large-0` } });
    });
  });
}

const isPassing = (code = ''): boolean =>
  ['NOT_LEADER', 'NO_LEADER', 'OVERLOADED', 'OUTCOME_UNKNOWN'].includes(code);
