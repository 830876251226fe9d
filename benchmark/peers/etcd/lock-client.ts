import { randomInt } from 'node:crypto';
import { Client, credentials } from '@grpc/grpc-js';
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

/** A connection for unary gRPC calls whose messages are encoded protobuf. */
interface Channel {
  call(path: string, message: Buffer): Promise<Buffer>;
  close(): void;
}

/**
 * Takes locks through etcd's lock service, which runs etcd's own mutex recipe inside the server.
 * The client is set up in etcd's favour: it connects to the leader, and all its locks share one
 * lease, so that a lock and its release are one request each.
 */
export async function connectEtcdLocks(address: PeerAddress): Promise<LockClient> {
  const leader = await findLeader(address.endpoints);
  if (!leader) throw new Error('etcd has no leader');
  const channel =
    address.client === 'library' ? libraryChannel(leader.url) : leanChannel(leader.url);
  const lease = randomInt(1, 2 ** 47);
  await channel.call(
    LEASE_GRANT,
    Buffer.concat([varintField(1, leaseSeconds), varintField(2, lease)]),
  );
  return {
    lock: async (name) => {
      const reply = await channel.call(
        LOCK,
        Buffer.concat([bytesField(1, name), varintField(2, lease)]),
      );
      const key = parseFields(reply).get(2);
      if (!Buffer.isBuffer(key)) throw new Error(`etcd granted the lock ${name} without a key`);
      return async () => void (await channel.call(UNLOCK, bytesField(1, key)));
    },
    close: () =>
      channel
        .call(LEASE_REVOKE, varintField(1, lease))
        .then(() => undefined)
        .finally(() => channel.close()),
  };
}

function leanChannel(url: string): Channel {
  const session = new GrpcSession(url);
  return {
    call: (path, message) =>
      new Promise((resolve, reject) => {
        session.call(path, grpcFrame(message), (error, body) => {
          if (body) resolve(body.subarray(5));
          else reject(new Error(`the call of ${path} failed`, { cause: error }));
        });
      }),
    close: () => session.close(),
  };
}

function libraryChannel(url: string): Channel {
  // Without a local pool, all clients of one process would share a single connection.
  const options = { 'grpc.use_local_subchannel_pool': 1 };
  const client = new Client(new URL(url).host, credentials.createInsecure(), options);
  const asIs = (bytes: Buffer): Buffer => bytes;
  return {
    call: (path, message) =>
      new Promise((resolve, reject) => {
        client.makeUnaryRequest(path, asIs, asIs, message, (error, body) => {
          if (body) resolve(body);
          else reject(new Error(`the call of ${path} failed`, { cause: error }));
        });
      }),
    close: () => client.close(),
  };
}
