import { InboxRequester } from '../inbox-requester.js';
import type { Done, PeerAddress, PeerClient } from '../peer.js';

export const bucket = 'bench';
const requestMsMax = 5_000;

/**
 * Connects to a JetStream key-value bucket using the raw protocol. A put publishes to the key's
 * subject and is acknowledged by the stream leader. A get asks the leader for the subject's last
 * message.
 */
export async function connectJetstream(address: PeerAddress): Promise<PeerClient> {
  const requester = await InboxRequester.connect(address.endpoints);
  const getSubject = `$JS.API.STREAM.MSG.GET.KV_${bucket}`;
  const exchange = (subject: string, body: string, done: Done): void =>
    requester.request(subject, body, requestMsMax, (error, message) => {
      if (!message) return done(error);
      const text = message.string();
      done(text.includes('"error"') ? new Error(text) : null);
    });
  const put = (record: number, value: string, done: Done): void =>
    exchange(`$KV.${bucket}.k${record}`, value, done);
  return {
    insert: put,
    put,
    get: (record, done) =>
      exchange(getSubject, `{"last_by_subj":"$KV.${bucket}.k${record}"}`, done),
    close: () => requester.close(),
  };
}
