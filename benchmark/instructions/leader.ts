/**
 * The leader's path of a write, from the bytes of its request to those of its reply and its event.
 * The requests are those of the load `commands@256`. The node has no followers and no tables, and
 * the run ends before its first snapshot.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createNatsSubjectBuilders, loadKeyHashFunction } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import {
  commandIds,
  nodeNameOfRecord,
  partitionOfRecord,
  tenantOf,
} from '../peers/metad/client.js';
import { benchRecords, declarations, namespace } from '../peers/metad/records.js';
import { MemoryBrokerSocket } from './memory-broker-socket.js';
import { startMemoryNode } from './memory-node.js';
import {
  operationsToExecute,
  PREPARED_OPERATIONS,
  WARM_UP_OPERATIONS,
} from './operation-counts.js';

const partitions = 8;
const records = 10_000;
const valueBytes = 256;
const outstanding = 256;
/** The node's clock advances as if it handled about 10,000 writes per second. */
const msPerRound = 25;
const turnsPerReplyMax = 1_000;
const INBOX = '_INBOX.bench.1';

/** The requests that are outstanding together, as one list per partition. */
interface Round {
  readonly requests: number;
  readonly messages: readonly Buffer[];
}

const subjects = createNatsSubjectBuilders('metad.v1');
const eventPrefix = `${subjects.prefix}.evt.${namespace}.`;
const operations = operationsToExecute();
let events = 0;
let replies = 0;

const socket = new MemoryBrokerSocket((subject, payload) => {
  if (subject.startsWith(eventPrefix)) events += 1;
  else if (subject !== INBOX) return false;
  else if (payload.includes('{"error":')) throw new Error(`a request failed: ${String(payload)}`);
  else replies += 1;
  return true;
});

/** Sends the messages, and resolves when each has a reply without errors. */
async function request(messages: readonly Buffer[]): Promise<void> {
  const expected = replies + messages.length;
  for (const message of messages) socket.push(message);
  for (let turn = 0; replies < expected; turn += 1) {
    if (turn === turnsPerReplyMax) throw new Error('a request got no reply');
    await nextTurn();
  }
}

/** Like the load, inserts every record and then overwrites random ones. */
function prepareRounds(): Round[] {
  const random = seededRandom(1);
  const nextId = commandIds();
  const { put: command, data: dataOf } = benchRecords.item;
  const rounds: Round[] = [];
  for (let sent = 0; sent < PREPARED_OPERATIONS;) {
    // No round spans the end of the warm-up, so that both runs execute whole rounds.
    const requests = Math.min(outstanding, WARM_UP_OPERATIONS - (sent % WARM_UP_OPERATIONS));
    const lists = new Map<number, object[]>();
    for (const end = sent + requests; sent < end; sent += 1) {
      const record = sent < records ? sent : random.below(records);
      const value = sent.toString(36).padStart(16, '0').padEnd(valueBytes, 'v');
      const data = dataOf(tenantOf(record), `r${record}`, nodeNameOfRecord(record), value);
      const partition = partitionOfRecord(record, partitions);
      const body = { commandId: nextId(), namespace, command, data };
      lists.set(partition, [...(lists.get(partition) ?? []), body]);
    }
    const messages = [...lists].map(([partition, bodies]) =>
      socket.encode(subjects.leaderCommand(partition), INBOX, JSON.stringify(bodies)),
    );
    rounds.push({ requests, messages });
  }
  return rounds;
}

await loadKeyHashFunction();
const clock = startMemoryNode(socket, partitions);
const applyKind = subjects.admin('_any', 'kind', 'apply');
// The node needs time to pass only after it has begun to answer its own administrative requests.
await socket.waitForSubscriber(subjects.admin('n1', 'kind', 'apply'));
while (socket.subscriberOf(applyKind) === undefined) await clock.advance(msPerRound);
await request([socket.encode(applyKind, INBOX, JSON.stringify({ written: declarations.item }))]);

let executed = 0;
for (const { requests, messages } of prepareRounds()) {
  if (executed >= operations) break;
  await request(messages);
  await clock.advance(msPerRound);
  executed += requests;
}
if (events !== executed) throw new Error(`${executed} writes published ${events} events`);
process.exit(0);
