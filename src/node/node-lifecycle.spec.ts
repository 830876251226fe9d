import { pino } from 'pino';
import { describe, expect, it } from '@jest/globals';
import { systemClock } from '@metad/wire';
import { NodeLifecycle } from './node-lifecycle.js';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';

type Parts = ConstructorParameters<typeof NodeLifecycle>;

const done = async (): Promise<void> => undefined;

/**
 * Returns the log lines of a node that starts, serves and stops at once, with the log level
 * `level`.
 */
async function linesOfOneLife(level: string): Promise<string[]> {
  const lines: string[] = [];
  const write = (line: string): void => void lines.push(line);
  const logger = pino({ level, base: { node: 'n1', cluster: 'metad' } }, { write });
  const configuration = { node: 'n1', members: ['n1', 'n2'], partitions: 8 };
  const membership = { onLeaving: () => undefined };
  const stage = { start: done, stop: done, onServing: () => undefined, waitUntilServing: done };
  const strategy = {
    openAdmin: () => undefined,
    openShared: () => setImmediate(() => lifecycle.fail(new Error('enough'))),
    groups: { hasJoined: true },
    close: done,
  };
  const monitor = {
    waitForBroker: async () => {
      await done();
      lines.push('{"msg":"flushed"}');
    },
  };
  const given = [
    configuration,
    stage,
    logger,
    {},
    new LifecycleHooks(),
    strategy,
    membership,
    monitor,
    systemClock,
  ];
  const lifecycle: NodeLifecycle = new NodeLifecycle(...(given as unknown as Parts));
  const listens = { http: 'http://127.0.0.1:8080', probes: 'http://127.0.0.1:9080' };
  await lifecycle.untilStopped(listens);
  return lines;
}

describe('the ready log line', () => {
  it('names each of its fields once', async () => {
    const [ready = ''] = (await linesOfOneLife('info')).filter((line) => line.includes('"ready"'));
    const fields = JSON.parse(ready) as object;
    expect(fields).toMatchObject({
      msg: 'ready',
      node: 'n1',
      http: 'http://127.0.0.1:8080',
      members: ['n1', 'n2'],
      partitions: 8,
    });
    for (const name of Object.keys(fields)) expect(ready.split(`"${name}":`)).toHaveLength(2);
  });

  it('is written only after the broker has confirmed the subscriptions', async () => {
    const messages = (await linesOfOneLife('silent')).map((line) => JSON.parse(line).msg);
    expect(messages).toEqual(['flushed', 'ready']);
  });

  it.each(['warn', 'fatal', 'silent'])(
    'is written at level %s too, because launchers wait for it',
    async (level) => {
      const messages = (await linesOfOneLife(level)).map(
        (line) => (JSON.parse(line) as { msg: string }).msg,
      );
      expect(messages.filter((message) => message === 'ready')).toHaveLength(1);
      expect(messages).not.toContain('stopping');
    },
  );
});
