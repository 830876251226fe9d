import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { seededRandom, type Random } from '@metad/foundation';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { testSeed } from '../../fixtures/share.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { randomCommand, type RandomCommand } from '../../fixtures/random-commands.js';

// Sixty-four clients send every command two to five times, through any node, while leaders are
// killed. Each command must take effect once, and all its repetitions must get the same reply.

const clients = 64;
const commandsEach = 12;
/** Time after which the client retries, because a reply is lost when its node is killed. */
const answerMsMax = 5_000;

interface Told {
  readonly commandId: string;
  readonly sent: RandomCommand;
  /** The definite reply to each repetition, in order. */
  readonly answers: readonly Record<string, unknown>[];
}

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    partitions: 4,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
});
afterAll(() => cluster.close());

/** Retries a command until the reply states its outcome. */
function definite(command: string, body: string): Promise<Record<string, unknown>> {
  return eventually(`an outcome of ${body}`, async () => {
    const reply = await cluster.requestOnce(`cmd.prod.${command}`, body, answerMsMax);
    return reply.error?.retryable === true ? null : reply;
  });
}

async function tell(random: Random): Promise<Told> {
  const sent = randomCommand(random);
  const commandId = randomUUID();
  const { command, ...fields } = sent;
  const body = JSON.stringify({ commandId, ...fields });
  const answers: Record<string, unknown>[] = [];
  const repeats = 2 + random.below(4);
  if (random.below(2) === 0) {
    const all = Array.from({ length: repeats }, () => definite(command, body));
    answers.push(...(await Promise.all(all)));
  } else {
    for (let at = 0; at < repeats; at += 1) answers.push(await definite(command, body));
  }
  return { commandId, sent, answers };
}

async function client(seed: number): Promise<Told[]> {
  const random = seededRandom(seed);
  const told: Told[] = [];
  for (let at = 0; at < commandsEach; at += 1) told.push(await tell(random));
  return told;
}

/** Repeatedly kills the busiest leader and waits for its restart, until `isOver` is true. */
async function killLeaders(isOver: () => boolean): Promise<void> {
  do {
    const leader = await cluster.busiest();
    await cluster.kill(leader);
    await cluster.start(leader);
  } while (!isOver());
}

/** The part of an answer that all repetitions must share. `outcome` and `resent` describe an attempt. */
function story(answer: Record<string, unknown>): unknown {
  const { outcome, resent, ...rest } = answer;
  if (resent !== undefined) expect(outcome).toBe('duplicate');
  return rest;
}

describe('a command that is repeated', () => {
  it('takes effect once, and gets the same reply every time', async () => {
    let over = false;
    const killing = killLeaders(() => over);
    const all = Array.from({ length: clients }, (_, at) => client(testSeed + at));
    const told = (await Promise.all(all)).flat();
    over = true;
    await killing;
    await cluster.settled();

    for (const { sent, answers } of told) {
      for (const answer of answers) {
        expect([sent.command, story(answer)]).toEqual([sent.command, story(answers[0] ?? {})]);
      }
      const firsts = answers.filter(({ outcome }) => outcome === 'applied' || outcome === 'noop');
      expect(firsts.length).toBeLessThanOrEqual(1);
    }
    for (const node of cluster.nodes) await expectOnce(node, told);
  });

  it('was tested with at least twelve types of accepted commands', async () => {
    const rows = await cluster.rows('n1', 'SELECT DISTINCT command FROM history ORDER BY 1');
    const accepted = rows.map(({ command }) => String(command));
    expect(accepted).toEqual(expect.arrayContaining(['Batch', 'AssignResource', 'PutRoute']));
    expect(accepted.length).toBeGreaterThanOrEqual(12);
  });
});

/**
 * Asserts that history has exactly as many events for each command as its reply listed. Renewals
 * are the exception: their reply has an event, but they write no history.
 */
async function expectOnce(node: string, told: readonly Told[]): Promise<void> {
  const sql = 'SELECT command_id, count(*)::int AS events FROM history GROUP BY 1';
  const counted = new Map(
    (await cluster.rows(node, sql)).map((row) => [row['command_id'], row['events']]),
  );
  for (const { commandId, sent, answers } of told) {
    const named = (answers[0]?.['events'] as unknown[] | undefined)?.length ?? 0;
    const events = sent.command === 'RenewInstances' ? 0 : named;
    const found = counted.get(commandId) ?? 0;
    const about = [node, sent.command, commandId];
    expect([...about, found]).toEqual([...about, events]);
  }
}
