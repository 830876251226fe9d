// Sends random unawaited commands through nodes that delay, lose, repeat and refuse them, and compares
// every outcome and every record with those of the same calls made one after the other.
import { describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { NOTE, refusal, SimulatedNodes } from '../../../fixtures/simulated-nodes.js';

const SEEDS = Array.from({ length: Number(process.env['ORDER_SEEDS'] ?? 24) }, (_, at) => at + 1);
const callCount = 120;

/** The client knows the first kind, and must learn the key of the second. */
const KINDS = [
  { kind: 'tenant', key: 'tenantId', field: 'cell', put: 'PlaceTenant', remove: 'EvictTenant' },
  { kind: 'note', key: 'name', field: 'text', put: 'PutNote', remove: 'DeleteNote' },
];
const RECORDS = KINDS.flatMap((kind) => ['a', 'b', 'c'].map((id) => ({ ...kind, id })));

/** What the client learns from the partition map, if it may read one. The last map is outdated. */
const CLIENTS = [{}, { hasMap: true }, { hasMap: true, mapPartitions: 3 }];

function createRandom(seed) {
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  const fraction = () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
  const below = (bound) => Math.floor(fraction() * bound);
  return { fraction, below, pick: (items) => items[below(items.length)] };
}

function randomStep(random, record, at) {
  const { kind, key, field, id, put, remove } = record;
  const data = { [key]: id, [field]: `v${random.below(3)}`, labels: { [`call${at}`]: 'x' } };
  return random.pick([
    { command: put, data },
    { command: put, data },
    { command: put, data, expect: { absent: true } },
    { command: put, data, expect: { [field]: `v${random.below(3)}` } },
    { command: remove, data: { [key]: id }, ifExists: true },
    { command: 'check', data: { kind, id }, expect: { exists: true } },
  ]);
}

/** With `isSeries`, most calls have the caller's ids and the same record, so that they need barriers. */
function randomCalls(random, isSeries) {
  const calls = [];
  while (calls.length < callCount) {
    const at = calls.length;
    const record = isSeries && random.below(8) > 0 ? RECORDS[0] : random.pick(RECORDS);
    const other = random.pick(RECORDS);
    const commandId = `00000000-0000-4000-8000-${String(at).padStart(12, '0')}`;
    const step = randomStep(random, record, at);
    const withSteps = (command, second) => ({
      command,
      data: { commands: [step, randomStep(random, second, at)] },
      records: [record, second],
      ...(isSeries && { commandId }),
    });
    const roll = random.below(20);
    const repeatable = calls.filter(({ commandId }) => commandId !== undefined);
    if (roll < 3 && repeatable.length > 0) calls.push(random.pick(repeatable));
    else if (roll < 5) calls.push(withSteps('Batch', record));
    else if (roll < 7 || step.command === 'check') calls.push(withSteps('Transaction', other));
    else {
      // Only the last calls may time out, because an unknown outcome ends the comparison of a record.
      const isHasty = at >= callCount * 0.85 && roll >= 17;
      const options = isHasty
        ? { timeoutMs: 1 + random.below(400) }
        : (isSeries || roll < 10) && { commandId };
      calls.push({ ...step, records: [record], ...options });
    }
  }
  return calls;
}

const send = (client, { command, data, records: _records, ...options }) =>
  client.command(command, data, options).then(
    () => 'ok',
    ({ code }) => code,
  );

/** Three nodes with a queue each, in front of a leader that now and then fails over or pauses. */
function misbehave(nodes, random, plantBug) {
  const { clock } = nodes;
  const freeAt = [0, 0, 0];
  let outage = { until: 0, reply: null };
  nodes.handle = async (given, execute) => {
    const body = plantBug(given);
    const node = random.below(freeAt.length);
    const stallMs = random.below(60) === 0 ? 3_000 : 0;
    freeAt[node] = Math.max(freeAt[node], clock.now()) + random.below(3) + stallMs;
    await nodes.sleep(freeAt[node] - clock.now());
    if (clock.now() >= outage.until && random.below(80) === 0) {
      const noLeader = new MetadError('NO_LEADER', 'as simulated').toBody();
      const reply = random.pick([null, noLeader, refusal('writesPaused', 1_000)]);
      outage = { until: clock.now() + random.below(1_500), reply };
    }
    if (clock.now() < outage.until) return outage.reply;
    const roll = random.below(40);
    if (roll === 0) return null;
    if (roll === 1) return refusal('commands');
    const reply = await execute(body);
    // The leader has committed the command, and fails before it replies.
    if (roll === 2) return null;
    if (roll === 3) return new MetadError('OUTCOME_UNKNOWN', 'as simulated').toBody();
    await nodes.sleep(random.below(5));
    return reply;
  };
}

async function readRecord(client, { kind, key, id }) {
  const found = await client.find(kind === 'note' ? 'GetNote' : 'GetTenant', { [key]: id });
  return found?.item.data ?? null;
}

/** Returns what has happened, and what would have happened one call at a time. */
async function simulate(seed, plantBug = (body) => body) {
  const random = createRandom(seed);
  const calls = randomCalls(random, seed % 3 === 0);
  const nodes = new SimulatedNodes(CLIENTS[seed % CLIENTS.length]);
  misbehave(nodes, random, plantBug);
  const client = await nodes.connect({ random, timeoutMs: 3_600_000 });
  const pending = [];
  for (const call of calls) {
    pending.push(send(client, call));
    if (random.below(8) === 0) await nodes.clock.advance(random.pick([0, 5, 500]));
  }
  const outcomes = await nodes.run(Promise.all(pending));
  // The requests that are still in a stalled node arrive late.
  await nodes.clock.advance(60_000);

  const model = new MemoryMetad({ kinds: [NOTE], gathered: 'none', strictBatches: false });
  const [sequential, reader] = [await model.client('prod'), await nodes.metad.client('prod')];
  const [actual, expected] = [{}, {}];
  const uncertain = new Set();
  for (const [at, call] of calls.entries()) {
    const hasTimedOut = 'timeoutMs' in call && ['OVERLOADED', 'NO_LEADER'].includes(outcomes[at]);
    if (hasTimedOut) continue;
    const isUnknown = 'timeoutMs' in call && outcomes[at] === 'OUTCOME_UNKNOWN';
    const outcome = await send(sequential, call);
    // An invalid batch gets no outcome in the log, so a lost reply leaves its fate unknown.
    if (outcome === 'INVALID_ARGUMENT') continue;
    if (isUnknown || call.records.some((record) => uncertain.has(record)))
      for (const record of call.records) uncertain.add(record);
    else [actual[`call ${at}`], expected[`call ${at}`]] = [outcomes[at], outcome];
  }
  for (const record of RECORDS.filter((one) => !uncertain.has(one))) {
    const name = `${record.kind} ${record.id}`;
    actual[name] = await readRecord(reader, record);
    expected[name] = await readRecord(sequential, record);
  }
  const { pending: left, retries } = client.statistics();
  await Promise.all([nodes.close(), model.close()]);
  return { actual, expected, left, retries };
}

it.each(SEEDS)(
  'equals sequential execution with seed %i',
  async (seed) => {
    const { actual, expected, left, retries } = await simulate(seed);
    expect(actual).toEqual(expected);
    expect(Object.keys(expected).length).toBeGreaterThan(callCount * 0.7);
    expect(retries).toBeGreaterThan(0);
    expect(left).toBe(0);
  },
  60_000,
);

describe('the simulation finds', () => {
  it.each(
    Object.entries({
      'nodes that ignore the field after': (body) => ({ ...body, after: undefined }),
      'nodes that ignore the field afterInPartitions': (body) => ({
        ...body,
        afterInPartitions: undefined,
      }),
      'a client that names only one predecessor': (body) => ({
        ...body,
        after: body.after?.slice(0, 1),
      }),
      'a client that learns no key': (body) => (body.keysOf ? { keysOf: [] } : body),
    }),
  )(
    '%s',
    async (_title, plantBug) => {
      let isFound = false;
      for (let seed = 1; seed <= 40 && !isFound; seed += 1) {
        const { actual, expected } = await simulate(seed, plantBug);
        isFound = Object.keys(expected).some(
          (name) => name.startsWith('call') && actual[name] !== expected[name],
        );
      }
      expect(isFound).toBe(true);
    },
    120_000,
  );
});
