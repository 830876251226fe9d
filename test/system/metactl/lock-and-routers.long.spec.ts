import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import type { RunningMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { Operator } from './verbs/operator.js';

// Runs metactl lock, the short form of CreateShardMap and the client's routers against real nodes.

let operator: Operator;

beforeAll(async () => {
  operator = await Operator.start();
  await eventually('support for locks', async () => {
    await (await operator.cluster.client.lock('first', { ttlMs: 60_000 })).release();
    return true;
  });
});
afterAll(() => operator.stop());

const namespace = () => operator.cluster.client.namespace;
const lock = (...args: string[]) => operator.start('lock', '-n', namespace(), ...args);
const lockShell = (name: string, script: string, ...flags: string[]) =>
  lock(name, ...flags, '--', 'sh', '-c', script);
const firstLine = (run: RunningMetactl) =>
  eventually('a line of output', () => /^(.+)\n/.exec(run.text.out)?.[1] ?? false);
const holderOf = async (name: string) => {
  const read = async () => ({ holder: await operator.cluster.client.leader(name) });
  return (await eventually('the holder', read)).holder;
};

/** A process that has ended but has not been reaped by its parent counts as ended. */
function isRunning(pid: string) {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

/** Starts a child process that ignores SIGTERM, and prints its process id. */
const STUBBORN_CHILD = 'trap "" TERM; sleep 600 >/dev/null 2>&1 & echo $!';

describe('metactl lock', () => {
  it('runs commands in turn, with rising fences, and forwards signals and exit statuses', async () => {
    const script = 'trap "exit 42" INT; echo $METAD_LOCK_FENCE; while :; do sleep 0.1; done';
    const first = lockShell('turns', script, '--owner', 'first');
    const fence = Number(await firstLine(first));
    expect(await holderOf('turns')).toEqual({ fence, owner: expect.stringContaining('first') });

    const second = lock('turns', '--', 'sh', '-c', 'echo $METAD_LOCK_FENCE "$@"', 'sh', '-n', '-h');
    const interrupted = lockShell('turns', 'echo ran');
    const impatient = [['--no-wait'], ['--timeout', '200']].map(
      (flags) => lockShell('turns', 'echo ran', ...flags).ended,
    );
    expect(await Promise.all(impatient)).toMatchObject([
      { code: 7, out: '', err: expect.stringContaining('lock turns is held by first') },
      { code: 7, out: '', err: expect.stringContaining('not acquired within 200 ms') },
    ]);
    for (const { text } of [second, interrupted]) {
      await eventually('a waiter', () => text.err.includes('waiting'));
    }
    interrupted.signal('SIGTERM');
    expect(await interrupted.ended).toMatchObject({ code: 143, out: '' });
    expect(second.text.out).toBe('');

    first.signal('SIGINT');
    expect((await first.ended).code).toBe(42);
    const { code, out } = await second.ended;
    expect({ code, out }).toEqual({ code: 0, out: expect.stringMatching(/^\d+ -n -h\n$/) });
    expect(parseInt(out)).toBeGreaterThan(fence);
    expect(await holderOf('turns')).toBeNull();
  });

  it('stops the command and its children when the lock is lost', async () => {
    const run = lockShell('lost', `${STUBBORN_CHILD}; wait`, '--ttl', '15000');
    const child = await firstLine(run);
    const { owner, fence } = (await holderOf('lost'))!;
    const data = { group: 'lost', name: 'lock', owner };
    await operator.cluster.client.command('_ReleaseLock', data, { expect: { fence } });
    const err = expect.stringContaining('the command was stopped');
    expect(await run.ended).toMatchObject({ code: 6, err });
    await eventually('the end of the child', () => !isRunning(child));
  });

  it('leaves no process behind when the command exits or metactl is killed', async () => {
    const exiting = lockShell('exiting', STUBBORN_CHILD);
    const killed = lockShell('killed', `${STUBBORN_CHILD}; sleep 0.2; echo; wait`);
    const children = [await firstLine(exiting), await firstLine(killed)];
    await eventually('the second line', () => killed.text.out.endsWith('\n\n'));
    expect(isRunning(children[1]!)).toBe(true);
    killed.signal('SIGKILL');
    expect((await exiting.ended).code).toBe(0);
    await eventually('the end of the children', () => !children.some(isRunning));
  });

  it('reports a missing command or separator, and releases the lock', async () => {
    const runs = [
      lock('bad', '--', 'no-such-program'),
      lock('bad', '--', '/dev/null/x'),
      lock('bad', 'grep', '-n', 'x'),
    ];
    expect(await Promise.all(runs.map(({ ended }) => ended))).toMatchObject([
      { code: 127, err: 'metactl: cannot run no-such-program: command not found\n' },
      { code: 126, err: 'metactl: cannot run /dev/null/x: not a directory\n' },
      { code: 1, err: expect.stringContaining('write -- before the command') },
    ]);
    expect(await holderOf('bad')).toBeNull();
  });
});

describe("the client's routers", () => {
  const itemOf = async (query: string, params) => {
    const read = async () => ({ reply: await operator.cluster.client.find(query, params) });
    return (await eventually(query, read)).reply?.item ?? null;
  };

  it('resolve keys as the server does, in a map from the short form of CreateShardMap', async () => {
    const fields = ['--set', 'map=orders', 'shards=64'];
    const created = await operator.metactl('cmd', 'CreateShardMap', '-n', namespace(), ...fields);
    expect(created).toMatchObject({ code: 0 });
    const router = operator.cluster.client.shardRouter('orders');
    await router.ready();
    await eventually('the map', () => router.resolve(''));
    const keys = [
      '',
      'é',
      '😀',
      'x'.repeat(4_096),
      ...Array.from({ length: 40 }, (_, n) => `k${n}`),
    ];
    for (const key of keys) {
      expect(router.resolve(key)).toEqual(await itemOf('ResolveShard', { map: 'orders', key }));
    }
    await router.close();
  });

  it('resolve requests as the server does', async () => {
    const { client } = operator.cluster;
    const matches = [{ host: '*.example' }, { pathPrefix: '/cart' }, { headers: { beta: '1' } }];
    for (const [at, match] of matches.entries()) {
      const targets = [{ backend: `backend-${at}`, weight: 1 }];
      await client.command('PutRoute', { table: 'edge', routeId: `r${at}`, match, targets });
    }
    const resolver = client.routeResolver('edge');
    await resolver.ready();
    const requests = [
      { host: 'Shop.example:80', path: '/cart' },
      { path: '/cart/7', headers: { beta: '1' } },
      { path: '/carts', headers: { Beta: '1' } },
      {},
    ];
    const resolved = requests.map((request) => resolver.resolve(request));
    expect(resolved.map((route) => route?.routeId)).toEqual(['r0', 'r1', 'r2', undefined]);
    for (const [at, request] of requests.entries()) {
      expect(resolved[at]).toEqual(await itemOf('ResolveRoute', { table: 'edge', ...request }));
    }
    await resolver.close();
  });
});
