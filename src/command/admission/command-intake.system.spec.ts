import { ManualClock } from '../../../libs/client/src/testing/index.js';
import { ConcurrencyLimiter } from '../../limits/concurrency-limiter.js';
import { ResourceLoad } from '../../limits/resource-load.js';
import { CommandIntake } from './command-intake.js';

const QUOTA = 1_000;

/** A started command keeps its slot until the test releases it. */
function createIntake() {
  const clock = new ManualClock();
  const limits = { quota: 'commands', of: () => QUOTA, max: Infinity };
  const slots = new ConcurrencyLimiter(new ResourceLoad('commands', clock), limits, clock);
  const turns = [];
  const intake = new CommandIntake(slots, { roomOf: () => 256 }, (turn) => turns.push(turn));
  const [started, refused] = [[], []];
  let serial = 0;
  const send = (
    count,
    namespace = 'prod',
    { isExplicitRenewal = false, byteLength = 100 } = {},
  ) => {
    for (let left = count; left > 0; left -= 1) {
      const id = (serial += 1);
      const reject = (error) => refused.push(error);
      const command = {
        names: [namespace],
        byteLength,
        travelsWithRenewal: () => isExplicitRenewal,
        reject,
      };
      intake.admit(command, () => {
        if (!isExplicitRenewal) slots.take(namespace);
        started.push({ id, namespace });
      });
    }
  };
  const nextTurn = () => turns.shift()();
  const finishTurns = () => {
    while (turns.length > 0) nextTurn();
  };
  return { clock, slots, send, started, refused, nextTurn, finishTurns };
}

it('starts a burst within the quota in order, and reads the connection in between', () => {
  const { send, started, refused, nextTurn, finishTurns } = createIntake();
  send(QUOTA);
  expect(started).toHaveLength(128);
  nextTurn();
  expect(started).toHaveLength(256);
  finishTurns();
  expect(started.map(({ id }) => id)).toEqual(Array.from({ length: QUOTA }, (_, at) => at + 1));
  expect(refused).toEqual([]);
});

it('keeps only the started commands of a flood, and gives the others their turns to come back', () => {
  const { send, started, refused, nextTurn, finishTurns } = createIntake();
  send(5 * QUOTA);
  nextTurn();
  expect(refused).toHaveLength(512);
  finishTurns();
  expect([started.length, refused.length]).toEqual([128, 5 * QUOTA - 128]);
  expect(refused[0]).toMatchObject({ code: 'OVERLOADED', details: { limit: 'backlog' } });
  expect(refused.at(-1).details.retryAfterMs).toBeGreaterThan(4_000);
});

it('starts renewals and the commands of other namespaces during a flood', () => {
  const { send, started, nextTurn } = createIntake();
  send(5 * QUOTA);
  send(1, 'prod', { isExplicitRenewal: true });
  expect(started).toHaveLength(129);
  send(10, 'other');
  nextTurn();
  expect(started.filter(({ namespace }) => namespace === 'other')).toHaveLength(10);
});

it('lets only as many renewals skip a flood as their share has room for', () => {
  const { send, started, nextTurn } = createIntake();
  send(5 * QUOTA);
  send(QUOTA, 'prod', { isExplicitRenewal: true });
  expect(started).toHaveLength(128 + 256);
  nextTurn();
  send(1, 'prod', { isExplicitRenewal: true });
  expect(started).toHaveLength(128 + 257);
});

it('admits commands as slots become free, and a whole burst once the flood is over', async () => {
  const { clock, slots, send, started, refused, finishTurns } = createIntake();
  send(5 * QUOTA);
  finishTurns();
  slots.release('prod', 128);
  [started.length, refused.length] = [0, 0];
  send(200);
  finishTurns();
  expect([started.length, refused.length]).toEqual([128, 72]);

  await clock.advance(10_000);
  send(QUOTA - 128);
  finishTurns();
  expect([started.length, refused.length]).toEqual([QUOTA, 72]);
});

it('holds at most 64 MiB', () => {
  const { send, started, finishTurns } = createIntake();
  send(200, 'prod', { byteLength: 1024 * 1024 });
  expect(started).toHaveLength(200 - 64);
  finishTurns();
  expect(started).toHaveLength(200);
});
