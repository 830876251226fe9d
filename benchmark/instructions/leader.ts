/**
 * The leader's path of a write, from the bytes of its request to those of its reply and its event.
 * The node has no followers and no tables, and takes no snapshots.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  createNatsSubjectBuilders,
  DEFAULT_API_LIMITS,
  loadKeyHashFunction,
} from '@metad/contract';
import { commandIds, partitionOfNamespace } from '../peers/metad/client.js';
import { namespace } from '../peers/metad/records.js';
import { loadToExecute } from './loads.js';
import { MemoryBrokerSocket } from './memory-broker-socket.js';
import { startMemoryNode } from './memory-node.js';
import { PREPARED_OPERATIONS, reportProgress, WARM_UP_OPERATIONS } from './operation-counts.js';

const partitions = 8;
const outstanding = 256;
/** The node's clock advances as if it handled about 10,000 writes per second. */
const msPerRound = 25;
const turnsPerReplyMax = 1_000;
const INBOX = '_INBOX.bench.1';

/** The requests that are outstanding together, in lists. */
interface Round {
  readonly requests: number;
  readonly changes: number;
  readonly messages: readonly Buffer[];
}

const subjects = createNatsSubjectBuilders('metad.v1');
const eventPrefix = `${subjects.prefix}.evt.${namespace}.`;
const load = loadToExecute();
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

function prepareRounds(): Round[] {
  const nextId = commandIds();
  const subject = subjects.leaderCommand(partitionOfNamespace(partitions));
  const rounds: Round[] = [];
  for (let sent = 0; sent < PREPARED_OPERATIONS;) {
    // No round spans the end of the warm-up, so that only whole rounds are counted.
    const requests = Math.min(outstanding, WARM_UP_OPERATIONS - (sent % WARM_UP_OPERATIONS));
    const bodies: object[] = [];
    let changes = 0;
    for (const end = sent + requests; sent < end; sent += 1) {
      const write = load.writeAt(sent);
      changes += write.changes;
      bodies.push({ commandId: nextId(), namespace, ...write.request });
    }
    const messages: Buffer[] = [];
    while (bodies.length > 0) {
      const list = JSON.stringify(bodies.splice(0, DEFAULT_API_LIMITS.listRequestsMax));
      messages.push(socket.encode(subject, INBOX, list));
    }
    rounds.push({ requests, changes, messages });
  }
  return rounds;
}

await loadKeyHashFunction();
const clock = startMemoryNode(socket, partitions);
const applyKind = subjects.admin('_any', 'kind', 'apply');
// The node needs time to pass only after it has begun to answer its own administrative requests.
await socket.waitForSubscriber(subjects.admin('n1', 'kind', 'apply'));
while (socket.subscriberOf(applyKind) === undefined) await clock.advance(msPerRound);
for (const written of load.kinds)
  await request([socket.encode(applyKind, INBOX, JSON.stringify({ written }))]);

let [executed, changed] = [0, 0];
for (const { requests, changes, messages } of prepareRounds()) {
  await request(messages);
  await clock.advance(msPerRound);
  executed += requests;
  changed += changes;
  reportProgress(executed);
}
if (events !== changed) throw new Error(`${changed} changes published ${events} events`);
process.exit(0);
