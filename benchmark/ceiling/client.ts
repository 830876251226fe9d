import { InboxRequester } from '../peers/inbox-requester.js';
import type { Done, PeerAddress, PeerClient } from '../peers/peer.js';

const requestMsMax = 10_000;

/**
 * Connects to the ceiling benchmark (a minimal replication loop). Each value goes directly to the
 * replica that leads its record.
 */
export async function connectCeiling(address: PeerAddress): Promise<PeerClient> {
  const requester = await InboxRequester.connect(address.endpoints);
  const put = (record: number, value: string, done: Done): void =>
    requester.request(`ceiling.propose.${record % 3}`, `k${record} ${value}`, requestMsMax, done);
  return {
    insert: put,
    put,
    get: (_record, done) =>
      setImmediate(done, new Error('the ceiling benchmark does not support reads')),
    close: () => requester.close(),
  };
}
