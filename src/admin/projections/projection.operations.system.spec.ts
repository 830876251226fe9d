import { expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { AdminRequestHandler } from '../admin-request-handler.js';
import { AdminRouter } from '../admin-router.js';
import { ProjectionOperations } from './projection.operations.js';

/** Returns a function that sends a request to n1. A job's id is the name of the node that runs it. */
function setUp(nearerNode: string | null, failure?: MetadError, sources = {}) {
  let now = 0;
  const start = async (name: string) => {
    if (name === 'busy') throw new MetadError('RULE_VIOLATED', 'a job is already running');
    if (name === 'slow') now += 5_000;
    return { jobId: 'n1' };
  };
  const jobs = {
    rebuild: (name, { source }) => {
      sources[name] = source;
      return start(name);
    },
    activate: start,
    rollback: start,
    verify: start,
    startTogether: (work) => work({}),
  };
  const ask = async (node: string) => (failure ? Promise.reject(failure) : { jobId: node });
  const projections = {
    jobs,
    nearerNode,
    list: () => ['tenant', 'history', 'busy', 'slow'].map((name) => ({ name })),
  };
  const router = new AdminRouter();
  router.register(
    new ProjectionOperations(
      projections as never,
      {} as never,
      { ask } as never,
      { monotonic: () => now } as never,
    ),
  );
  const kinds = { withRefresh: (work) => work() };
  const handler = new AdminRequestHandler(
    router,
    {} as never,
    {} as never,
    'n1',
    kinds,
    {} as never,
  );
  return (node: string, verb = 'rebuild', body = {}) =>
    handler.execute({
      via: 'nats',
      names: [node, 'projection', verb],
      read: () => ({ value: { name: 'tenant', ...body } }),
      header: () => null,
    } as never);
}

it.each(['rebuild', 'activate', 'rollback', 'verify'])(
  'a distant node passes %s to a near one, unless the request names it',
  async (verb) => {
    expect(await setUp('n2')('_any', verb)).toEqual({ jobId: 'n2' });
    expect(await setUp('n2')('n1', verb)).toEqual({ jobId: 'n1' });
    expect(await setUp(null)('_any', verb)).toEqual({ jobId: 'n1' });
  },
);

it('a distant node runs the job itself if the near node is gone', async () => {
  const send = setUp('n2', new MetadError('NO_LEADER', 'no answer', { nobody: true }));
  expect(await send('_any')).toEqual({ jobId: 'n1' });
});

it.each([
  ['NO_LEADER', { nobody: false }, 'OUTCOME_UNKNOWN'],
  ['RULE_VIOLATED', {}, 'RULE_VIOLATED'],
] as const)('%s %j from the near node ends the request with %s', async (code, details, wanted) => {
  const send = setUp('n2', new MetadError(code, 'failed', details));
  await expect(send('_any')).rejects.toMatchObject({ code: wanted });
});

it.each(['rebuild', 'verify'])('%s reports each further job that did not start', async (verb) => {
  expect(await setUp(null)('n1', verb, { with: ['busy', 'slow', 'history'] })).toMatchObject({
    jobId: 'n1',
    with: [
      { name: 'busy', error: { code: 'RULE_VIOLATED' } },
      { name: 'slow', jobId: 'n1' },
      { name: 'history', error: { code: 'OVERLOADED' } },
    ],
  });
});

it.each([
  { current: true, name: 'history' },
  { current: true, with: ['history'] },
  { current: true, source: 'log' },
])('a rebuild rejects %j', async (body) => {
  await expect(setUp(null)('n1', 'rebuild', body)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  });
});

it.each([
  [{}, { tenant: 'snapshot', history: 'log' }],
  [{ source: 'log' }, { tenant: 'log', history: 'log' }],
  [{ source: 'snapshot' }, { tenant: 'snapshot', history: 'snapshot' }],
])('a rebuild with %j starts from %j', async (body, wanted) => {
  const sources = {};
  await setUp(null, undefined, sources)('n1', 'rebuild', { ...body, with: ['history'] });
  expect(sources).toEqual(wanted);
});
