import { expect, it } from '@jest/globals';
import { SagaCommands } from './saga-commands.js';

class Work {
  constructor(readonly run: () => Promise<unknown>) {}
}

function setUp() {
  const timers: (() => void)[] = [];
  const after = (_ms: number, fire: () => void) => {
    timers.push(fire);
    return () => undefined;
  };
  const commands = new SagaCommands({ after });
  const eventBus = { commandBus: { execute: (work: Work) => work.run() } };
  commands.track(eventBus);
  return { commands, timers, start: (run) => void eventBus.commandBus.execute(new Work(run)) };
}

it('waits for a command that a failing command has caused', async () => {
  const { commands, start } = setUp();
  const pause = () => new Promise((resolve) => setImmediate(resolve));
  let isDone = false;
  start(async () => {
    await pause();
    start(() => pause().then(() => (isDone = true)));
    throw new Error('failed');
  });
  await commands.waitUntilIdle(1);
  expect([isDone, commands.describeUnfinished()]).toEqual([true, null]);
});

it('names the commands that outlast the time limit', async () => {
  const { commands, timers, start } = setUp();
  for (let count = 0; count < 2; count += 1) start(() => new Promise(() => undefined));
  const waiting = commands.waitUntilIdle(1);
  timers[0]!();
  await waiting;
  expect(commands.describeUnfinished()).toMatch(/: 2 Work$/);
});
