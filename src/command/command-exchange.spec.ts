import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { partitionId } from '@metad/foundation';
import { Shares } from '../limits/shares.js';
import { AskedRequest } from '../transport/testing/asked-request.js';
import { systemClock } from '@metad/client';
import { CommandExchange, type RejectionListener, type Seeker } from './command-exchange.js';
import type { RoutedCommand } from './command-router.js';
import { LeaderSearches } from './leader-search.js';

const placement = { commandId: '01990000-0000-7000-8000-000000000001', data: {} };
const places = new Shares(
  { name: 'commands', quota: 'commands', of: () => 2, max: Infinity },
  systemClock,
);

function exchange(rejected: RejectionListener, provedBy?: string, seeker = {} as Seeker) {
  const about = provedBy === undefined ? {} : { provedBy };
  const asked = new AskedRequest(['prod', 'PlaceTenant'], placement, about);
  const desk = { metrics: { commandAnswered: () => undefined }, places, rejected };
  return { asked, command: new CommandExchange(desk, asked, seeker) };
}

describe('a command that is refused', () => {
  it('is told to whoever listens, and answered', () => {
    let told = 0;
    const { asked, command } = exchange(() => void (told += 1));
    command.fail(new MetadError('TOO_LARGE', 'too large'));
    expect(told).toBe(1);
    expect(asked.answers.map(({ failure }) => failure?.status)).toEqual([413]);
    expect(asked.faults).toEqual([]);
  });

  it('is answered also when whoever listens fails, and the fault is for the log', () => {
    const broken = new Error('a broken listener');
    const { asked, command } = exchange(() => {
      throw broken;
    });
    command.fail(new MetadError('TOO_LARGE', 'too large'));
    expect(asked.answers.map(({ failure }) => failure?.status)).toEqual([413]);
    expect(asked.faults).toEqual([broken]);
    expect(JSON.stringify(asked.answers)).not.toContain('listener');
  });

  it('for a fault of this program keeps the fault from the caller', () => {
    const fault = new TypeError('secret detail');
    const { asked, command } = exchange(() => undefined);
    command.fail(fault);
    expect(asked.faults).toEqual([fault]);
    expect(asked.answers).toMatchObject([
      { body: { error: { code: 'OUTCOME_UNKNOWN', definite: false } } },
    ]);
    expect(JSON.stringify(asked.answers)).not.toContain('secret');
  });
});

describe('the answer of another node', () => {
  const refused = new MetadError('VERSION_CONFLICT', 'is 7');
  const applied = Buffer.from('{"outcome":"applied"}');

  it('is told of when it is a refusal and only this node knows who asked', () => {
    const told: unknown[] = [];
    const { asked, command } = exchange((rejection) => told.push(rejection), 'token:billing');
    command.read();
    command.pass(refused);
    expect(told).toMatchObject([
      { command: 'PlaceTenant', provedBy: 'token:billing', error: { code: 'VERSION_CONFLICT' } },
    ]);
    expect(asked.answers).toMatchObject([{ body: refused.toBody(), failure: { status: 409 } }]);
  });

  it.each([
    ['a yes', applied, 'token:billing', { outcome: 'applied' }],
    ['what came over NATS: the other node has told of it', refused, undefined, refused.toBody()],
  ])('is passed on without a word: %s', (_what, answer, provedBy, body) => {
    let told = 0;
    const { asked, command } = exchange(() => void (told += 1), provedBy);
    command.pass(answer);
    expect([told, asked.answers.map((one) => one.body)]).toEqual([0, [body]]);
  });
});

describe('the place of a command among those of its namespace', () => {
  const routed = { command: 'PlaceTenant', request: placement } as unknown as RoutedCommand;
  const scope = { incarnation: 'aa', partition: partitionId(1) };
  const outcome = { accepted: false, code: 'NOT_FOUND', message: 'gone', details: {} };

  it.each<readonly [string, (command: CommandExchange) => void]>([
    ['with its outcome', (command) => command.applied({ outcome, duplicate: false })],
    ['with what is no outcome', (command) => command.applied(null)],
    ['when its leader has lost the lead', (command) => command.unknown('another leads')],
    ['when it came too late', (command) => command.dropped('overloaded', null)],
    ['with the answer of another node', (command) => command.pass(Buffer.from('{}'))],
    [
      'with the refusal of another node',
      (command) => command.pass(new MetadError('NOT_FOUND', '')),
    ],
    ['with a fault', (command) => command.fail(new Error('a fault'))],
  ])('is given back %s', (_how, end) => {
    const { command } = exchange(() => undefined);
    command.read();
    command.begin(routed, scope);
    expect(places.inUse()).toEqual([['prod', 1]]);
    end(command);
    expect(places.inUse()).toEqual([]);
  });

  it('is kept while it looks for a leader, and given back when none was found', async () => {
    const searches = new LeaderSearches(systemClock);
    const { asked, command } = exchange(() => undefined, undefined, {
      searches,
      attempt: (again) => again.dropped('noLeader', null),
    });
    command.read();
    command.begin(routed, scope);
    command.dropped('noLeader', null);
    expect(places.inUse()).toEqual([['prod', 1]]);
    searches.stop();
    expect((await asked.answered).body.error?.code).toBe('NO_LEADER');
    expect(places.inUse()).toEqual([]);
  });

  it('is refused to the next when there are none, which gives none back', () => {
    const taken = [exchange(() => undefined), exchange(() => undefined)];
    for (const { command } of taken) command.read();
    const { command } = exchange(() => undefined);
    const details = expect.objectContaining({ limit: 'commands', max: 2 });
    const refused = { code: 'OVERLOADED', details };
    expect(() => command.read()).toThrow(expect.objectContaining(refused));
    command.fail(new MetadError('OVERLOADED', ''));
    expect(places.inUse()).toEqual([['prod', 2]]);
    for (const one of taken) one.command.pass(Buffer.from('{}'));
    expect(places.inUse()).toEqual([]);
  });
});
