import type { Done, PeerAddress, PeerClient } from '../peer.js';
import { GrpcSession } from './grpc-session.js';
import { bytesField, grpcFrame, parseFields, varintField } from './protobuf.js';

const PUT = '/etcdserverpb.KV/Put';
const RANGE = '/etcdserverpb.KV/Range';
const TXN = '/etcdserverpb.KV/Txn';
const STATUS = '/etcdserverpb.Maintenance/Status';

/**
 * Connects to etcd over gRPC. Calls are pipelined on one session per server and distributed
 * round-robin, as etcd's 3.4 clients do. Unreachable servers are skipped.
 */
export async function connectEtcd(address: PeerAddress): Promise<PeerClient> {
  const sessions = address.endpoints.map((url) => new GrpcSession(url));
  const away = new Map<GrpcSession, number>();
  let turn = 0;
  const next = (): GrpcSession => {
    for (let tries = 0; tries < sessions.length; tries += 1) {
      turn = (turn + 1) % sessions.length;
      const session = sessions[turn] as GrpcSession;
      if ((away.get(session) ?? 0) < performance.now()) return session;
    }
    return sessions[turn] as GrpcSession;
  };
  const call = (path: string, message: Buffer, done: Done): void => {
    const session = next();
    session.call(path, message, (error, body) => {
      if (error && !session.usable) away.set(session, performance.now() + 1_000);
      done(path === TXN && body ? txnError(body) : error);
    });
  };
  const put = (record: number, value: string, done: Done): void =>
    call(PUT, grpcFrame(bytesField(1, `bench/k${record}`), bytesField(2, value)), done);
  return {
    insert: put,
    put,
    transact: (records, value, done) => call(TXN, txnRequest(records, value), done),
    get: (record, done) => call(RANGE, grpcFrame(bytesField(1, `bench/k${record}`)), done),
    close: async () => sessions.forEach((session) => session.close()),
  };
}

/** Encodes a `TxnRequest` that puts each key if the versions of all keys are greater than 0. */
function txnRequest(records: readonly number[], value: string): Buffer {
  const keys = records.map((record) => `bench/k${record}`);
  const nested = (field: number, ...fields: Buffer[]): Buffer =>
    bytesField(field, Buffer.concat(fields));
  const greater = varintField(1, 1);
  const comparisons = keys.map((key) => nested(1, greater, bytesField(3, key), varintField(4, 0)));
  const puts = keys.map((key) =>
    bytesField(2, nested(2, bytesField(1, key), bytesField(2, value))),
  );
  return grpcFrame(...comparisons, ...puts);
}

function txnError(response: Buffer): Error | null {
  const hasSucceeded = parseFields(response.subarray(5)).get(2) === 1n;
  return hasSucceeded ? null : new Error('a comparison of the transaction failed');
}

/** Returns the leader's URL, its number from 1 to 3 and its term, or null if there is no leader. */
export async function findLeader(
  endpoints: readonly string[],
): Promise<{ url: string; place: number; term: number } | null> {
  for (const [at, url] of endpoints.entries()) {
    const session = new GrpcSession(url);
    const term = await termLedBy(session).catch(() => 0);
    session.close();
    if (term > 0) return { url, place: at + 1, term };
  }
  return null;
}

/** Returns the current term if the session's server is the leader, otherwise 0. */
function termLedBy(session: GrpcSession): Promise<number> {
  return new Promise((resolve, reject) => {
    session.call(STATUS, grpcFrame(), (error, body) => {
      if (!body) return reject(error ?? new Error('no status'));
      const status = parseFields(body.subarray(5));
      const header = parseFields(status.get(1) as Buffer);
      const leads = status.get(4) !== 0n && status.get(4) === header.get(2);
      resolve(leads ? Number(header.get(4)) : 0);
    });
  });
}
