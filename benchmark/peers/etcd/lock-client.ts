import { randomInt } from 'node:crypto';
import type { LockClient, PeerAddress } from '../peer.js';
import { findLeader } from './client.js';
import { GrpcSession } from './grpc-session.js';
import { bytesField, grpcFrame, parseFields, varintField } from './protobuf.js';

const LEASE_GRANT = '/etcdserverpb.Lease/LeaseGrant';
const LEASE_REVOKE = '/etcdserverpb.Lease/LeaseRevoke';
const LOCK = '/v3lockpb.Lock/Lock';
const UNLOCK = '/v3lockpb.Lock/Unlock';
/** Time to live of a client's lease. The lease outlasts a benchmark run and is never renewed. */
const leaseSeconds = 3_600;

/**
 * Takes locks through etcd's lock service, which runs etcd's own mutex recipe inside the server.
 * The client is set up in etcd's favour: the client connects to the leader, and all of its locks
 * share one lease, so that a lock and its release are one request each.
 */
export async function connectEtcdLocks(address: PeerAddress): Promise<LockClient> {
  const leader = await findLeader(address.endpoints);
  if (!leader) throw new Error('etcd has no leader');
  const session = new GrpcSession(leader.url);
  const call = (path: string, ...fields: Buffer[]): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      session.call(path, grpcFrame(...fields), (error, body) => {
        if (body) resolve(body.subarray(5));
        else reject(new Error(`the call of ${path} failed`, { cause: error }));
      });
    });
  const lease = randomInt(1, 2 ** 47);
  await call(LEASE_GRANT, varintField(1, leaseSeconds), varintField(2, lease));
  return {
    lock: async (name) => {
      const key = parseFields(await call(LOCK, bytesField(1, name), varintField(2, lease))).get(2);
      if (!Buffer.isBuffer(key)) throw new Error(`etcd granted the lock ${name} without a key`);
      return async () => void (await call(UNLOCK, bytesField(1, key)));
    },
    close: async () => {
      await call(LEASE_REVOKE, varintField(1, lease)).finally(() => session.close());
    },
  };
}
